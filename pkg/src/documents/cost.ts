/**
 * Any member can write an update or a snapshot, and a few compressed bytes can stand for millions of objects.
 * Yjs allocates them all before it can refuse any. This module measures an update first, without decoding its content.
 * `spec/SNAPSHOTS.md` has the limits.
 */
import { capacity } from "./capacity.js";
import { entriesOf } from "./content.js";
import { type Entry, Joiner } from "./message.js";

export { capacity };

/** Content of any size may have this many objects. Larger content may have more, because ordinary edits take several bytes for each. */
const BASE_OBJECTS = 2_000_000;
const BYTES_PER_OBJECT = 4;
const MAX_OBJECTS = 16_000_000;
/** Yjs and `JSON.stringify` recurse into values. */
const MAX_DEPTH = 1_000;
/** For the loops of Yjs that are not linear. */
const MAX_STEPS = 12_500_000;
/** Ordinary documents have many roots, or keys that every visit sets. These limit them where Yjs itself takes seconds. */
const ROOTS_PER_STEP = 25;
const RIVALS_PER_STEP = 100;
/** Yjs passes over all clients of an update for each one that must wait. */
const MAX_WAITING_CLIENTS = 10_000;

/** The kinds of struct, and the flags in a struct's first byte. */
const [GC, DELETED, JSONS, BINARY, STRING, EMBED, FORMAT, TYPE, VALUES, SUBDOCUMENT, SKIP] = Array(11).keys();
const [HAS_ORIGIN, HAS_RIGHT, HAS_KEY] = [0x80, 0x40, 0x20];
const NAMED_TYPES = [3, 5];
/** The tags of a value. The others have no bytes of their own. */
const [BYTES, ARRAY, OBJECT, TEXT, BIGINT, FLOAT64, FLOAT32, INTEGER] = [116, 117, 118, 119, 122, 123, 124, 125];

/** Whether this process may decode an update of this cost. */
export function mayDecode(objects: number): boolean {
  return objects <= BASE_OBJECTS || objects < capacity();
}

/**
 * The objects of an update; Infinity if it exceeds a limit. A malformed update counts as far as Yjs would read it.
 * Counting takes memory too, so it stops once this process could not decode the update.
 */
export function costOf(update: Uint8Array): number {
  return new Meter().add(update);
}

/** The same for the content of a snapshot, which is also refused if it is no list of entries. */
export function costOfContent(content: Uint8Array): number {
  const [entries, meter] = [entriesOf(content), new Meter()];
  return entries ? updatesOf(entries).reduce((_, update) => meter.add(update), 0) : Infinity;
}

export function updatesOf(entries: Entry[]): Uint8Array[] {
  const joiner = new Joiner();
  return entries.flatMap((entry) => joiner.take(...entry) ?? []);
}

/** Adds up updates that are applied in turn. */
class Meter {
  #bytes: Uint8Array = new Uint8Array();
  #at = 0;
  /** A struct is one object. Everything else counts by its memory, relative to a struct. */
  #objects = 0;
  #steps = 0;
  #totalBytes = 0;
  /** The objects of the updates that build on missing ones. Yjs encodes them again for each later update. */
  #waiting = 0;
  /** The next clock of each client, without those updates. */
  readonly #clocks = new Map<number, number>();
  /** The clock that the current update needs each client to reach. */
  readonly #needed = new Map<number, number>();
  /** The number of insertions at each position, by the hash of that position. */
  readonly #rivals = new Map<number, number>();
  readonly #roots = new Set<number>();
  #hash = 0;

  /** Returns the total so far. */
  add(update: Uint8Array): number {
    [this.#bytes, this.#at] = [update, 0];
    this.#totalBytes += update.length;
    this.#objects += update.length / 256;
    this.#steps += 10 * this.#waiting;
    try {
      this.#update();
    } catch (thrown) {
      if (!(thrown instanceof RangeError)) throw thrown;
    }
    return this.#isWithinLimit && this.#steps <= MAX_STEPS ? this.#objects : Infinity;
  }

  get #isWithinLimit(): boolean {
    return this.#objects <= Math.max(BASE_OBJECTS, Math.min(MAX_OBJECTS, this.#totalBytes / BYTES_PER_OBJECT));
  }

