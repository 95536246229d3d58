/** Where the rows of one owner are stored, and how they are encrypted there. */

import type { Remuda } from "../cbqs/page/remuda.js";
import { type Hold, whileHeld } from "../cbqs/page/session.js";
import type { Checkpoint, Claimed, PlaceKey } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { deviceTransferKey } from "../keys/member-vault.js";
import { unwrap, type Wrapped, wrap } from "../keys/wrapping.js";
import { isSameUser } from "./database.js";
import type { ProofState } from "./proof-mark.js";
import { type Change, documentTableOf, type RowKey, type Table } from "./table.js";

/** The Yjs ids that some updates insert and delete. Each set is encoded as the deletions of an update. */
export interface Footprint {
  inserted: Uint8Array;
  deleted: Uint8Array;
}

/** The footprint of each certificate's records, by its id, and when the last of them arrived. */
export type Signers = Record<string, Footprint & { receivedAtMs: number }>;

/**
 * Where an edit comes from, unless the user has made it.
 * - `painted`: another member's edit, on which an own edit may depend.
 * - `carried`: content of an earlier stream, which may be another member's.
 * - `lost`: content that was verified before the provider lost it.
 * - `unaccepted`: content that is shown, and never sent. It may be lost too.
 */
export type Origin = "painted" | "carried" | "lost" | "unaccepted" | "unaccepted-lost";

/** Rows never change. A tab deletes a row only together with writing one that includes it. */
export interface Row {
  id: string;
  /**
   * An `edit` is an update that is not verified yet. A `state` is a list of verified entries.
   * A `disputed` edit was made before the endpoint had confirmed its user. Releases through 0.6.0 stored an `append` so too.
   * An `erased` row has no bytes, and marks a document that the owner has deleted.
   */
  kind: "edit" | "state" | "disputed" | "append" | "erased";
  /** The page that made a `disputed` edit. */
  page?: string;
  bytes: Uint8Array;
  origin?: Origin | undefined;
  /** Who signed the records in this row, on a stream with authors. */
  signers?: Signers | undefined;
  /** The Yjs id under which this device has made the edit. */
  client?: number | undefined;
  /** The `Y.Doc` had the earlier clocks of `client` before it got its provider. Another client or user may have sent those. */
  firstClock?: number;
  /** Creates the lane of an edit. */
  laneNonce?: string | undefined;
  /** The state rows together hold everything through the latest `end`. */
  end?: Checkpoint | null;
  last?: PlaceKey;
  imported?: PlaceKey | null;
  /** The batches after this checkpoint, or from the start, were chosen by the provider's index and are not proven complete. */
  unproven?: ProofState["unproven"];
  /** Some of those batches expired before they were proven complete. */
  isUnprovable?: boolean;
  /** The checkpoints of those batches. The proof must pass through each. */
  claimed?: Claimed[];
}

/** The stored form of an origin. */
type Flags = Partial<Record<"isPainted" | "isCarried" | "isLost" | "isUnaccepted", boolean>>;

export interface StoredRow extends Omit<Row, "bytes" | "origin">, Flags {
  version: 1;
  bytes: Uint8Array | Wrapped;
}

const FLAGS: Record<Origin, Flags> = {
  painted: { isPainted: true },
  carried: { isCarried: true },
  lost: { isLost: true },
  unaccepted: { isPainted: true, isUnaccepted: true },
  "unaccepted-lost": { isPainted: true, isUnaccepted: true, isLost: true },
};

export function originOf({ isPainted, isCarried, isLost, isUnaccepted }: Flags): Origin | undefined {
  if (isUnaccepted) return isLost ? "unaccepted-lost" : "unaccepted";
  if (isPainted) return "painted";
  if (isCarried) return "carried";
  return isLost ? "lost" : undefined;
}

/** Whether an edit is unsent work. Lost content is, because this device may have its only copy. */
export function isOwnEdit({ origin }: Pick<Row, "origin">): boolean {
  return !origin || origin === "lost";
}

