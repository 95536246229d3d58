import type { Typist } from "../access/start/typist.js";
import { Alarm } from "../common/scheduling.js";
import { isSameUser, page } from "../documents/database.js";
import { disputedError } from "../documents/error.js";
import { IdSet } from "../documents/id-set.js";
import { RescueKey } from "../documents/rescue-key.js";
import { encryptRescued, type Rescued, rescue, rescued } from "../documents/rescued-edits.js";
import { type Row, RowStore, rowId } from "../documents/row-store.js";
import { documentTable, documentTableOf, isInBrowser } from "../documents/table.js";
import { UNCLAIMED } from "../keys/document-rows.js";
import { hold, untilAborted } from "../runtime/locks.js";
import { findConflict } from "./conflicts.js";
import type { Document, DocumentLink } from "./document.js";
import type { Room } from "./types.js";
import { contains, isWellFormed, merge } from "./updates.js";

const RETRY_MS = 2_000;
/** Starts the ids of this page's rows. */
const PAGE = `remuda/yjs/${rowId()}`;
const unclaimed = new RowStore(documentTable, UNCLAIMED, true);

type Found = Omit<Rescued, "name"> & { id?: string; isConfirmed?: boolean };

/** A name under which this page may find edits. */
interface Source {
  name: string;
  hasTypist: boolean;
  hasEndpoint: boolean;
}

/** The page's own name comes first. A promise that is not from `connect(url)` has no endpoint, nor had release 0.8.0. */
function sourcesOf(room: Room, { endpoint, storesAnonymous }: Typist, id?: string): Source[] {
  const place = [globalThis.location?.pathname, room];
  const of = (typist?: string): Source[] => {
    const hasTypist = typist !== undefined;
    const plain = { name: JSON.stringify(hasTypist ? [...place, typist] : place), hasTypist, hasEndpoint: false };
    if (!endpoint) return [plain];
    return [{ name: JSON.stringify([...place, typist, endpoint]), hasTypist, hasEndpoint: true }, plain];
  };
  return [...(id ? of(id) : []), ...(storesAnonymous ? of() : [])];
}

/**
 * Stores the edits that the journal cannot: those of an unloading page, and those made before the connection has said
 * whose they are. The latter are filed under the page's path, the room, the typist and the access endpoint.
 * A Web Lock marks them as in use.
 */
export class SafetyNet {
  readonly #lock = `${PAGE}/${rowId()}`;
  readonly #released = new AbortController();
  /** The name of this page's edits, or null if they are not stored. It is final once `#named` has resolved. */
  #name: string | null;
  readonly #named: Promise<void>;
  readonly #rows: Row[] = [];
  /** The rows whose write failed. */
  readonly #unwritten: Row[] = [];
  readonly #retry = new Alarm(this.#released.signal, () => this.#write(this.#unwritten.splice(0)));
  #hasFailed = false;
  #isDiscarded = false;
  readonly #key = new RescueKey();
  readonly #writes: Promise<unknown>[] = [];
  #sources: Source[];
  /** It is looked up while the worker starts. After an error, `recover` reads again and reports it. */
  readonly #mayHaveRows = documentTable.keys([UNCLAIMED, "edit"], 1).then(({ length }) => length > 0, Boolean);

