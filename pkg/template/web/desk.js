// The tickets. The lane "tickets" lists them, and each has a lane of its own for its conversation.
import { inbox } from "remuda/inbox";
import { $, button, element, listView, onSubmit } from "./dom.js";
import { showMessages } from "./messages.js";

/** @import { Remuda } from "remuda" */
/** @import { InboxRow } from "remuda/inbox" */

const GENERAL = { lane: "chat", title: "General" };

/** Any writer can append any JSON. @type {(value: unknown) => { lane: string, title: string }} */
function parseTicket(value) {
  const { lane, title } = Object(value);
  if (!/^ticket\/[\w-]{1,64}$/.test(lane) || typeof title !== "string") throw new TypeError("This is no ticket.");
  return { lane: String(lane), title };
}

/** @param {Remuda} remuda */
export async function showDesk(remuda) {
  const titles = new Map([[GENERAL.lane, GENERAL.title]]);
  const tickets = await remuda.messages("tickets", { parse: parseTicket });
  const lanes = await inbox(remuda, [GENERAL.lane], { parse: String });
  let [selected, opened] = [GENERAL.lane, new AbortController()];

  /** @param {InboxRow<string>} row */
  function render({ lane, last, unread }) {
    const preview = last ? `${last.author ?? "Server"}: ${last.data}` : "No messages";
    const count = unread > 0 ? element("mark", `${unread} unread`) : "";
    const line = button(() => open(lane), element("b", titles.get(lane) ?? ""), count, element("small", preview));
    line.dataset.lane = lane;
    line.ariaCurrent = String(lane === selected);
    return line;
  }

  /** @param {string} lane */
  async function open(lane) {
    opened.abort();
    [selected, opened] = [lane, new AbortController()];
    $("#title").textContent = titles.get(lane) ?? "";
    for (const line of $("nav").querySelectorAll("button")) line.ariaCurrent = String(line.dataset.lane === lane);
    await showMessages(remuda, lane, (position) => lanes.markRead(lane, position), opened.signal).catch((error) => {
      // A sign-out also ends the other lists, and `showDesk` rejects with it.
      if (error.code !== "client/signed-out") throw error;
    });
  }

  onSubmit("#new-ticket", async ({ title }) => {
    const ticket = { lane: `ticket/${crypto.randomUUID()}`, title: String(title) };
    await tickets.append(ticket);
    $("#new-ticket").reset();
    titles.set(ticket.lane, ticket.title);
    await lanes.add([ticket.lane]);
    await open(ticket.lane);
  });

  async function followTickets() {
    for await (const list of tickets.list()) {
      for (const { data } of list) if (!titles.has(data.lane)) titles.set(data.lane, data.title);
      await lanes.add([...titles.keys()]);
    }
  }

  async function followInbox() {
    const show = listView($("nav"), render);
    for await (const rows of lanes) show(rows);
  }

  await Promise.all([followTickets(), followInbox(), open(selected)]);
}
