import { connect, RemudaError, signOut } from "remuda";
import { showNotes } from "./notes.js";

const $ = (/** @type {string} */ query) => /** @type {HTMLFormElement} */ (document.querySelector(query));
addEventListener("unhandledrejection", ({ reason }) => $("[role=alert]").replaceChildren(reason.message));

/** @type {(query: string, submit: (fields: Record<string, unknown>) => Promise<unknown>) => void} */
function onSubmit(query, submit) {
  $(query).onsubmit = async (event) => {
    event.preventDefault();
    $("[role=alert]").replaceChildren();
    await submit(Object.fromEntries(new FormData($(query))));
  };
}

/** @type {(method: string, path: string, token?: string) => Promise<string>} */
async function api(method, path, token = "") {
  const response = await fetch(`/api/${path}`, { method, headers: { authorization: `Bearer ${token}` } });
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}

/** @param {import("remuda").Message<string>} message */
function render({ author, createdAt, data }) {
  const [line, name, time] = [document.createElement("p"), document.createElement("b"), document.createElement("time")];
  name.textContent = author ?? "unknown";
  time.textContent = createdAt.toLocaleString();
  line.append(name, " ", time, document.createElement("br"), data);
  return line;
}

function forgetSession() {
  sessionStorage.removeItem("session");
  location.reload();
}

/** @param {{ user: string, token: string }} session */
async function showSpace({ user, token }) {
  // With `user`, each tab can have its own user.
  const remuda = await connect("/api/access", { user, token }).catch((error) => {
    if (RemudaError.is(error) && error.code === "client/access-denied") forgetSession();
    throw error;
  });
  const access = await remuda.access();
  const showRights = () => {
    $("#who").textContent = `${access.user} (${access.role ?? "no access"})`;
    $("#send").hidden = !access.verbs.includes("APPEND");
    $("#roles").hidden = access.role !== "admin";
  };
  access.addEventListener("change", showRights);
  showRights();
  showNotes(remuda, access, $("#notes"), $("#saved"));

  const chat = await remuda.messages("chat", { from: { last: 50 }, parse: String });
  onSubmit("#send", async ({ text }) => {
    const ticket = await chat.append(String(text));
    $("#send").reset();
    await ticket.durable;
  });
  onSubmit("#roles", ({ user, role }) => api("PUT", `roles/${user}/${role}`, token));
  $("#earlier").onclick = async () => $("[role=log]").prepend(...(await chat.loadEarlier(50)).map(render));
  $("#sign-out").onclick = () => signOut(user).then(forgetSession);
  $("main").hidden = false;
  for await (const message of chat) $("[role=log]").append(render(message));
}

onSubmit("#sign-in", async ({ user }) => {
  sessionStorage.setItem("session", await api("POST", `sign-in/${user}`));
  location.reload();
});
const session = sessionStorage.getItem("session");
if (session) showSpace(JSON.parse(session));
else $("#sign-in").hidden = false;
