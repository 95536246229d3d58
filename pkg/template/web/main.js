import { connect, countUnsent, RemudaError, signOut } from "remuda";
import { showMessages } from "./messages.js";
import { showNotes } from "./notes.js";

const $ = (/** @type {string} */ query) => /** @type {HTMLFormElement} */ (document.querySelector(query));
const warn = (/** @type {string} */ text) => $("[role=alert]").replaceChildren(text);
addEventListener("unhandledrejection", ({ reason }) => warn(reason.message));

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

/** The client retries an outage by itself. Any other failure needs the user. @param {import("remuda").Remuda} remuda */
function showFailures(remuda) {
  remuda.addEventListener("failure", ({ detail: { failure } }) => {
    if (failure.code === "client/access-denied" && !remuda.status.halted) warn(`${failure.meaning} Reload to sign in.`);
    else if (failure.remedy !== "retry" || failure.evidence) warn(`${failure.code}: ${failure.meaning}`);
  });
  const showStatus = () => {
    const { connection, halted } = remuda.status;
    $("#connection").textContent = connection === "open" || halted ? "" : "Not connected. Changes are sent later.";
    if (halted) warn(`${halted.code}: ${halted.meaning}`);
  };
  remuda.addEventListener("status", showStatus);
  showStatus();
}

function forgetSession() {
  for (const storage of [sessionStorage, localStorage]) storage.removeItem("session");
  location.reload();
}

/** @param {string} user */
async function leave(user) {
  const warning = await countUnsent(user).then(
    ({ appends, documents, files }) => appends + documents + files > 0 && "Some of your changes have not been sent.",
    (error) => `You may have unsent changes (${error.message}).`,
  );
  if (warning && !confirm(`${warning} Sign out and delete them?`)) return;
  await signOut(user);
  forgetSession();
}

/** @param {{ user: string, token: string }} session */
async function showSpace({ user, token }) {
  // With `user`, each tab can have its own user.
  const connection = connect("/api/access", { user, token });
  // With the promise, the notes show while the client still loads.
  const allowEdits = showNotes(connection, user, $("#notes"), $("#saved"));
  $("main").hidden = false;
  const remuda = await connection.catch((error) => {
    if (RemudaError.is(error) && error.code === "client/access-denied") forgetSession();
    throw error;
  });
  showFailures(remuda);
  const access = await remuda.access();
  const showRights = () => {
    $("#who").textContent = `${access.user} (${access.role ?? "no access"})`;
    $("#send").hidden = !access.verbs.includes("APPEND");
    allowEdits(access.verbs.includes("APPEND"));
    $("#roles").hidden = access.role !== "admin";
  };
  access.addEventListener("change", showRights);
  showRights();

  const chat = await remuda.messages("chat", {
    from: { last: 50 },
    // The provider's signed word stands for the typing between two messages, so the chat opens quickly at any age.
    prove: false,
    parse: String,
    onSkip: ({ reason }) => warn(`A message is missing or was refused (${reason}).`),
  });
  const lists = chat.list();
  onSubmit("#send", async ({ text }) => {
    await chat.append(String(text));
    $("#send").reset();
  });
  onSubmit("#roles", ({ user, role }) => api("PUT", `roles/${user}/${role}`, token));
  $("#earlier").onclick = () => lists.loadEarlier(50);
  $("#sign-out").onclick = () => leave(user);
  $("main").ariaBusy = null;
  await showMessages(remuda, lists, $("[role=log]")).catch((error) => {
    // `showFailures` reports a sign-out.
    if (error.code !== "client/signed-out") throw error;
  });
}

onSubmit("#sign-in", async ({ user }) => {
  const session = await api("POST", `sign-in/${user}`);
  for (const storage of [sessionStorage, localStorage]) storage.setItem("session", session);
  location.reload();
});

/** A proxy answers for a server that is down with a status of 500 or more. */
function isServerReachable() {
  return fetch("/api/health", { cache: "no-store", signal: AbortSignal.timeout(5_000) }).then(
    ({ status }) => status < 500,
    () => false,
  );
}

/** Nobody can sign in without the server, so a new tab then continues the last session. */
async function findSession() {
  const own = sessionStorage.getItem("session");
  if (own || !localStorage.getItem("session")) return own;
  return (await isServerReachable()) ? null : localStorage.getItem("session");
}

findSession().then(async (session) => {
  $("#sign-in").hidden = session !== null;
  if (session) await showSpace(JSON.parse(session));
});
