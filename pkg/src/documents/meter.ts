/** Measures Yjs updates without decoding their content. `spec/SNAPSHOTS.md` has the limits. */
import { MAX_DEPTH } from "../common/nesting.js";
import { fitsHeap } from "./capacity.js";

export interface Cost {
  /** `excessive` content may be honest. Yjs cannot have written `malformed` content. No reader decodes either. */
  verdict: "within-limits" | "excessive" | "malformed";
  /** The heap of one decoded copy. The count may stop once it exceeds the capacity of this process. */
  heapBytes: number;
  /** The part of that which the document has already. Yjs decodes it, and drops it again. */
  repeatedBytes: number;
  /** Present if a value nests deeper than the limit. */
  isTooDeep?: true;
}

/** The next clock that a document expects of a client. */
export type ClockOf = (client: number) => number;

/**
 * Gets the clocks `from` to `to`, exclusive, of a client.
 * An insertion has the `offsets` of its struct, of its content, of each value in a list, and of its end.
 */
export type OnRange = (
  kind: "inserted" | "deleted",
  client: number,
  from: number,
  to: number,
  offsets: number[],
) => void;

/** Content of any size may have this many objects. Larger content may have more, because ordinary edits take several bytes for each. */
const BASE_OBJECTS = 2_000_000;
const BYTES_PER_OBJECT = 4;
const MAX_OBJECTS = 16_000_000;
/** A writer's own stack overflows before this depth. */
const IMPOSSIBLE_DEPTH = 10_000;
/** For the loops of Yjs that are not linear. */
const MAX_STEPS = 12_500_000;
/** Each visit may set the same key before its document has loaded. This allows 200,000 of them. */
const RIVALS_PER_STEP = 1_600;
/** Yjs passes over all clients of an update for each one that must wait. */
const MAX_WAITING_CLIENTS = 10_000;
const MAX_CLIENTS_OF_WAITING_UPDATE = 100_000;
/** Yjs never names a clock twice. Each repetition can cost a pass over the document. */
const MAX_REPETITIONS = 16;

/** Bytes of heap, measured with Yjs 13.6 in Node 20. `document-heap.full.test.ts` compares the sums with the real heap. */
const HEAP = {
  /** Yjs takes 220. The rest is for the client's entries in state vectors, and among the authors and signers. */
  client: 1_300,
  /** A hole in a client's clocks starts another range among the authors and signers. */
  hole: 500,
  root: 620,
  /** A struct of the kind GC or Skip, without its id. */
  placeholder: 48,
  /** Any other struct, without its ids and its content. A deleted entry costs no more. */
  item: 144,
  id: 40,
  /** A number that is no 32-bit integer. Half of all client ids are such numbers. */
  number: 16,
  string: 20,
  type: 560,
  subdocument: 2_100,
  /** An array that has grown by `push` has room for `LIST_ROOM` elements. */
  list: 184,
  emptyList: 32,
  object: 56,
  buffer: 104,
  element: 10,
  property: 20,
  /** An object with more properties than `FAST_PROPERTIES` is a hash table with keys of its own. */
  hashedProperty: 96,
  deletedRange: 48,
  /** A deletion that ends inside a struct splits it. */
  split: 250,
};
const FAST_PROPERTIES = 16;
const LIST_ROOM = 17;

/** The kinds of struct, and the flags in a struct's first byte. */
const [GC, DELETED, JSONS, BINARY, STRING, EMBED, FORMAT, TYPE, VALUES, SUBDOCUMENT, SKIP] = Array(11).keys();
const [HAS_ORIGIN, HAS_RIGHT, HAS_KEY] = [0x80, 0x40, 0x20];
const NAMED_TYPES = [3, 5];
/** The tags of a value. The others have no bytes of their own. */
const [BYTES, ARRAY, OBJECT, TEXT, BIGINT, FLOAT64, FLOAT32, INTEGER] = [116, 117, 118, 119, 122, 123, 124, 125];

