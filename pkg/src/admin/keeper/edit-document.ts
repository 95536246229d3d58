/** A server's read or edit of a Yjs document in one call. */

import * as Y from "yjs";
import { laneId } from "../../access/succession/lineage.js";
import { type Abortable, abortable } from "../../common/abort.js";
import { invalid, toId, toOptions } from "../../common/arguments.js";
import { RowStore } from "../../documents/row-store.js";
import { Hub } from "../../yjs/hub.js";
import { RemudaProvider } from "../../yjs/provider.js";
import { encodeState, merge } from "../../yjs/updates.js";
import { adminError } from "../base/error.js";
import { noncesOf } from "../owner/deleted-documents.js";
import { type DocumentName, requireFast } from "../owner/documents.js";
import type { Owner } from "../owner/owner.js";
import { isLaneDeleted } from "../state/erasure-archive.js";
import { migrationOf } from "../state/life-cycle.js";
import { requireArrived } from "../state/standing.js";
import type { StreamAdmin } from "../streams/stream.js";
import { withIdleClient } from "./idle-clients.js";
import { asCaller, type Caller, inTurn } from "./turns.js";

const CHECK_MS = 250;
/** A document may report a failure for this long before the call gives up. A restart of the provider takes less. */
const PATIENCE_MS = 10_000;

interface DocumentOptions extends Abortable {
  /** Whether to prove that the provider has left out no edit, as `RemudaProvider.whenProven` does. A process proves each stretch of the stream once. Default true. */
  prove?: boolean;
}

/** Waits for a promise of the provider. */
type Await = <T>(promise: Promise<T>) => Promise<T>;

/**
 * Reads a document, and changes nothing. The result is a copy with every edit that was durable when the call began.
 * A document that nobody has written is empty.
 *
 * Throws `admin/no-document` for a deleted document, `admin/unreachable`, `client/no-progress` without a proof, and the document's `historyError`.
 */
export async function readDocument(
  stream: StreamAdmin,
  document: DocumentName,
  options: DocumentOptions = {},
): Promise<Y.Doc> {
  check(stream, document, options);
  return withDocument(stream, document, "read", options, async (provider) =>
    // The provider ends now, so the caller can have its document. One that keeps deleted content is copied without it.
    provider.durableDoc.gc ? provider.durableDoc : copyOf(provider),
  );
}

/**
 * Reads a document, passes it to `edit`, and resolves to the result of `edit` once its changes are durable.
 * It creates a document that does not exist. If `edit` throws, nothing is changed. After any other failure the edit may have been stored.
 *
 * In one process, the calls for one document run in turn, unless an `edit` takes over 30 seconds.
 * An `edit` may call `editDocument` itself. That call never waits for an edit that waits for it.
 * Edits of other processes merge as those of two pages do.
 *
 * Throws `admin/no-document` for a deleted document, `admin/migrating`, `admin/unreachable`, `client/no-progress` without a proof, and the document's `historyError` or `saveError`.
 */
export function editDocument<T>(
  stream: StreamAdmin,
  document: DocumentName,
  edit: (doc: Y.Doc) => T | Promise<T>,
  options: DocumentOptions = {},
): Promise<T> {
  return asCaller((caller) => editInTurn(caller, stream, document, edit, options));
}

async function editInTurn<T>(
  caller: Caller,
  stream: StreamAdmin,
  document: DocumentName,
  edit: (doc: Y.Doc) => T | Promise<T>,
  options: DocumentOptions,
): Promise<T> {
  if (typeof edit !== "function") throw invalid("edit", "a function", edit);
  check(stream, document, options);
  // Finding the lanes in turn keeps the order of the calls.
  const { lane } = await inTurn(stream, caller, options, () => locate(stream, document));
  let durable: { result: T } | undefined;
  return inTurn(lane, caller, options, (runCallback) =>
    withDocument(stream, document, "edit", options, async (provider, wait) => {
      const draft = copyOf(provider);
      const updates: Uint8Array[] = [];
      draft.on("update", (update: Uint8Array) => updates.push(update));
      const result = await runCallback(() => abortable(options, () => edit(draft)));
      if (updates.length > 0) {
        provider.document.type(merge(updates));
        await wait(provider.whenDurable());
      }
      durable = { result };
      return result;
    }),
  ).catch((thrown: unknown) => {
    // The signal has only ended the wait for the snapshot. A caller would repeat an edit that failed.
    if (durable && options.signal?.aborted) return durable.result;
    throw thrown;
  });
}

