/** Blocks about Yjs documents and presence. */
import { presence } from "remuda/presence";
import type { DurablePlace } from "remuda/yjs";
import { RemudaProvider, lanesOf } from "remuda/yjs";
import * as Y from "yjs";
import type { Reader } from "./reader.js";
import { utf8 } from "./reader.js";
import { connect } from "./remuda.js";
import { teamKey } from "./streams.js";

export const documents = {
  async yjs(reader: Reader) {
    reader.supply({ options: reader.provider.options });
    const { doc } = await reader.runs<"doc">("docs-yjs-1");
    await reader.called("log", (status) => status === "connected");
    (doc as Y.Doc).destroy();
  },

  async documentSnapshots(reader: Reader) {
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
    const { generation } = await reader.runs<"generation">("docs-snapshots-1");
    doc.destroy();
    await remuda.close();

    const empty = new Y.Doc();
    reader.supply({ remuda: await reader.connect(await reader.provider.member()), generation, presence, doc: empty });
    await reader.runs("docs-snapshots-2");
    while (empty.getText().toJSON() !== "kept") await new Promise((resolve) => empty.once("update", resolve));
    empty.destroy();
  },

  async presence(reader: Reader) {
    const [remuda, input] = [await connect(location.origin as never), document.createElement("input")];
    reader.supply({ remuda, input, showTyping: reader.noted("typing") });
    await reader.runs("docs-presence-1");
    const other = presence<{ name: string; typing: boolean }>(remuda, { lane: "chat", state: { name: "Bob", typing: true } });
    await reader.called("typing", (names: string[]) => names.join() === "Bob");
    Object.assign(input, { value: "typed" }).dispatchEvent(new Event("input"));
    while (!other.peers[0]?.state.typing) await new Promise((resolve) => other.addEventListener("change", resolve, { once: true }));
  },
};
