/** What a user does with authors, files and packed records, in a page or in Node. */
import { connect } from "remuda";
import { getFileBlob, putFile } from "remuda/files";
import { Packer, unpack } from "remuda/pack";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";

const decode = (bytes) => new TextDecoder().decode(bytes);

/** Each action opens its own client, with `settings` added to the options of `connect`. */
export function signedActions(origin, settings = {}) {
  async function withClient({ path, ...options }, use) {
    const remuda = await connect(origin + path, { ...settings, ...options, token: options.user });
    try {
      return await use(remuda);
    } finally {
      await remuda.close();
    }
  }

  const withDocument = (user, name, use) =>
    withClient(user, async (remuda) => {
      const provider = new RemudaProvider(remuda, name, new Y.Doc(), { presence: false });
      try {
        await (user.offline ? provider.whenLoaded : provider.whenSynced);
        return await use(provider, provider.doc.getText());
      } finally {
        // The client closes first, so leaving publishes no snapshot.
        await remuda.close();
        await provider.destroy();
        provider.doc.destroy();
      }
    });

  return {
    /** Resolves to the record's sequence, or to null if the user is offline. */
    post: (user, payload, messageId) =>
      withClient(user, async (remuda) => {
        const ticket = await remuda.append({ lane: "chat", payload, messageId });
        return user.offline ? null : String((await ticket.durable).sequence);
      }),

    pack: (user, ...payloads) =>
      withClient(user, async (remuda) => {
        const packer = new Packer(remuda, { lane: "chat" });
        const tickets = await Promise.all(payloads.map((payload) => packer.append(payload)));
        await Promise.all(tickets.map((ticket) => ticket.durable));
      }),

    /** Each record through the payload `last`, as its author followed by its payloads. */
    chat: (user, last) =>
      withClient(user, async (remuda) => {
        const records = [];
        for await (const item of remuda.subscribe({ lanes: ["chat"], from: "start" })) {
          if (item.record !== "application") continue;
          const payloads = unpack(item.payload).map(decode);
          records.push([item.author ?? item.authorship, ...payloads]);
          if (payloads.includes(last)) return records;
        }
        throw new Error(`The subscription ended before "${last}".`);
      }),

    upload: (user, text, times) =>
      withClient(user, (remuda) => putFile(remuda, text.repeat(times), { lane: "chat", name: "notes.txt" })),

    download: (user, reference) => withClient(user, async (remuda) => (await getFileBlob(remuda, reference)).text()),

    write: (user, name, words, stage) =>
      withDocument(user, name, async (provider, text) => {
        text.insert(text.length, words);
        await provider[stage]();
      }),

    /** Each run of a document's text, after its author. */
    runs: (user, name) =>
      withDocument(user, name, (provider, text) => {
        const runs = [];
        for (let item = text._start; item; item = item.right)
          runs.push([provider.authorOf(item.id)?.user ?? null, item.content.str]);
        return runs;
      }),
  };
}
