/** Exports the early edits of documents: those from before the period, and the snapshots and archives of expired ones. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { storeClient } from "../../cbqs/page/store/client.js";
import type { LaneHead } from "../../cbqs/store/types.js";
import { isCompanion } from "../../common/companion.js";
import { RemudaError } from "../../common/error.js";
import { hasCode, isDamage } from "../../common/failure.js";
import { jsonObject } from "../../common/http.js";
import type { PlaceKey } from "../../common/place.js";
import type { Retained } from "./events.js";
import { type Header, MAX_LANES, utf8 } from "./format.js";
import type { Output } from "./output.js";
import { readPage } from "./range.js";

export async function writeArchives(
  remuda: Remuda,
  output: Output,
  header: Header,
  retained: Retained,
  signal?: AbortSignal,
): Promise<void> {
  const { names } = output;
  const mayBeDocument = (id: string): boolean => names.get(id)?.isDocument ?? !isCompanion(id);
  const lanes = header.lanes === "all" ? [] : header.lanes.filter(mayBeDocument);
  if (header.lanes === "all") for await (const { lane } of remuda.lanes(signal && { signal })) lanes.push(lane);
  await new Archives(remuda, output, retained, signal).writeAll(lanes);
}

/** A document's text needs every edit, also those from before the period. */
export async function writePreludes(remuda: Remuda, output: Output, signal?: AbortSignal): Promise<void> {
  const { names } = output;
  const documents = [...names].filter(([, { isDocument }]) => isDocument).map(([id]) => id);
  while (documents.length > 0) {
    const lanes = documents.splice(0, MAX_LANES);
    const retained = await output.prelude(lanes);
    if (retained) await new Archives(remuda, output, retained, signal).writeAll(lanes);
  }
}

class Archives {
  constructor(
    private readonly remuda: Remuda,
    private readonly output: Output,
    private readonly retained: Retained,
    private readonly signal: AbortSignal | undefined,
  ) {}

  async writeAll(lanes: string[]): Promise<void> {
    for (let first = 0; first < lanes.length; first += MAX_LANES) {
      const query = { lanes: lanes.slice(first, first + MAX_LANES) };
      const heads = await storeClient(this.remuda).heads(query, undefined, this.signal).catch(nullIfRefused);
      for (const head of heads?.lanes ?? []) if (!head.deleted) await this.#write(head);
    }
  }

  async #write({ lane, snapshot, expired, last }: LaneHead): Promise<void> {
    const floor = this.retained.after;
    let after: PlaceKey | undefined = snapshot && (await this.#snapshot(lane));
    // Edits after a hole build on nothing. A lane that is no document has such a hole.
    if (after < expired) return;
    while (after !== undefined && after < last && after < floor)
      after = await this.output.archived(lane, await this.#read(`${lane}/history`, after), floor);
  }

  /** Writes the latest snapshot that the client accepts and that has no later content than the export. Returns its place. */
  async #snapshot(lane: string): Promise<PlaceKey> {
    for await (const file of this.#versions(lane)) {
      const opened = await storeClient(this.remuda).openSnapshot(lane, file).catch(nullIfUnusable);
      if (!opened || opened.end.place > this.retained.through) continue;
      if (await this.output.snapshot(lane, file, opened.generation)) return opened.end.place;
    }
    return "";
  }

  /** The current snapshot, and then the replaced ones. */
  async *#versions(lane: string): AsyncGenerator<Uint8Array> {
    yield await this.#read(`${lane}/get`, "");
    const versions = jsonObject(await this.#read(`${lane}/versions`, ""))?.versions;
    if (!Array.isArray(versions))
      throw RemudaError.client("client/snapshot-store", "its list of versions is malformed");
    for (const version of versions.slice(0, -1).reverse())
      if (version?.place <= this.retained.through) yield await this.#read(`${lane}/get`, String(version.number));
  }

  async #read(route: string, request: string): Promise<Uint8Array> {
    return (await readPage(this.remuda, route, utf8(request), this.signal)).bytes;
  }
}

/** The index needs the verb `CONSUME`. Without it, an export has only the retained records, and its report says so. */
function nullIfRefused(thrown: unknown): null {
  if (RemudaError.from(thrown).code === "client/snapshot-refused") return null;
  throw thrown;
}

/** A reader does without such a snapshot too. The report calls the document partial. */
function nullIfUnusable(thrown: unknown): null {
  const error = RemudaError.from(thrown);
  if (isDamage(error) || hasCode(error, ["encryption/no-key"])) return null;
  throw error;
}
