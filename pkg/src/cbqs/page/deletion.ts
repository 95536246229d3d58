/** Finds out whether a silent provider has deleted the stream. `remuda::membership` decides when to ask. */
import { abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import { jsonObject, readBounded } from "../../common/http.js";
import type { Remuda } from "./remuda.js";
import type { Session } from "./session.js";

/** How long the nodes get to answer. */
const TIMEOUT_MS = 20_000;

/** Whether most of the nodes say that the stream was deleted. Without nodes, the provider or the application's reader can say it. */
export async function isDeleted(session: Session): Promise<boolean> {
  const { nodes, streamId, readChain } = session;
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  // The engine reports a node or reader that does not answer.
  const saysDeleted = (read: () => Promise<Uint8Array | ArrayBuffer | null>): Promise<boolean> =>
    abortable({ signal }, read)
      .then((bytes) => bytes && jsonObject(new Uint8Array(bytes)))
      .catch((thrown) => thrown)
      .then((problem) => problem?.code === "stream-deleted");
  const ask = (node: string): Promise<boolean> =>
    saysDeleted(async () => {
      const url = `${node.replace(/^ws/, "http").replace(/\/+$/, "")}/cbqs/broker-state?stream=${streamId}`;
      return readBounded(await fetch(url, { credentials: "omit", redirect: "manual", signal }), 1_024);
    });
  if (nodes.length > 0) return 2 * (await Promise.all(nodes.map(ask))).filter(Boolean).length > nodes.length;
  const provider = await session.table("provider").get<string>("url");
  if (provider && (await ask(provider))) return true;
  return saysDeleted(async () => (await readChain?.({ streamId, block: null, signal })) ?? null);
}

/** Halts a client whose stream was deleted. Its data stays. */
export async function haltIfDeleted(remuda: Remuda): Promise<void> {
  if (!(await isDeleted(remuda.session)) || remuda.ended) return;
  const error = RemudaError.client("client/stream-deleted", remuda.session.streamId);
  remuda.report(error);
  await remuda.halt(error);
}