function check(stream: StreamAdmin, document: DocumentName, options: DocumentOptions): void {
  if (!stream?.owner) throw invalid("stream", "the result of `createStream`, `openStream` or `streams.get`", stream);
  const { prove = true } = toOptions(options);
  if (typeof prove !== "boolean") throw invalid("prove", "true or false", prove);
  if (typeof document !== "string" && typeof document?.lane !== "string")
    throw invalid("document", "a name or { lane }", document);
}

async function locate(stream: StreamAdmin, document: DocumentName): Promise<{ owner: Owner; lane: string }> {
  const { owner } = await stream.selected();
  if (typeof document !== "string") return { owner, lane: toId(document.lane, "lane") };
  return { owner, lane: laneId(owner.streamId, (await noncesOf(owner, document))[0]) };
}

async function withDocument<T>(
  stream: StreamAdmin,
  document: DocumentName,
  purpose: "read" | "edit",
  options: DocumentOptions,
  task: (provider: RemudaProvider, wait: Await) => Promise<T>,
): Promise<T> {
  const { prove = true, signal } = options;
  return abortable(options, async () => {
    const { owner, lane } = await locate(stream, document);
    const state = await owner.state.load();
    requireArrived(state);
    if (await isLaneDeleted(owner.state, state, lane)) throw adminError("admin/no-document", "it was deleted");
    if (migrationOf(state.life) && purpose === "edit") throw adminError("admin/migrating");
    if (state.facts?.class !== "fast") requireFast((await owner.read()).stream);
    if (prove) await owner.summaries.update();
    return withIdleClient(owner, state, purpose === "read", async (client) => {
      signal?.throwIfAborted();
      const room = typeof document === "string" ? document : { document: lane, awareness: lane };
      const hub = Hub.of(client);
      hub.isForOneCall = prove;
      // The caller may get the document itself, so no later call starts from its rows.
      hub.store = RowStore.inMemory();
      const doc = new Y.Doc();
      const provider = new RemudaProvider(client, room, doc, { presence: false, subdocuments: false, hasView: false });
      try {
        doc.on("destroy", provider.document.replica.heap.share());
        const wait: Await = (promise) => unlessStuck(provider, promise, options);
        await wait(provider.whenSynced);
        if (provider.document.leftOutError) throw provider.document.leftOutError;
        if (prove) await wait(proofOf(provider));
        const result = await task(provider, wait);
        if (provider.document.hasEdited) await archiveBacklog(hub, provider, signal);
        return result;
      } finally {
        // A connected provider would send its edits and publish a snapshot in the background.
        provider.disconnect();
        doc.destroy();
      }
    });
  });
}

/**
 * Without a snapshot, each call would download the edits of all earlier ones.
 * The edit is already durable, so the call succeeds without the snapshot. The next edit then tries again.
 */
async function archiveBacklog(hub: Hub, { document }: RemudaProvider, signal: AbortSignal | undefined): Promise<void> {
  const link = [...hub.provided].find((it) => it.document === document);
  if (!link?.publisher.hasBacklog) return;
  const limit = AbortSignal.any([AbortSignal.timeout(PATIENCE_MS), ...(signal ? [signal] : [])]);
  await Promise.allSettled([abortable({ signal: limit }, () => link.finish(true))]);
}

/** A page asks again for a proof that does not arrive. A call gives up. */
function proofOf(provider: RemudaProvider): Promise<unknown> {
  return new Promise((resolve, reject) => {
    provider.on(
      "connection-error",
      (error) => error.code === "client/no-progress" && error !== provider.error && reject(error),
    );
    provider.whenProven().then(resolve, reject);
  });
}

/** A page's provider waits for ever, and shows its `error` meanwhile. A call has to end. */
function unlessStuck<T>(provider: RemudaProvider, promise: Promise<T>, options: Abortable): Promise<T> {
  let timer: ReturnType<typeof setInterval> | undefined;
  const stuck = new Promise<never>((_, reject) => {
    let failingMs = 0;
    timer = setInterval(() => {
      const { error, historyError } = provider;
      failingMs = error ? failingMs + CHECK_MS : 0;
      if (historyError && historyError.remedy !== "retry") reject(historyError);
      else if (failingMs > PATIENCE_MS) reject(error);
    }, CHECK_MS);
  });
  return abortable(options, () => Promise.race([promise, stuck])).finally(() => clearInterval(timer));
}

function copyOf({ document: { replica } }: RemudaProvider): Y.Doc {
  const refusal = replica.heap.admitCopy();
  if (refusal) throw refusal;
  const copy = new Y.Doc();
  Y.applyUpdate(copy, encodeState(replica.doc));
  return copy;
}
