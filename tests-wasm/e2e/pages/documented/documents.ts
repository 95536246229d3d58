/** Blocks about Yjs documents and React. */
import { StrictMode, createElement } from "react";
import { createRoot } from "react-dom/client";
import type { Remuda } from "remuda";
import type { DurablePlace } from "remuda/yjs";
import { RemudaProvider, lanesOf } from "remuda/yjs";
import * as Y from "yjs";
import type { Reader } from "./reader.js";
import { last, until, utf8 } from "./reader.js";
import { teamKey } from "./streams.js";

/** Calls a hook as a component does, and tells each time what it gave. */
export function render(reader: Reader, name: string, use: () => unknown): () => void {
  const told = reader.noted(name);
  const Component = () => {
    told(use() as never);
    return null;
  };
  const root = createRoot(document.querySelector("main")!);
  root.render(createElement(StrictMode, null, createElement(Component)));
  return () => root.unmount();
}

export const documents = {
  async yjs(reader: Reader) {
    reader.supply({ options: reader.provider.options });
    const { doc, connection } = await reader.runs<"doc" | "connection">("docs-yjs-1");
    await reader.called("log", (status) => status === "connected");
    const remuda = await (connection as Promise<Awaited<ReturnType<Reader["connect"]>>>);
    reader.supply({ remuda, doc: new Y.Doc() });
    const { document: lane } = await reader.runs<"document">("docs-yjs-2");
    if (lane !== (await lanesOf(remuda, "page")).document) throw new Error(lane);
    (doc as Y.Doc).destroy();
  },

  async snapshots(reader: Reader) {
    const remuda = await reader.connect();
    const doc = new Y.Doc();
    const provider = new RemudaProvider(remuda, "page", doc);
    const { document: lane, awareness: presence } = await lanesOf(remuda, "page");
    await provider.whenSynced;
    doc.getText().insert(0, "kept");
    const isThere = () => provider.durableDoc.getText().toJSON() === "kept" && provider.durable !== null;
    while (!isThere()) await new Promise<DurablePlace>((resolve) => provider.once("durable", resolve));
    const { publicKey, privateKey } = await teamKey();
    const sign = async (digest: Uint8Array) => new Uint8Array(await crypto.subtle.sign("Ed25519", privateKey, new Uint8Array(digest)));
    const signer = { publicKey, sign };
    reader.supply({ remuda, provider, lane, signer, store: async () => utf8("blobs/1") });
    const { generation } = await reader.runs<"generation">("docs-yjs-3");
    doc.destroy();
    await remuda.close();

    const empty = new Y.Doc();
    reader.supply({ remuda: await reader.connect(await reader.provider.member()), generation, presence, doc: empty });
    await reader.runs("docs-yjs-4");
    while (empty.getText().toJSON() !== "kept") await new Promise((resolve) => empty.once("update", resolve));
    empty.destroy();

    // An author leaves after an edit that no snapshot has.
    const author = await reader.connect(await reader.provider.member());
    const left = new RemudaProvider(author, "page", new Y.Doc(), { snapshots: { get: async () => null, put: async () => undefined } });
    left.doc.getText().insert(0, "more");
    await left.whenDurable();
    await author.close();
    const end = new AbortController();
    reader.supply({ signal: end.signal });
    await Promise.all([reader.runs("docs-snapshots-1"), reader.called("log", (kept) => kept === lane).then(() => end.abort())]);
  },

  async hooks(reader: Reader) {
    const { useMessages } = await reader.runs<"useMessages">("docs-react-1");
    const unmount = render(reader, "messages", useMessages);
    await reader.called("messages", ({ connection }: { connection: string }) => connection === "open");
    const shown = reader.called("messages", ({ texts }: { texts: string[] }) => texts.includes("shown"));
    await until(shown, () => last<Remuda>().append({ lane: "chat", payload: "shown" }));
    unmount();

    const remuda = await reader.connect(await reader.provider.member());
    const { usePage } = await reader.runs<"usePage">("docs-react-2");
    const leave = render(reader, "page", () => (usePage as (remuda: Remuda, name: string) => unknown)(remuda, "page"));
    const [{ doc }] = (await reader.called("page", ({ doc }: { doc?: Y.Doc }) => doc !== undefined)) as [{ doc: Y.Doc }];
    doc.getText().insert(0, "typed");
    await reader.called("page", ({ doc, isSaved }: { doc?: Y.Doc; isSaved: boolean }) => isSaved && doc?.getText().length === 5);
    leave();
  },
};