/** Adds up updates that are applied in turn. A damaged update counts as far as Yjs would read it. */
export class Meter {
  readonly #cost: Cost = { verdict: "within-limits", heapBytes: 0, repeatedBytes: 0 };
  #bytes: Uint8Array = new Uint8Array();
  #at = 0;
  /** The limits count objects, so that all readers agree. A struct is one. */
  #objects = 0;
  #steps = 0;
  #repetitions = 0;
  #totalBytes = 0;
  /** The objects of the updates that build on missing ones. Yjs encodes them again for each further such update. */
  #waiting = 0;
  /** The next clock of each client. */
  readonly #clocks = new Map<number, number>();
  /** The end of each client's structs so far, also after a hole. */
  readonly #ends = new Map<number, number>();
  #hasOverlap = false;
  /** The clock that the current update needs each client to reach. */
  readonly #needed = new Map<number, number>();
  /** The clocks at which the structs of the current update start or end, for each client. */
  readonly #boundaries = new Map<number, number[]>();
  /** The number of insertions at each position, by the hash of that position. */
  readonly #rivals = new Map<number, number>();
  readonly #roots = new Set<number>();
  #hash = 0;
  #onRange: OnRange | undefined;
  /** Those of the current struct, during a scan. */
  #offsets: number[] | undefined;

  constructor(private readonly clockOf: ClockOf = () => 0) {}

  measure(updates: Uint8Array[]): Cost {
    for (const update of updates) if (this.#cost.verdict === "within-limits") this.#add(update);
    return this.#cost;
  }

  /** Measures more updates. Returns whether all so far are within the limits, and each client's structs come after its earlier ones. */
  areAscending(updates: Uint8Array[]): boolean {
    return this.measure(updates).verdict === "within-limits" && this.#fitsHeap && !this.#hasOverlap;
  }

  /** Reports the ids in one update. Returns false if it could not read them all. */
  scan(update: Uint8Array, onRange: OnRange): boolean {
    this.#onRange = onRange;
    return this.measure([update]).verdict === "within-limits" && this.#at === update.length;
  }

  #add(update: Uint8Array): void {
    this.#bytes = update;
    this.#at = 0;
    this.#totalBytes += update.length;
    this.#objects += update.length / 256;
    this.#needed.clear();
    this.#boundaries.clear();
    try {
      this.#update();
    } catch (thrown) {
      if (!(thrown instanceof RangeError)) throw thrown;
    }
    const isExcessive = this.#hasTooManyObjects || this.#steps > MAX_STEPS;
    if (isExcessive && this.#cost.verdict !== "malformed") this.#cost.verdict = "excessive";
  }

  get #hasTooManyObjects(): boolean {
    return this.#objects > Math.max(BASE_OBJECTS, Math.min(MAX_OBJECTS, this.#totalBytes / BYTES_PER_OBJECT));
  }

  get #fitsHeap(): boolean {
    return fitsHeap(this.#cost.heapBytes);
  }

