/** Following the changes of all tenants. The provider names streams and lanes, and the owner's state says what they stand for. */

import { derivedNonce, laneId } from "../../access/succession/lineage.js";
import { type Abortable, abortable } from "../../common/abort.js";
import { invalid, isName, toOptions } from "../../common/arguments.js";
import { pause } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import { laneNonce } from "../../yjs/lanes.js";
import { hasAdmitted } from "../owner/stored-links.js";
import type { Chain } from "../provider/chain.js";
import { CURSOR, type LogEntry, type LogPage, positionsIn, readLog, resolveLane } from "../provider/heads.js";
import type { Directory } from "../state/directory.js";
import { readErasures } from "../state/erasure-archive.js";
import { awaitedBy, migrationOf } from "../state/life-cycle.js";
import { findCurrentOf, type StoredStream } from "../state/standing.js";

/** The pause between two requests while nothing changes. */
export const POLL_MS = 1_000;
/** The pause while another node extends the log. */
const BUSY_MS = 100;

/** Options of `StreamSet.changes`. */
export interface ChangesOptions extends Abortable {
  /** The `cursor` of the last page that was handled. Without it, every document and lane that has content is a change. */
  cursor?: string | null | undefined;
  /** Waits for later changes until `signal` is aborted, also while the provider is down. By default the iteration ends once it has caught up. */
  follow?: boolean;
  /** The names of a tenant's documents and lanes. The provider knows only their hashes, so a change has a `name` only if it is listed here. */
  names?(tenant: string): readonly string[] | Promise<readonly string[]>;
  /** With `follow`, gets the first failure of each outage. Defaults to `console.error`. */
  onError?(error: RemudaError): void;
}

/**
 * A hint that something should be read again. It has no content, and may repeat.
 *
 * - `document`: the document was edited. Pass the change to `readDocument`.
 * - `lane`: the lane has new records, or an erasure. A read through `position` gives that to `onSkip`.
 * - `document-deleted`, `tenant-deleted`: the owner's state has the deletion.
 * - `tenant-reset`: a recovery or migration has replaced the tenant's stream. Its lanes have new ids, and a change for each follows.
 */
export type TenantChange =
  | {
      type: "document" | "lane" | "document-deleted";
      tenant: string;
      streamId: string;
      /** The lane's id. */
      lane: string;
      /** Null unless the option `names` lists it. */
      name: string | null;
      /** The position of the lane's last record, as in `Message.position`. Null if it has expired. */
      position: string | null;
    }
  | { type: "tenant-reset" | "tenant-deleted"; tenant: string; streamId: string };

export type ChangePages = AsyncIterableIterator<{ changes: TenantChange[]; cursor: string }>;

/** A lane that a name stands for. Presence lanes are no changes. */
type Named = { name: string; kind: "document" | "awareness" | "lane" };

/** `migrate` resolves once the state has the name of each stream. */
export async function* followChanges(
  chain: Chain,
  directory: Directory,
  migrate: () => Promise<void>,
  options: ChangesOptions = {},
): ChangePages {
  let { cursor = null } = checkOptions(options);
  const reader = new ChangeReader(chain, directory, options.names);
  const read = async (): Promise<LogPage> => {
    await migrate();
    return readLog(chain, directory.address, cursor);
  };
  for (;;) {
    const page = await nextPage(read, options);
    const changes = await abortable(options, () => reader.interpret(page.changes));
    const hasMoved = page.cursor !== cursor;
    cursor = page.cursor;
    if (cursor !== null && (hasMoved || changes.length > 0)) yield { changes, cursor };
    if (!page.hasMore && !options.follow) return;
    if (!page.hasMore || !hasMoved) await pause(page.hasMore ? BUSY_MS : POLL_MS, options);
  }
}

export function checkOptions(options: ChangesOptions): ChangesOptions {
  const { cursor = null, follow = false, names, onError } = toOptions(options);
  if (cursor !== null && !(typeof cursor === "string" && CURSOR.test(cursor)))
    throw invalid("cursor", "the `cursor` of an earlier page, or null", cursor);
  if (typeof follow !== "boolean") throw invalid("follow", "true or false", follow);
  for (const [name, value] of Object.entries({ names, onError }))
    if (value !== undefined && typeof value !== "function") throw invalid(name, "a function", value);
  return options;
}

