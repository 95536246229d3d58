/** Tells which documents have changed, without opening them. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { storeClient } from "../cbqs/page/store/client.js";
import { permissionsOf } from "../cbqs/page/store/page-request.js";
import type { Abortable } from "../common/abort.js";
import { invalid, isName, toId, toOptions } from "../common/arguments.js";
import { lanesOf } from "./lanes.js";

const LANES_PER_REQUEST = 1_024;

/** The provider's word on one document. It is not verified, so use it only to choose which documents to open. */
export interface DocumentHead {
  /** Changes with each durable edit, and when the provider loses edits. Compare it only for equality. */
  version: string;
  /** The end of the document's last batch, or null if it has none. A `RemudaProvider` has this version once its `durable` is there or later. */
  last: { brokerEpoch: bigint; sequence: bigint } | null;
  /** Whether a snapshot has every edit. */
  isArchived: boolean;
}

/**
 * Resolves to the head of each document, in the order of `documents`. Each is a document's name, or the id of its lane.
 * Throws `client/invalid-argument`, `client/closed`, the error of a failed request, or the reason of `signal`.
 */
export async function documentHeads(
  remuda: Remuda,
  documents: readonly string[],
  options: Abortable = {},
): Promise<DocumentHead[]> {
  if (!Array.isArray(documents)) throw invalid("documents", "an array of names or lane ids", documents);
  const { signal } = toOptions(options);
  const laneOf = async (document: string): Promise<string> =>
    isName(document)
      ? (await lanesOf(remuda, document, signal && { signal })).document
      : toId(document, "documents", true);
  const waiting = await Promise.all(documents.map(laneOf));
  const heads: DocumentHead[] = [];
  while (waiting.length > 0) {
    // `connect` resolves before the client can sign a request.
    if (["idle", "connecting"].includes(remuda.status.connection)) await permissionsOf(remuda, signal);
    const asked = waiting.splice(0, LANES_PER_REQUEST);
    const answer = await storeClient(remuda).heads(
      { lanes: [...new Set(asked)], compact: true, epoch: Infinity },
      undefined,
      signal,
    );
    const byLane = new Map(answer.lanes.map((head) => [head.lane, head]));
    for (const lane of asked) {
      const { last = "", expired = "", snapshot = "" } = byLane.get(lane) ?? {};
      const [, epoch, sequence] = /^([\da-f]{16})([\da-f]{16})$/.exec(last) ?? [];
      heads.push({
        version: `${remuda.session.streamId.slice(0, 16)} ${last}${expired > snapshot ? " incomplete" : ""}`,
        last: epoch ? { brokerEpoch: BigInt(`0x${epoch}`), sequence: BigInt(`0x${sequence}`) } : null,
        isArchived: snapshot >= last,
      });
    }
  }
  return heads;
}