  #update(): void {
    const before = this.#objects;
    const listed = new Set<number>();
    let waitingClients = 0;
    for (let clients = this.#count(3); clients > 0; clients--) if (!this.#client(listed)) waitingClients += 1;
    const mustWait = (): boolean =>
      waitingClients > 0 || [...this.#needed].some(([client, clock]) => clock > (this.#clocks.get(client) ?? 0));
    if (waitingClients > MAX_WAITING_CLIENTS || (listed.size > MAX_CLIENTS_OF_WAITING_UPDATE && mustWait()))
      this.#refuse("excessive");
    try {
      const ends = new Map<number, number>();
      for (let clients = this.#count(1); clients > 0; clients--) this.#deletions(this.#number(), ends);
    } finally {
      // Yjs keeps the structs of an update whose deletions are malformed.
      if (mustWait()) {
        this.#steps += 10 * this.#waiting;
        this.#waiting += this.#objects - before;
      }
    }
  }

  /** Reads the structs of one client. Returns whether they continue its clocks without a hole. */
  #client(listed: Set<number>): boolean {
    const cost = this.#cost;
    const count = this.#count(1);
    const client = this.#number();
    let clock = this.#number();
    if (listed.has(client)) this.#repeated();
    listed.add(client);
    const known = this.clockOf(client);
    if (known === 0) cost.heapBytes += HEAP.client;
    const reached = this.#clocks.get(client) ?? 0;
    const boundaries = [clock];
    this.#hasOverlap ||= clock < (this.#ends.get(client) ?? 0);
    let isContinuous = clock <= reached;
    for (let left = count; left > 0; left--) {
      const before = cost.heapBytes;
      if (this.#onRange) this.#offsets = [this.#at];
      const info = this.#byte();
      isContinuous &&= (info & 31) !== SKIP;
      cost.heapBytes += idBytes(client);
      const length = this.#struct(info);
      if ((info & 31) !== SKIP)
        this.#onRange?.("inserted", client, clock, clock + length, [...(this.#offsets ?? []), this.#at]);
      clock += length;
      if (clock <= known) cost.repeatedBytes += cost.heapBytes - before;
      boundaries.push(clock);
      this.#stopIfFull();
    }
    this.#ends.set(client, clock);
    if (count > 1 && this.#fitsHeap) this.#boundaries.set(client, boundaries);
    if (isContinuous) this.#clocks.set(client, Math.max(reached, clock));
    return isContinuous;
  }

  /** `ends` has the end of each client's deletions so far. */
  #deletions(client: number, ends: Map<number, number>): void {
    // Yjs sorts a client's deletions, so one pass over its boundaries finds those that split nothing.
    const boundaries = (this.#boundaries.get(client) ?? []).values();
    let boundary = -1;
    const splitBytes = (clock: number): number => {
      while (boundary < clock) boundary = boundaries.next().value ?? Infinity;
      return boundary === clock ? 0 : HEAP.split;
    };
    this.#boundaries.delete(client);
    for (let ranges = this.#count(2); ranges > 0; ranges--) {
      const from = this.#number();
      const to = from + this.#number();
      this.#onRange?.("deleted", client, from, to, []);
      const end = ends.get(client) ?? 0;
      if (from < end) this.#repeated();
      ends.set(client, Math.max(end, to));
      this.#cost.heapBytes += HEAP.deletedRange + splitBytes(from) + splitBytes(to);
    }
    this.#need(client, ends.get(client) ?? 0);
  }

  /** Returns how many clocks the struct takes. */
  #struct(info: number): number {
    const kind = info & 31;
    const isPlaceholder = kind === GC || kind === SKIP;
    this.#cost.heapBytes += isPlaceholder ? HEAP.placeholder : HEAP.item;
    if (kind === SKIP) this.#cost.heapBytes += HEAP.hole;
    if (!isPlaceholder) this.#position(info);
    this.#offsets?.push(this.#at);
    if (isPlaceholder) return this.#number();
    if (kind === DELETED) return this.#number();
    if (kind === STRING) return this.#text();
    if (kind === JSONS || kind === VALUES) {
      const length = this.#count(1 / 16);
      this.#cost.heapBytes += HEAP.list;
      for (let left = length; left > 0; left--) {
        this.#offsets?.push(this.#at);
        kind === JSONS ? this.#json() : this.#value();
      }
      return length;
    }
    if (kind === BINARY) this.#buffer();
    if (kind === FORMAT || kind === SUBDOCUMENT) this.#text();
    if (kind === EMBED || kind === FORMAT) this.#json();
    if (kind === SUBDOCUMENT) {
      this.#value();
      this.#charge(10, HEAP.subdocument);
    }
    if (kind === TYPE) {
      if (NAMED_TYPES.includes(this.#number())) this.#text();
      this.#charge(1, HEAP.type);
    }
    return 1;
  }

  /** Yjs compares an insertion with each earlier one at its position. */
  #position(info: number): void {
    this.#hash = info & (HAS_ORIGIN | HAS_RIGHT);
    if (info & HAS_ORIGIN) this.#id();
    if (info & HAS_RIGHT) this.#id();
    if (!(info & (HAS_ORIGIN | HAS_RIGHT))) {
      if (this.#number() === 1) this.#root();
      else this.#id();
      if (info & HAS_KEY) this.#name();
    }
    const rivals = this.#rivals.get(this.#hash >> 2) ?? 0;
    this.#rivals.set(this.#hash >> 2, rivals + 1);
    this.#steps += rivals / RIVALS_PER_STEP;
  }

  #id(): void {
    const client = this.#number();
    this.#cost.heapBytes += idBytes(client);
    this.#need(client, this.#number() + 1);
  }

  #root(): void {
    this.#name();
    if (!this.#roots.has(this.#hash)) this.#charge(1, HEAP.root);
    this.#roots.add(this.#hash);
  }

  #name(): void {
    const name = this.#string();
    for (const byte of name) this.#mix(byte);
    this.#cost.heapBytes += HEAP.string + name.length;
  }

  /** Reads a value with its members. It keeps a stack of its own, because the value may be too deep for recursion. */
  #value(): void {
    const open = [{ left: 1, hasKeys: false, bytesEach: HEAP.element }];
    for (let parent = open.at(-1); parent; parent = open.at(-1)) {
      if (parent.left-- === 0) {
        open.pop();
        continue;
      }
      this.#checkDepth(open.length - 1);
      this.#cost.heapBytes += parent.bytesEach;
      if (parent.hasKeys) this.#string();
      const tag = this.#byte();
      if (tag === ARRAY) {
        const left = this.#count(1 / 16);
        this.#charge(1 / 4, left > 0 ? HEAP.list : HEAP.emptyList);
        open.push({ left, hasKeys: false, bytesEach: left > LIST_ROOM ? HEAP.element : 0 });
      } else if (tag === OBJECT) {
        const left = this.#count(1 / 4);
        this.#charge(1 / 4, HEAP.object);
        open.push({ left, hasKeys: true, bytesEach: left > FAST_PROPERTIES ? HEAP.hashedProperty : HEAP.property });
      } else this.#scalar(tag);
    }
  }

  #scalar(tag: number): void {
    if (tag === INTEGER) this.#number();
    else if (tag === TEXT) this.#text();
    else if (tag === BYTES) {
      this.#buffer();
      this.#charge(3 / 4);
    } else if (tag === FLOAT32 || tag === FLOAT64 || tag === BIGINT) {
      this.#at += tag === FLOAT32 ? 4 : 8;
      this.#cost.heapBytes += HEAP.number;
    }
  }