  #update(): void {
    const [before, reached, deleted] = [this.#objects, new Map<number, number>(), new Map<number, number>()];
    const clockOf = (client: number): number => Math.max(reached.get(client) ?? 0, this.#clocks.get(client) ?? 0);
    let waits = false;
    this.#needed.clear();
    for (let clients = this.#count(3); clients > 0; clients--) {
      let [structs, client, clock] = [this.#count(1), this.#number(), this.#number()];
      if (reached.has(client)) this.#repeated();
      waits ||= clock > clockOf(client);
      for (; structs > 0; structs--) {
        const info = this.#byte();
        waits ||= (info & 31) === SKIP;
        clock += this.#struct(info);
      }
      reached.set(client, clock);
    }
    const mustWait = (): boolean => waits || [...this.#needed].some(([client, clock]) => clock > clockOf(client));
    if (!mustWait()) for (const client of reached.keys()) this.#clocks.set(client, clockOf(client));
    else if (reached.size > MAX_WAITING_CLIENTS) this.#refuse();
    try {
      for (let clients = this.#count(1); clients > 0; clients--) this.#deletions(this.#number(), deleted);
    } finally {
      // Yjs keeps the structs of an update whose deletions are malformed.
      if (mustWait()) this.#waiting += this.#objects - before;
    }
  }

  /** A deletion can split a struct at both ends. `ends` has the end of each client's deletions so far. */
  #deletions(client: number, ends: Map<number, number>): void {
    for (let ranges = this.#count(2); ranges > 0; ranges--) {
      const [clock, end] = [this.#number(), ends.get(client) ?? 0];
      if (clock < end) this.#repeated();
      ends.set(client, Math.max(end, clock + this.#number()));
    }
    this.#need(client, ends.get(client) ?? 0);
  }

  /** Returns how many clocks the struct takes. */
  #struct(info: number): number {
    const kind = info & 31;
    if (kind === GC || kind === SKIP) return this.#number();
    this.#position(info);
    if (kind === DELETED) return this.#number();
    if (kind === STRING) return utf16Length(this.#string());
    if (kind === JSONS || kind === VALUES) {
      const length = this.#count(1 / 16);
      for (let left = length; left > 0; left--) kind === JSONS ? this.#json() : this.#value(0);
      return length;
    }
    if (kind === BINARY || kind === FORMAT || kind === SUBDOCUMENT) this.#string();
    if (kind === EMBED || kind === FORMAT) this.#json();
    if (kind === SUBDOCUMENT) this.#value(0);
    if (kind === TYPE && NAMED_TYPES.includes(this.#number())) this.#string();
    this.#objects += kind === SUBDOCUMENT ? 10 : kind === TYPE ? 2 : 0;
    return 1;
  }

  /** Yjs compares an insertion with each earlier one at its position. */
  #position(info: number): void {
    const id = (): void => this.#need(this.#number(), this.#number() + 1);
    const name = (): void => {
      for (const byte of this.#string()) this.#mix(byte);
    };
    this.#hash = info & (HAS_ORIGIN | HAS_RIGHT);
    if (info & HAS_ORIGIN) id();
    if (info & HAS_RIGHT) id();
    if (!(info & (HAS_ORIGIN | HAS_RIGHT))) {
      if (this.#number() === 1) {
        name();
        // The name may create a root type. Yjs searches all roots for it whenever it encodes the struct.
        this.#objects += 1;
        this.#steps += (this.#roots.add(this.#hash).size - 1) / ROOTS_PER_STEP;
      } else id();
      if (info & HAS_KEY) name();
    }
    const rivals = this.#rivals.get(this.#hash >> 2) ?? 0;
    this.#rivals.set(this.#hash >> 2, rivals + 1);
    this.#steps += rivals / RIVALS_PER_STEP;
  }

  #value(depth: number): void {
    const tag = this.#byte();
    if (depth > MAX_DEPTH) this.#refuse();
    if (tag <= OBJECT) this.#objects += tag === BYTES ? 3 / 4 : 1 / 4;
    if (tag === INTEGER) this.#number();
    else if (tag === TEXT || tag === BYTES) this.#string();
    else if (tag === FLOAT32) this.#at += 4;
    else if (tag === FLOAT64 || tag === BIGINT) this.#at += 8;
    else if (tag === ARRAY || tag === OBJECT)
      for (let left = this.#count(tag === OBJECT ? 1 / 4 : 1 / 16); left > 0; left--) {
        if (tag === OBJECT) this.#string();
        this.#value(depth + 1);
      }
  }

  #json(): void {
    const text = this.#string();
    for (let at = 0, depth = 0, isQuoted = false; at < text.length; at++) {
      const character = String.fromCharCode(text[at] as number);
      if (character === "\\") at++;
      if (character === '"') isQuoted = !isQuoted;
      if (isQuoted) continue;
      if ("[{,".includes(character)) this.#objects += 1 / 4;
      if ("]}".includes(character)) depth--;
      if ("[{".includes(character) && ++depth > MAX_DEPTH) this.#refuse();
    }
  }

  #need(client: number, clock: number): void {
    if (!this.#needed.has(client)) this.#charge(1);
    this.#needed.set(client, Math.max(clock, this.#needed.get(client) ?? 0));
  }

  /** Yjs never names a clock twice. Each repetition can cost a pass over the document. */
  #repeated(): void {
    this.#steps += MAX_STEPS / 16;
  }

  /** Reads the length of a list, and charges for its elements before any is read. */
  #count(objectsEach: number): number {
    const count = this.#number();
    this.#charge(count * objectsEach);
    return count;
  }

  #charge(objects: number): void {
    this.#objects += objects;
    if (!this.#isWithinLimit) this.#refuse();
    if (!mayDecode(this.#objects)) throw new RangeError();
  }

  #refuse(): never {
    this.#objects = Infinity;
    throw new RangeError();
  }

  #string(): Uint8Array {
    const length = this.#number();
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  #number(): number {
    let number = 0;
    for (let scale = 1, byte = 128; byte > 127; scale *= 128) {
      byte = this.#byte();
      number += (byte & 127) * scale;
    }
    this.#mix(number);
    // Yjs reads on after such a number, and could find other content than this meter.
    return Number.isFinite(number) ? number : this.#refuse();
  }

  #mix(number: number): void {
    this.#hash = Math.imul(this.#hash ^ (this.#hash >>> 15) ^ number, 0x9e3779b1) + 1;
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++];
    if (byte === undefined) throw new RangeError();
    return byte;
  }
}

function utf16Length(utf8: Uint8Array): number {
  return utf8.reduce((length, byte) => length + (byte >= 0xf0 ? 2 : byte >> 6 === 2 ? 0 : 1), 0);
}