async function nextPage(read: () => Promise<LogPage>, options: ChangesOptions): Promise<LogPage> {
  const { follow, signal, onError = console.error } = options;
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await abortable(options, read);
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (signal?.aborted || !follow || error.code !== "admin/unreachable") throw thrown;
      if (isFirst) onError(error);
      await pause(POLL_MS, options);
    }
  }
}

class ChangeReader {
  constructor(
    private readonly chain: Chain,
    private readonly directory: Directory,
    private readonly names: ChangesOptions["names"],
  ) {}

  /** The entries of one stream keep their order. */
  async interpret(entries: LogEntry[]): Promise<TenantChange[]> {
    const byStream = new Map<string, LogEntry[]>();
    for (const entry of entries) byStream.set(entry.streamId, [...(byStream.get(entry.streamId) ?? []), entry]);
    const changes: TenantChange[] = [];
    for (const [streamId, own] of byStream) changes.push(...(await this.#ofStream(streamId, own)));
    return changes;
  }

  async #ofStream(streamId: string, entries: LogEntry[]): Promise<TenantChange[]> {
    const { name } = await this.directory.stream(streamId).load();
    // A stream without a record belongs to another state, and an unfinished copy has no name yet.
    if (name === undefined) return [];
    const { spelling: tenant = name, streams = [] } = await (await this.directory.record(name)).file.load();
    const current = await findCurrentOf(this.directory, streams);
    if (!current) return [];
    const hasWhole = entries.some(({ lane }) => lane === undefined);
    const { life } = current.state;
    // A migration can give the tenant another name.
    if (life.phase === "deleted" || (current.state.name ?? name) !== name)
      return hasWhole || life.phase === "deleted" ? [{ type: "tenant-deleted", tenant, streamId }] : [];
    // A copy is announced again once it has replaced its source.
    if (current.streamId !== streamId || awaitedBy(life) || life.phase === "closed") return [];
    if (await this.#isUnfinishedCopy(current)) return [];
    const isReset = current.state.redirection && entries.some(({ lane, isDeleted }) => !lane && !isDeleted);
    const changes: TenantChange[] = isReset ? [{ type: "tenant-reset", tenant, streamId }] : [];
    if (entries.every(({ lane }) => lane === undefined)) return changes;
    const deletions = await readErasures(this.directory.stream(streamId), current.state, ["lanes", "documents"]);
    const named = await this.#namedLanes(tenant, current, deletions.deletedDocuments);
    const [deleted, positionOf] = [new Set(deletions.deletedLanes), positionsIn(current)];
    for (const { lane, ...head } of entries) {
      if (lane === undefined) continue;
      const { name = null, kind = head.isDocument ? "document" : "lane" } = named.get(lane) ?? {};
      if (kind === "awareness") continue;
      const type = deleted.has(lane) ? "document-deleted" : kind;
      changes.push({ type, tenant, streamId, lane, name, position: positionOf(head) });
    }
    return changes;
  }

  /** The target of a cancelled migration counts as a tenant again once it has a member. */
  async #isUnfinishedCopy({ streamId, state }: StoredStream): Promise<boolean> {
    if (!state.incoming) return false;
    const source = await this.directory.stream(state.incoming).load();
    return migrationOf(source.life)?.target === streamId || !hasAdmitted(state);
  }

  async #namedLanes(
    tenant: string,
    { streamId, state }: StoredStream,
    deleted: string[] = [],
  ): Promise<Map<string, Named>> {
    const given = this.names ? await this.names(tenant) : [];
    if (!Array.isArray(given) || !given.every((name) => typeof name === "string"))
      throw invalid("names", "a function that returns a list of strings", given);
    const [named, predecessors] = [new Map<string, Named>(), state.redirection?.predecessors ?? []];
    for (const name of new Set<string>([...given, ...deleted])) {
      for (const kind of ["document", "awareness"] as const) {
        const nonce = derivedNonce(predecessors, (await laneNonce(name, kind)) as string);
        named.set(laneId(streamId, nonce), { name, kind });
      }
      if (isName(name)) named.set(await resolveLane(this.chain.platform, streamId, name), { name, kind: "lane" });
    }
    return named;
  }
}
