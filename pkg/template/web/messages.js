/** @import { ListedMessage, Remuda } from "remuda" */

/** @type {(tag: string, ...children: (Node | string)[]) => HTMLElement} */
function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

/** @type {(remuda: Remuda, listed: ListedMessage<string>) => HTMLElement} */
function render(remuda, { author, createdAt, data, state, message, outbox }) {
  // Any writer can append a record without a signature. It must not look like a member's message.
  const name =
    author === null ? element("mark", `No verified author (${message?.record.authorship})`) : element("b", author);
  const line = element("p", name, " ", element("time", createdAt.toLocaleString()), element("br"), data);
  if (state === "unsent") line.append(" ", element("i", "Not sent yet"));
  if (outbox?.failure) {
    const dismiss = Object.assign(element("button", "Dismiss"), { onclick: () => remuda.dismiss(outbox.entry) });
    line.append(" ", element("mark", `Not sent. ${outbox.failure.meaning}`), " ", dismiss);
  }
  return line;
}

/**
 * Shows the messages in `log`, with the user's unsent ones at the end.
 * @type {(remuda: Remuda, lists: AsyncIterable<readonly ListedMessage<string>[]>, log: Element) => Promise<void>}
 */
export async function showMessages(remuda, lists, log) {
  /** @type {Map<ListedMessage<string>, HTMLElement>} */
  let lines = new Map();
  for await (const list of lists) {
    // Unchanged lines stay in the page, so that a screen reader announces only the others.
    const next = new Map(list.map((listed) => [listed, lines.get(listed) ?? render(remuda, listed)]));
    for (const [listed, line] of lines) if (!next.has(listed)) line.remove();
    for (const [index, line] of [...next.values()].entries())
      if (log.children[index] !== line) log.insertBefore(line, log.children[index] ?? null);
    lines = next;
  }
}
