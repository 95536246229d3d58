/** What a user does with the messages of the lane `chat`, and with a deleted document. */
import { type User, withClient, withDocument } from "./access.js";
import { ALL_BYTES, text, until } from "./scenario.js";

export const lists = {
  say: (user: User, ...messages: unknown[]): Promise<void> =>
    withClient(user, async (remuda) => {
      const chat = await remuda.messages("chat");
      for (const data of messages) {
        const ticket = await chat.append(data);
        await ticket.durable;
      }
    }),

  /** The messages after a position or from the start, and the reason of each skipped item. */
  read: (user: User, after?: string) =>
    withClient(user, async (remuda) => {
      const messages: unknown[] = [];
      const positions: string[] = [];
      const skipped: string[] = [];
      const chat = await remuda.messages("chat", {
        ...(after ? { after } : { from: "start" }),
        through: "now",
        onSkip: ({ reason }) => skipped.push(reason),
      });
      for await (const { data, position } of chat) {
        messages.push(data);
        positions.push(position);
      }
      return { messages, positions, skipped };
    }),

  /** The messages that the device has stored, and the kinds of its items of an erasure. */
  stored: (user: User): Promise<unknown[]> =>
    withClient({ ...user, offline: true }, async (remuda) => {
      const subscription = remuda.subscribe({ lanes: ["chat"], from: "start" });
      const items = await subscription.read(0n, ALL_BYTES);
      return items.flatMap((item) => {
        if (item.kind === "erased" || item.kind === "erasure-order") return item.kind;
        const isMessage = "record" in item && item.record === "application";
        return isMessage ? JSON.parse(String(text(item.payload))) : [];
      });
    }),

  /** Opens a document, and resolves to its text and its error once it has one. */
  failure: (user: User, name: string) =>
    withClient(user, (remuda) =>
      withDocument(remuda, name, async (provider) => {
        await until(() => provider.error);
        return { text: provider.doc.getText().toString(), code: provider.error?.code };
      }),
    ),
};