  constructor(
    private readonly document: Document,
    room: Room,
    private readonly typist: Typist,
  ) {
    this.#sources = sourcesOf(room, typist);
    this.#name = this.#sources[0]?.name ?? null;
    this.#named = typist.id.then((id) => {
      this.#sources = sourcesOf(room, typist, id);
      this.#name = this.#sources[0]?.name ?? null;
    });
    // A database that fails is reported with the first edit. The key then has another place, and the next page tries again.
    if (globalThis.window)
      void Promise.allSettled([this.#key.prepare().then(() => encryptRescued(UNCLAIMED, this.#key))]);
    globalThis.addEventListener?.("pagehide", () => this.#rescue(), { signal: document.signal });
  }

  add(edit: Row): void {
    if (this.#isDiscarded) return;
    const row = { ...edit, id: `${this.#lock} ${edit.id}` };
    if (this.#rows.push(row) === 1) {
      page.earlyEditors.add(this);
      const held = hold(navigator.locks, this.#lock, {}, untilAborted(this.#released.signal));
      this.#writes.push(held.catch((thrown: unknown) => this.document.report(thrown)));
    }
    this.#write([row]);
  }

  /** Gives the loaded document what earlier pages left, and deletes that once the document has stored it. */
  async recover(link: DocumentLink): Promise<void> {
    const { document } = this;
    const isHeld = link.journal.store.holder !== undefined;
    const found = isInBrowser(link.journal.store.table) ? await this.#find(link) : [];
    // An unconfirmed page must not hold the edits of a confirmed one as changes of its own.
    for (const { bytes, isConfirmed } of found)
      if (isWellFormed(bytes)) document.adopt(bytes, isHeld && isConfirmed ? "tab" : "own");
    const clear = async (): Promise<void> => {
      await Promise.allSettled([...this.#writes, document.until(() => document.isStored || document.isErased)]);
      // Held edits may never be sent, so their originals stay until a verified record has them.
      const obsolete = isHeld ? found.filter((it) => this.#isVerified(it)) : found;
      await Promise.all(obsolete.map(({ remove }) => remove()));
      if (this.#name && this.#rows.length > 0) await unclaimed.write(this.#name, [], this.#rows.splice(0));
      this.release();
    };
    clear().catch((thrown: unknown) => document.report(thrown));
  }

  /** The user has signed out. A page that did not know its user yet may have stored edits after that. */
  discard(): void {
    this.#isDiscarded = true;
    const rows = this.#rows.splice(0);
    const remove = async (): Promise<void> => {
      await Promise.allSettled(this.#writes);
      if (this.#name && rows.length > 0) await unclaimed.write(this.#name, [], rows);
    };
    remove().catch((thrown: unknown) => this.document.report(thrown));
    this.release();
  }

  /** Lets another provider claim the edits. */
  release(): void {
    page.earlyEditors.delete(this);
    this.#released.abort();
  }

  async #find(link: DocumentLink): Promise<Found[]> {
    const { store } = link.journal;
    const { owner, table } = store;
    const neutral = [UNCLAIMED, RowStore.confirmed(link.stream.remuda, "files").owner];
    const found: Found[] = (await rescued(owner + link.lane)).map((it) => ({ ...it, isConfirmed: true }));
    const [mayHaveRows] = await Promise.all([this.#mayHaveRows, this.#named]);
    for (const { name, hasTypist, hasEndpoint } of this.#sources) {
      const early: Found[] = await rescued(UNCLAIMED + name);
      if (early.length === 0 && !mayHaveRows) continue;
      const others = (await table.keys([])).map(([it = ""]) => it).filter((it) => !neutral.includes(it));
      // Without a typist, an edit may be of any user of this device.
      if (!hasTypist && others.some((other) => !isSameUser(other, owner))) continue;
      const mayBeOfOtherTenant = hasEndpoint
        ? Boolean(link.stream.remuda.session.hasOtherTenant)
        : others.some((other) => isSameUser(other, owner) && !store.continues(other));
      const rows = await new RowStore(table, UNCLAIMED, true, link.stream.remuda).read(name, "edit");
      const { held = [] } = await navigator.locks.query();
      const isInUse = ({ id }: Row): boolean => held.some((lock) => id.startsWith(`${lock.name} `));
      // A frozen tab keeps its lock, also after its edit has arrived by another way.
      for (const row of rows.filter((it) => !isInUse(it) || this.#isVerified(it))) {
        const { id, bytes } = row;
        early.push({
          id,
          bytes,
          atMs: Number(id.split(" ")[1]?.slice(0, 13)),
          remove: () => unclaimed.write(name, [], [row]),
        });
      }
      found.push(...(hasTypist && !mayBeOfOtherTenant ? early : await this.#claimed(link, early, mayBeOfOtherTenant)));
    }
    return found;
  }

  /** Of the edits whose typist or tenant is unknown, those that count as this user's in this tenant. */
  async #claimed(link: DocumentLink, all: Found[], mayBeOfOtherTenant: boolean): Promise<Found[]> {
    const { stream, lane } = link;
    const { store } = link.journal;
    const { askUser, disputedLanes, answeredAtMs = Infinity, signedInAtMs = Infinity } = stream.remuda.session;
    const isOfSignIn = ({ atMs }: Found): boolean =>
      !mayBeOfOtherTenant && signedInAtMs <= atMs && atMs <= answeredAtMs;
    // A page that has shown its first text knows its user, and stores each edit under that user too.
    const ownRows = store.holder ? [] : this.document.edits.rows.filter(({ origin }) => origin !== "painted");
    const own = new IdSet(ownRows.map(({ bytes }) => bytes));
    const isKnown = (it: Found): boolean =>
      Boolean(it.id?.startsWith(PAGE)) || isOfSignIn(it) || own.covers(it.bytes) || this.#isVerified(it);
    const unknown = all.filter((it) => !isKnown(it));
    // Another user may have signed in since the endpoint named this one, so later edits wait for the next start.
    const isLater = ({ atMs }: Found): boolean => atMs > answeredAtMs && atMs <= Date.now();
    if (!askUser && mayBeOfOtherTenant) return all.filter(isKnown);
    if (!askUser || unknown.length === 0) return all.filter((it) => !unknown.includes(it) || !isLater(it));
    const sinceMs = Math.min(...unknown.map(({ atMs }) => atMs || Date.now()));
    const isOwn = store.holder ? null : await askUser({ sinceMs, appends: 0, documents: 1 });
    if (isOwn === false) await Promise.all(unknown.map(({ remove }) => remove()));
    else if (isOwn !== true && !store.holder) {
      disputedLanes.add(lane);
      this.document.report(disputedError());
    }
    return isOwn === true ? all : all.filter((it) => !unknown.includes(it));
  }

  #isVerified({ bytes }: Pick<Row, "bytes">): boolean {
    const { doc } = this.document.replica;
    return isWellFormed(bytes) && contains(doc, bytes) && !findConflict(doc, bytes);
  }

  /** A failed write is repeated until the journal takes over. */
  #write(rows: Row[]): void {
    if (this.document.link || this.#isDiscarded) return;
    const failed = (thrown: unknown): void => {
      if (this.typist.session()?.hasEnded) return;
      if (!this.#hasFailed) this.document.report(thrown);
      this.#hasFailed = true;
      this.#unwritten.push(...rows);
      this.#retry.within(RETRY_MS);
    };
    // Later edits build on earlier ones, so all of them need the same name.
    const written = this.#named.then(() => {
      const session = this.typist.session();
      const store = session ? new RowStore(documentTableOf(globalThis, session), UNCLAIMED, true) : unclaimed;
      return this.#name ? store.write(this.#name, rows) : undefined;
    });
    this.#writes.push(written.catch(failed));
  }

  #rescue(): void {
    const { link, edits, isStored, isErased } = this.document;
    const store = link?.journal.store ?? unclaimed;
    if (this.#isDiscarded || (!link && this.typist.session()?.hasEnded)) return;
    if (isStored || isErased || (link && (!isInBrowser(store.table) || store.hasEnded))) return;
    const updates = edits.rows
      .filter((row) => row.origin !== "painted" && !link?.journal.has(row))
      .map(({ bytes }) => bytes);
    const name = link?.lane ?? this.#name;
    if (name) rescue(store.owner + (store.holder ?? "") + name, merge(updates), store.isEncrypted ? this.#key : null);
  }
}