  #json(): void {
    const text = this.#string();
    this.#cost.heapBytes += HEAP.element + text.length;
    for (let at = 0, depth = 0, isQuoted = false; at < text.length; at++) {
      const character = String.fromCharCode(text[at] as number);
      if (character === "\\") at++;
      if (character === '"') isQuoted = !isQuoted;
      if (isQuoted) continue;
      if (character === ",") this.#charge(1 / 4, HEAP.property);
      if ("]}".includes(character)) depth--;
      if (!"[{".includes(character)) continue;
      this.#charge(1 / 4, HEAP.object);
      this.#checkDepth(++depth);
    }
  }

  #checkDepth(depth: number): void {
    if (depth <= MAX_DEPTH) return;
    this.#cost.isTooDeep = true;
    if (depth > IMPOSSIBLE_DEPTH) this.#refuse("malformed");
    this.#cost.verdict = "excessive";
  }

  #need(client: number, clock: number): void {
    if (!this.#needed.has(client)) this.#charge(1);
    this.#needed.set(client, Math.max(clock, this.#needed.get(client) ?? 0));
  }

  #repeated(): void {
    if (++this.#repetitions > MAX_REPETITIONS) this.#refuse("malformed");
  }

  /** Reads the length of a list, and charges for its elements before any is read. */
  #count(objectsEach: number): number {
    const count = this.#number();
    this.#objects += count * objectsEach;
    const isCutShort = count > this.#bytes.length - this.#at;
    if (this.#hasTooManyObjects) this.#refuse(isCutShort ? "malformed" : "excessive");
    // Yjs makes room for the announced structs.
    if (isCutShort) this.#cost.heapBytes += count * objectsEach * HEAP.element;
    return count;
  }

  #charge(objects: number, heapBytes = 0): void {
    this.#objects += objects;
    this.#cost.heapBytes += heapBytes;
    if (this.#hasTooManyObjects) this.#refuse("excessive");
    this.#stopIfFull();
  }

  /** Counting takes memory too, so it stops once this process could not decode a large update. */
  #stopIfFull(): void {
    if (this.#objects > BASE_OBJECTS && !this.#fitsHeap) throw new RangeError();
  }

  #refuse(verdict: "excessive" | "malformed"): never {
    this.#cost.verdict = verdict;
    throw new RangeError();
  }

  /** Returns the length of a string in UTF-16. V8 shares the strings of one character. */
  #text(): number {
    const utf8 = this.#string();
    const length = utf16Length(utf8);
    if (utf8.length > 1) this.#cost.heapBytes += HEAP.string + (length === utf8.length ? length : 2 * length);
    return length;
  }

  /** The bytes of a buffer lie outside the heap. */
  #buffer(): void {
    this.#string();
    this.#cost.heapBytes += HEAP.buffer;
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
    return Number.isFinite(number) ? number : this.#refuse("malformed");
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

function idBytes(client: number): number {
  return client < 2 ** 31 ? HEAP.id : HEAP.id + HEAP.number;
}

function utf16Length(utf8: Uint8Array): number {
  let length = 0;
  for (const byte of utf8) length += byte >= 0xf0 ? 2 : byte >> 6 === 2 ? 0 : 1;
  return length;
}