export function isUnaccepted({ origin }: Row): boolean {
  return origin === "unaccepted" || origin === "unaccepted-lost";
}

let lastTime = 0;
const documentStores = new WeakMap<Remuda, RowStore>();
const cachedKeys = new WeakMap<object, { generation: number; key: Promise<CryptoKey> }>();

/** Ids are unique across tabs and sort roughly by time. */
export function rowId(): string {
  lastTime = Math.max(lastTime + 1, Date.now());
  return lastTime + crypto.randomUUID();
}

/** Reaches the user's other tabs that have this document open. */
export function documentChannel({ identity, session }: Remuda, lane: string): BroadcastChannel | null {
  return session.store.channel(`remuda/yjs/${identity}/${session.streamId}/${lane}`);
}

export class RowStore {
  constructor(
    readonly table: Table,
    readonly owner: string,
    readonly isEncrypted: boolean,
    private readonly remuda?: Remuda,
    private readonly mayHold: boolean = false,
  ) {}

  private get hold(): Hold | undefined {
    return this.mayHold ? this.remuda?.session.hold : undefined;
  }

  /** The documents of a client. Its edits are held until the endpoint has confirmed its user. With memory storage, only this object has them. */
  static of(remuda: Remuda): RowStore {
    const known = documentStores.get(remuda);
    if (known) return known;
    const rows = RowStore.confirmed(remuda);
    const store = remuda.session.store.isDurable
      ? new RowStore(rows.table, rows.owner, rows.isEncrypted, remuda, true)
      : rows;
    documentStores.set(remuda, store);
    return store;
  }

  /** Rows of a client's user that are never held. `scope` is another stream, or a kind of data without one. */
  static confirmed(remuda: Remuda, scope?: string, isEncrypted: boolean = remuda.session.isEncrypted): RowStore {
    const { store, context, streamId } = remuda.session;
    if (!store.isDurable) return RowStore.inMemory();
    const owner = store.id + (scope ?? `${context}:${streamId}`);
    return new RowStore(documentTableOf(store.profile, store.session), owner, isEncrypted, remuda);
  }

  static inMemory(): RowStore {
    const rows = new Map<string, Change>();
    const under = (prefix: RowKey): Change[] =>
      [...rows.values()].filter(([key]) => prefix.every((part, index) => key[index] === part));
    const table: Table = {
      generation: 0,
      keys: async (prefix) => under(prefix).map(([key]) => key),
      values: async <T>(...prefixes: RowKey[]) => prefixes.flatMap(under).map(([, value]) => value as T),
      async write(changes) {
        for (const [key, value] of changes) value ? rows.set(`${key}`, [key, value]) : rows.delete(`${key}`);
      },
    };
    return new RowStore(table, "memory", false);
  }

  /** Whether the user's session is over for this client. Nothing is stored after that. */
  get hasEnded(): boolean {
    return Boolean(this.remuda?.hasLostUser || this.remuda?.session.stored.hasEnded);
  }

  /** Whether `owner` has the same user's rows of this stream, or of one that it has replaced. */
  continues(owner: string): boolean {
    const isOfPredecessor = this.remuda?.session.predecessors.some((streamId) => owner.endsWith(streamId));
    return owner === this.owner || (isOfPredecessor === true && isSameUser(owner, this.owner));
  }

  /** The page under which new edits are held, while they are. */
  get holder(): string | undefined {
    return this.hold?.isActive ? this.hold.page : undefined;
  }

