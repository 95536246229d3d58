/** A provider that has lost or deleted a stream never refuses a grant. A client that hears nothing from it therefore asks what happened. */
import { abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import { jsonObject, readBounded } from "../common/http.js";
import type { Remuda } from "./remuda.js";
import type { Session } from "./session.js";
import type { Status } from "./types.js";

/** The first check comes after this long, and the later ones at twice that interval. */
const CHECK_MS = 20_000;
/** Finds the base URL of Remuda's provider in the URL of a transport. */
const PROVIDER_URL = /(http|ws)s?:\/\/[!-~]+?(?=\/streams\/[\da-f]{64}\/cbqs)/;

/** An idle client without a WebSocket has no request open, although its session is. */
function isUnreachable({ connection, transport, subscriptions }: Status): boolean {
  if (transport === "long-poll") return subscriptions.every(({ state }) => state !== "live");
  return connection === "waiting" || connection === "connecting";
}

/** Runs `check` for as long as the provider cannot reach the client. The signal aborts once it can. */
export function watchConnection(remuda: Remuda, check: (signal: AbortSignal) => Promise<unknown>): void {
  let watching: AbortController | undefined;
  const watch = async ({ signal }: AbortController): Promise<void> => {
    try {
      await remuda.wait(CHECK_MS, { signal });
      while (!signal.aborted) await Promise.all([check(signal), remuda.wait(2 * CHECK_MS, { signal })]);
    } catch (thrown) {
      if (signal.aborted || remuda.ended) return;
      // The next status starts it again.
      watching = undefined;
      remuda.report(thrown);
    }
  };
  remuda.addEventListener("status", ({ detail }) => {
    if (!isUnreachable(detail)) {
      watching?.abort();
      watching = undefined;
    } else if (!watching) {
      watching = new AbortController();
      void watch(watching);
    }
  });
}

/** Stores the provider's URL for a client without nodes. Its chain reads fail once the stream is deleted. */
export async function rememberProvider(session: Session, endpoints: string[], brokerState: Uint8Array): Promise<void> {
  const url = PROVIDER_URL.exec(`${endpoints.join(" ")} ${new TextDecoder().decode(brokerState)}`)?.[0];
  const table = session.table("provider");
  if (url && url !== (await table.get("url"))) await table.put("url", url);
}

/** Whether most of the nodes say that the stream was deleted. Without nodes, the provider or the application's reader can say it. */
export async function isDeleted(session: Session): Promise<boolean> {
  const { nodes, streamId, readChain } = session;
  const signal = AbortSignal.timeout(CHECK_MS);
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
