import { connect, countUnsent, RemudaError, signOut } from "remuda";
import { showDesk } from "./desk.js";
import { $, onSubmit, warn } from "./dom.js";
import { showNotes } from "./notes.js";

addEventListener("unhandledrejection", ({ reason }) => warn(reason.message));

/** @type {(method: string, path: string) => Promise<void>} */
async function api(method, path) {
  const response = await fetch(`/api/${path}`, { method }).catch((cause) => {
    throw new Error("The server cannot be reached. Try again later.", { cause });
  });
  if (!response.ok) throw new Error(await response.text());
}

/** The client retries an outage by itself. Any other failure needs the user. @param {import("remuda").Remuda} remuda */
function showFailures(remuda) {
  remuda.addEventListener("failure", ({ detail: { failure } }) => {
    if (failure.reason === "signed-out") warn("Your sign-in has ended. Reload to sign in.");
    else if (failure.remedy !== "retry" || failure.evidence) warn(`${failure.code}: ${failure.meaning}`);
  });
  const showStatus = () => {
    const { connection, halted } = remuda.status;
    $("#connection").textContent = connection === "open" || halted ? "" : "Not connected. Changes are sent later.";
    // After a recovery or a migration, the next start moves the unsent changes to the new stream.
    if (halted?.code === "client/stream-changed") location.reload();
    else if (halted) warn(`${halted.code}: ${halted.meaning}`);
  };
  remuda.addEventListener("status", showStatus);
  showStatus();
}

/** @param {string} user */
async function leave(user) {
  const warning = await countUnsent().then(
    ({ appends, documents, files }) => appends + documents + files > 0 && "Some of your changes have not been sent.",
    (error) => `You may have unsent changes (${error.message}).`,
  );
  if (warning && !confirm(`${warning} Sign out and delete them?`)) return;
  // Only the server can end the session, so this comes first.
  await api("POST", `sign-out/${user}`);
  await signOut();
  location.reload();
}

async function showSpace() {
  // The request carries the session's cookie. Without a network, the page shows the last user's data.
  const connection = connect("/api/access");
  // With the promise, the notes show while the client still loads.
  const allowEdits = showNotes(connection, $("#notes"), $("#saved"));
  $("main").hidden = false;
  const remuda = await connection;
  showFailures(remuda);
  const access = await remuda.access();
  const showRights = () => {
    $("#who").textContent = `${access.user} (${access.role ?? "no access"})`;
    const canWrite = access.verbs.includes("APPEND");
    for (const form of [$("#send"), $("#new-ticket")]) form.hidden = !canWrite;
    $("#actions").disabled = !canWrite;
    allowEdits(canWrite);
    $("#roles").hidden = access.role !== "admin";
  };
  access.addEventListener("change", showRights);
  showRights();

  onSubmit("#roles", ({ user, role }) => api("PUT", `roles/${user}/${role}`));
  $("#sign-out").onclick = () => leave(String(access.user));
  $("main").ariaBusy = null;
  await showDesk(remuda);
}

onSubmit("#sign-in", async ({ user }) => {
  await api("POST", `sign-in/${user}`);
  location.reload();
});

showSpace().catch((error) => {
  if (!RemudaError.is(error) || !(error.reason || error.code === "client/signed-out")) throw error;
  $("main").hidden = true;
  if (error.reason === "forbidden") warn("You have no access to this team. Ask an admin, or sign in as another user.");
  $("#sign-in").hidden = false;
});