  async read(lane: string, ...kinds: Row["kind"][]): Promise<Row[]> {
    const prefixes = kinds.map((kind) => [this.owner, kind, lane]);
    // The key is fetched even without rows, so that the first edit need not wait for it.
    const [rows, key] = await Promise.all([this.table.values<StoredRow>(...prefixes), this.#key()]);
    const open = async ({ bytes, ...row }: StoredRow): Promise<Row> => ({
      ...row,
      origin: originOf(row),
      bytes: "iv" in bytes ? await unwrap(key as CryptoKey, bytes, lane) : bytes,
    });
    return Promise.all(rows.map(open)).catch((thrown: unknown) => {
      const meaning = "The key of the stored document is gone. Call signOut() to start afresh.";
      throw new RemudaError({ code: "client/document-store", remedy: "fix-request", meaning }, { cause: thrown });
    });
  }

  /** One transaction reads all kinds, because another tab may turn an edit into state. Only an unconfirmed page sees held edits. */
  async readDocument(lane: string): Promise<[edits: Row[], states: Row[], isErased: boolean]> {
    const { hold, holder } = this;
    const rows = await this.read(lane, "edit", "state", "erased", ...(hold ? (["disputed"] as const) : []));
    const edits = rows.filter(({ kind }) => kind === "edit");
    for (const { page, ...row } of rows) {
      if (!page || !(page === hold?.page || (holder && this.holder)) || hold?.hidden.includes(page)) continue;
      hold?.shown.add(page);
      edits.push({ ...row, kind: "edit" });
    }
    return [edits, rows.filter(({ kind }) => kind === "state"), rows.some(({ kind }) => kind === "erased")];
  }

  write(lane: string, added: Row[], deleted: Row[] = []): Promise<void> {
    const { hold, holder: page } = this;
    if (!hold) return this.#write(lane, added, deleted);
    const held = (row: Row): Row => (row.kind === "edit" ? { ...row, kind: "disputed", page: hold.page } : row);
    const own = deleted.filter(({ id }) => hold.rows.has(id)).map(held);
    if (!page) return this.#write(lane, added, [...deleted, ...own]);
    const edits = added.filter(({ kind }) => kind === "edit");
    for (const { id } of edits) hold.rows.add(id);
    // A held row may never be sent, so it replaces no edit of the user or of another page.
    const written = this.#write(lane, added.map(held), [...deleted.filter(({ kind }) => kind !== "edit"), ...own]);
    return whileHeld(hold, written, edits.some(isOwnEdit));
  }

  async #write(lane: string, added: Row[], deleted: Row[]): Promise<void> {
    const rowKey = ({ kind, id }: Row): RowKey => [this.owner, kind, lane, id];
    const key = added.length > 0 && (await this.#key());
    const put = async ({ origin, ...row }: Row): Promise<Change> => {
      const bytes = key ? await wrap(key, row.bytes, lane) : row.bytes;
      return [rowKey(row), { ...row, ...(origin && FLAGS[origin]), version: 1, bytes } satisfies StoredRow];
    };
    const puts = await Promise.all(added.map(put));
    if (this.hasEnded) throw this.remuda?.ended ?? RemudaError.client("client/signed-out");
    await this.table.write([...deleted.map((row): Change => [rowKey(row), undefined]), ...puts]);
  }

  async lanesWith(kind: Row["kind"]): Promise<string[]> {
    return [...new Set((await this.table.keys([this.owner, kind])).map((key) => key[2] as string))];
  }

  /** The lane that `nameLane` stored for a room's nonce. */
  async laneOf(nonce: string): Promise<string | undefined> {
    // The lane's rows are read next, and need the key.
    const [[name]] = await Promise.all([this.table.keys([this.owner, "name", nonce]), this.#key()]);
    return name?.[3];
  }

  async nameLane(nonce: string, lane: string): Promise<void> {
    if (!this.hasEnded) await this.table.write([[[this.owner, "name", nonce, lane], { version: 1 }]]);
  }

  /** A key of this browser that no script can read. It needs no data key, so an edit is stored before one arrives. */
  async #key(): Promise<CryptoKey | null> {
    if (!this.isEncrypted) return null;
    const { generation, database = this.table } = this.table;
    let cached = cachedKeys.get(database);
    if (cached?.generation !== generation) {
      cached = { generation, key: deviceTransferKey(this.remuda?.session.store.profile) };
      cachedKeys.set(database, cached);
      // The caller gets the error, and the next one tries again.
      cached.key.catch(() => cachedKeys.delete(database));
    }
    return cached.key;
  }
}
