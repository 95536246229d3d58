// The conversation of one ticket.
import { $, button, element, listView, onSubmit, warn } from "./dom.js";

/** @import { Access, ListedMessage, Messages, Remuda } from "remuda" */
/** @typedef {{ remuda: Remuda, access: Access, chat: Messages<string> }} Context */

const LIKE = "👍";

/** @type {(context: Context, entry: ListedMessage<string>) => HTMLElement} */
function renderActions({ access, chat }, entry) {
  const { author, data, reactions } = entry;
  const { users = [] } = reactions.find(({ reaction }) => reaction === LIKE) ?? {};
  const hasLiked = users.includes(access.user);
  const like = button(() => chat.react(entry, LIKE, { isOn: !hasLiked }), `${LIKE} ${users.length || ""}`.trim());
  Object.assign(like, { title: users.join(", "), ariaPressed: String(hasLiked) });
  const edit = async () => {
    const text = prompt("Edit your message", data);
    if (text && text !== data) await chat.edit(entry, text);
  };
  const erase = async () => confirm("Erase this message for everybody? That cannot be undone.") && chat.erase(entry);
  const actions = element("div", like);
  if (author === access.user) actions.append(button(edit, "Edit"));
  if (author === access.user || access.role === "admin") actions.append(button(erase, "Erase"));
  return actions;
}

/** @type {(context: Context, entry: ListedMessage<string>) => HTMLElement} */
function render(context, entry) {
  const { author, isOwner, createdAt, editedAt, data, state, outbox } = entry;
  const signer = isOwner ? "The server" : author;
  // Any writer can append a record without a signature. It must not look like a member's message.
  const name = signer === null ? element("mark", "No verified author") : element("b", signer);
  const line = element("p", name, " ", element("time", createdAt.toLocaleString()), element("br"), data);
  if (editedAt) line.append(" ", element("i", "Edited"));
  if (state === "unsent") line.append(" ", element("i", "Not sent yet"));
  if (outbox?.failure) {
    const dismiss = button(() => context.remuda.dismiss(outbox.entry), "Dismiss");
    line.append(" ", element("mark", `Not sent. ${outbox.failure.meaning}`), " ", dismiss);
  }
  return element("article", line, ...(signer === null ? [] : [renderActions(context, entry)]));
}

/**
 * Shows a lane's messages until `signal` is aborted, with the user's unsent ones at the end.
 * @type {(remuda: Remuda, lane: string, onRead: (position: string) => unknown, signal: AbortSignal) => Promise<void>}
 */
export async function showMessages(remuda, lane, onRead, signal) {
  const chat = await remuda.messages(lane, {
    from: { last: 50 },
    parse: String,
    onSkip: ({ reason }) => reason === "erased" || warn(`A message is missing or was refused (${reason}).`),
  });
  const context = { remuda, access: await remuda.access(), chat };
  if (signal.aborted) return;
  const lists = chat.list();
  signal.addEventListener("abort", () => lists.return?.());
  onSubmit("#send", async ({ text }) => {
    await chat.append(String(text));
    $("#send").reset();
  });
  $("#earlier").onclick = () => lists.loadEarlier(50);

  let position = "";
  const markRead = () => position && !document.hidden && onRead(position);
  document.addEventListener("visibilitychange", markRead, { signal });
  const show = listView($("[role=log]"), (/** @type {ListedMessage<string>} */ entry) => render(context, entry));
  for await (const list of lists) {
    if (signal.aborted) return;
    show(list);
    position = list.filter(({ message }) => message).at(-1)?.message?.position ?? "";
    markRead();
  }
}
