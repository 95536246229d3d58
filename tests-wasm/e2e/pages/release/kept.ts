/** What a user does with kept history, proofs, recordings and a shared device. */
import { connect, type Item, type Remuda } from "remuda";
import type { RemudaProvider } from "remuda/yjs";
import { addText, type User, withClient, withDocument } from "./access.js";
import { hex, take, text } from "./scenario.js";

/** A record's item number, assurance and text. */
type Row = [item: string, assurance: string, text: string | null];

const rowsOf = (items: Item[]): Row[] =>
  items.flatMap((it): Row[] =>
    "record" in it && it.record === "application" ? [[String(it.item), it.assurance, text(it.payload)]] : [],
  );

/** The user is known only by a cookie, so the client cannot tell who is signed in until the endpoint answers. */
export function connectByCookie({ path, user }: User, options: Parameters<typeof connect>[1] = {}): Promise<Remuda> {
  // biome-ignore lint/suspicious/noDocumentCookie: The cookie must be set before the next request.
  document.cookie = `user=${user}`;
  return connect(location.origin + path, options);
}

async function save(provider: RemudaProvider, words: string): Promise<void> {
  await provider.whenSynced;
  addText(provider, words);
  await provider.whenDurable();
}

/** Waits until the document's edits and all appends are sent. */
function flush(remuda: Remuda, name: string): Promise<void> {
  return withDocument(remuda, name, async (provider) => {
    await save(provider, "");
    while ((await take(remuda.outbox())).some(({ state }) => state === "queued" || state === "sent"))
      await remuda.wait(20);
  });
}

export const kept = {
  fill: (user: User, lane: string, count: number): Promise<void> =>
    withClient(user, async (remuda) => {
      const tickets = await Promise.all(Array.from({ length: count }, () => remuda.append({ lane, payload: "x" })));
      await Promise.all(tickets.map((ticket) => ticket.durable));
    }),

  /** The records of a lane after the item `after`, through the payload `last`. */
  records: (user: User, lane: string, last: string, after = "0"): Promise<Row[]> =>
    withClient(user, async (remuda) => {
      const rows: Row[] = [];
      for await (const item of remuda.subscribe({ lanes: [lane], from: "start", after: BigInt(after) })) {
        rows.push(...rowsOf([item]));
        if (rows.at(-1)?.[2] === last) break;
      }
      return rows;
    }),

  /** The latest record of a lane, and the one before it from `loadEarlier`. Online, it also returns their recording. */
  latest: (user: User, lane: string): Promise<{ rows: Row[]; recording?: string }> =>
    withClient(user, async (remuda) => {
      const subscription = remuda.subscribe({ lanes: [lane], from: { last: 1 } });
      const stop = user.offline ? null : await subscription.record();
      const { value: last } = await subscription[Symbol.asyncIterator]().next();
      if (stop) await subscription.caughtUp();
      const rows = rowsOf([...(await subscription.loadEarlier(1)), last]);
      return stop ? { rows, recording: hex((await stop()).file) } : { rows };
    }),

  /** A document's text and completeness at one stage of opening. */
  proof: (user: User, name: string, stage: "whenLoaded" | "whenSynced" | "whenProven") =>
    withClient(user, (remuda) =>
      withDocument(remuda, name, async (provider) => {
        await (stage === "whenProven" ? provider.whenProven() : provider[stage]);
        return { text: provider.doc.getText().toString(), completeness: provider.completeness };
      }),
    ),

  editByCookie: async (user: User, name: string, words: string): Promise<void> =>
    withDocument(await connectByCookie(user), name, (provider) => save(provider, words)),

  /** The user claims the changes of a page that had other cookies. */
  flushByCookie: async (user: User, name: string): Promise<void> =>
    flush(await connectByCookie(user, { onDisputed: () => true }), name),

  /** Stores an edit and an append while the endpoint fails. */
  async changeUnconfirmed(user: User, name: string, words: string): Promise<void> {
    const remuda = await connectByCookie(user);
    await withDocument(remuda, name, async (provider) => {
      await provider.whenLoaded;
      addText(provider, words);
      await provider.whenStored();
      await remuda.append({ lane: "chat", payload: words });
    });
  },

  /** Accepts the disputed changes as the user's own, and sends them. Resolves to the counts that `onDisputed` got. */
  async claimDisputed(user: User, name: string): Promise<{ appends: number; documents: number }[]> {
    const asked: { appends: number; documents: number }[] = [];
    const remuda = await connectByCookie(user, {
      onDisputed: ({ appends, documents }) => asked.push({ appends, documents }) > 0,
    });
    await flush(remuda, name);
    return asked;
  },
};
