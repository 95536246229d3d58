/** Moving one document to a stream with other members and keys (§16.2). */
import type { Remuda } from "../cbqs/remuda.js";
import type { PlaceKey } from "../cbqs/store/types.js";
import { type Abortable, abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import { later } from "../common/place.js";
import { documentError } from "../documents/error.js";
import type { Entry } from "../documents/message.js";
import { markEntries, PROVEN, UNPROVABLE } from "../documents/proof-mark.js";
import { laneNonce, lanesOf } from "../yjs/lanes.js";
import type { Room } from "../yjs/types.js";
import { LaneReader } from "./archive.js";
import { copyDocument, readLane, updateEntry } from "./copy-document.js";
import { closeOnce, withinRate } from "./copy-lanes.js";
import { RetainedBatches } from "./copy-proof.js";
import { adminError } from "./error.js";
import { whenOpen } from "./session.js";

/** Options of `moveDocument`: the Yjs document, and a client of each stream. */
export interface MoveDocumentOptions extends Abortable {
  /** A client of the document's stream that may close lanes, such as `await stream.connect()`. */
  from: Remuda;
  /** A client of the other stream that may append and create lanes. */
  to: Remuda;
  /** The document, as `RemudaProvider` takes it. */
  document: Room;
  /** Its name in the other stream. Defaults to the same name. A document that has this name is merged with it. */
  as?: string;
  /** A Yjs update to move too, such as `Y.encodeStateAsUpdate(doc)` of an open copy. It also stands in for lost history. */
  include?: Uint8Array;
  /** Sends members to the copy. It runs after the copy is verified and before the original is closed, maybe more than once. */
  redirect?(moved: MovedDocument): unknown;
}

/** Where `moveDocument` put the document. */
export interface MovedDocument {
  /** The document's lane in the other stream. */
  lane: string;
}

/**
 * Copies a document, verifies the copy, calls `redirect`, and closes the original. After any failure, call it again.
 * Members of the old stream can still read the text up to the move.
 * Throws `admin/no-document`, and `client/history-missing` if part of the document is lost and `include` is not given.
 */
export function moveDocument(options: MoveDocumentOptions): Promise<MovedDocument> {
  return abortable({ ...options }, async () => {
    const { from, to, document, as = document, include, redirect, signal } = checkOptions(options);
    await Promise.all([whenOpen(from), whenOpen(to)]);
    const [{ document: oldLane }, { document: lane }] = await Promise.all([lanesOf(from, document), lanesOf(to, as)]);
    if (oldLane === lane) throw invalid("to", "a client of another stream", "the same stream");
    const exists = await hasLane(from, oldLane);
    if (!exists && !include) throw adminError("admin/no-document", JSON.stringify(document));
    const read = async (closedAt: PlaceKey = ""): Promise<{ entries: Entry[]; marks: Entry[] }> => {
      const content = await readLane(new LaneReader(from, oldLane));
      const retained = await RetainedBatches.read(from, [oldLane], later(closedAt, content.end?.place ?? ""));
      await retained.requireWhole(oldLane, content);
      const { entries, hasGap } = content;
      if (hasGap && !include)
        throw documentError("client/history-missing", "restore the document first, or pass a copy as `include`");
      const marks = markEntries(retained.proves(content) ? PROVEN : UNPROVABLE);
      return { entries: include ? [...entries, updateEntry(include)] : entries, marks };
    };
    const first = await read();
    const nonce = await laneNonce(as, "document");
    if (nonce && !(await hasLane(to, lane))) await withinRate(to, () => to.createLane({ laneNonce: nonce }));
    await copyDocument(first.entries, new LaneReader(to, lane), { marks: first.marks, isShared: true });
    signal?.throwIfAborted();
    await redirect?.({ lane });
    const oldNonce = await laneNonce(document, "document");
    // A document gets its lane at the first edit. Without a closed lane, that edit would start a second original.
    if (!exists && oldNonce) await withinRate(from, () => from.createLane({ laneNonce: oldNonce }));
    const closed = await closeOnce(from, oldLane);
    // Members may have written until the lane was closed.
    const last = await read(closed?.place);
    await copyDocument(last.entries, new LaneReader(to, lane), { marks: last.marks, isShared: true });
    return { lane };
  });
}

function checkOptions(options: MoveDocumentOptions): MoveDocumentOptions {
  for (const name of ["from", "to"] as const)
    if (!options?.[name]?.worker)
      throw invalid(name, "the result of `connect()` or `stream.connect()`", options?.[name]);
  const { document, as = document, include, redirect } = options;
  if (typeof document !== "string" && !document?.awareness)
    throw invalid("document", "a name or { document, awareness }", document);
  if (typeof as !== "string") throw invalid("as", "the document's new name", as);
  if (include !== undefined && !ArrayBuffer.isView(include)) throw invalid("include", "a Yjs update", include);
  if (redirect !== undefined && typeof redirect !== "function") throw invalid("redirect", "a function", redirect);
  return options;
}

async function hasLane(remuda: Remuda, wanted: string): Promise<boolean> {
  for await (const { lane } of remuda.lanes()) if (lane === wanted) return true;
  return false;
}
