/** The fields of a provider's answers, and the false values that each can take. */
import { gunzipSync } from "node:zlib";
import { ed25519 } from "@noble/curves/ed25519.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { type Field, fieldsOf, integer } from "./layout.js";

export type Kind = "older" | "newer" | "empty" | "other";

/** The routes whose answers are binary. The others answer in JSON, or with nothing. */
export const TYPES = {
  "broker-state": "BrokerState",
  range: "RangePage",
  history: "HistoryPage",
  outline: "OutlinePage",
  summary: "Option<SummaryProof>",
  "summary/next": "SummaryWork",
  get: "SnapshotFile",
  frame: "ServerMessage",
  claim: "HeadClaim",
};

/** A request whose range page will not be packed, so that a lie can change its fields. */
export function askingPlainly(request: Request): Request {
  request.headers.delete("accept");
  return request;
}

/** The routes whose answers have no fields, because they are hashes or one hash covers them. */
const OPAQUE_ROUTES = ["files/deleted", "files/get", "files/get/chunk"];

/** The lies that apply to each shape. `other` is a value from another answer, usually of another stream. */
export const KINDS: Record<string, Kind[]> = {
  integer: ["older", "newer", "empty"],
  boolean: ["other"],
  opaque: ["empty", "other"],
  sized: ["empty", "other"],
  text: ["older", "newer", "empty", "other"],
  option: ["empty"],
  list: ["older", "newer", "empty"],
  union: ["older", "newer"],
  signed: ["older", "other"],
};

/** The name of a request's route. `session` is the WebSocket or long-poll. */
export function routeOf(url: string): string {
  const named = new URL(url).pathname.replace(/\/[\da-f]{24,}/g, "").replace(/\/\d+$/, "/chunk");
  const [route] = /(files|groups|summary)\/.*|[^/]*$/.exec(named);
  return route === "cbqs" ? "session" : route;
}

/** One place in an answer. */
export interface Slot {
  path: string;
  shape: string;
  value: Buffer | string | number | boolean | unknown[];
  /** `known` has the other values that this field had, oldest first. */
  falsify(kind: Kind, known): void;
  /** Of a list: its number of entries. */
  length?: number;
  /** Of a list: keeps the entries with these indexes, in this order. */
  rearrange?(order: number[]): void;
  /** Of an object that the provider signs: its signing domain. */
  domain?: string;
}

/** Takes an answer apart. `encode` returns it with the changes that were made through its slots, signed with the provider's key. */
export function open(route: string, body: Buffer): { slots: Slot[]; encode(key: Uint8Array): Buffer } {
  // A reader accepts a compressed answer without its compression.
  if (body.length > 8 && body.readUInt32BE() === 0xffff_ffff) return open(route, gunzipSync(body.subarray(8)));
  if (OPAQUE_ROUTES.includes(route))
    return openFields([{ path: `${route}.body`, shape: "opaque", start: 0, end: body.length }], body, 0);
  if (route === "open") return openBundle(body);
  if (route in TYPES && body.length > 0) return openBinary(route, body);
  const root = { value: /^[[{]/.test(body.toString("latin1", 0, 1)) ? JSON.parse(String(body)) : null };
  // A poll has the same answer over HTTP as on the connection.
  const path = route === "presence-poll" ? "presence.body" : Array.isArray(root.value) ? `${route}.all` : route;
  const text = root.value?.claim;
  // The claim of a compact answer is not hexadecimal.
  const claim = text && !text.includes("#") && openBinary("claim", Buffer.from(text, "hex"));
  const encode = (key: Uint8Array) => {
    if (claim && root.value.claim === text) root.value.claim = claim.encode(key).toString("hex");
    return root.value === null ? body : Buffer.from(JSON.stringify(root.value));
  };
  return {
    slots: [...jsonSlots(root, "value", path), ...(claim ? claim.slots : [])],
    encode,
  };
}

/** A bundle has the answers of other routes, each after its length. Their lies apply, and so does leaving one out. */
function openBundle(body: Buffer) {
  const [parts, slots] = [[], []];
  for (let start = 4; start <= body.length; ) {
    const value = body.subarray(start, start + body.readUInt32BE(start - 4));
    const route = parts.length === 0 ? "heads" : parts.length % 2 ? "get" : "history";
    const part = open(route, value);
    const falsify = (kind: Kind, known: Buffer[]) => {
      part.encode = () => (kind === "other" && known.findLast(({ length }) => length)) || Buffer.alloc(0);
    };
    slots.push({ path: `open.${route}`, shape: "sized", value, falsify }, ...part.slots);
    parts.push(part);
    start += value.length + 4;
  }
  const encode = (key: Uint8Array) =>
    Buffer.concat(parts.map((part) => part.encode(key)).flatMap((bytes) => [integer(bytes.length, 4), bytes]));
  return { slots, encode };
}

function openBinary(route: string, body: Buffer) {
  const versionBytes = route === "frame" ? 1 : 0;
  return openFields(fieldsOf(TYPES[route], body.subarray(versionBytes)), body, versionBytes);
}

function openFields(fields: Field[], body: Buffer, versionBytes: number) {
  const bytes = body.subarray(versionBytes);
  const changes: [Field, Buffer][] = [];
  const slots = fields
    .filter(({ path }) => path)
    .map((field): Slot => {
      const value = bytes.subarray(field.start, field.end);
      return {
        ...field,
        value,
        falsify: (kind, known) => changes.push([field, falseBytes(field, bytes, kind, known)]),
        length: field.elements?.length,
        rearrange(order) {
          const entries = entriesOf(field, bytes);
          changes.push([field, listOf(order.map((index) => entries[index]))]);
        },
      };
    });
  const encode = (key: Uint8Array) => {
    const splice = (all: Buffer, [{ start, end, signed }, value]: [Field, Buffer]) => {
      const changed = Buffer.concat([all.subarray(0, start), value, all.subarray(end)]);
      if (!signed) return changed;
      // Only a change inside this object moves its signature.
      const inside = changes.filter(([field]) => field.signed?.start === signed.start && field.start >= start);
      const at = inside.reduce((sum, [field, made]) => sum + made.length - (field.end - field.start), signed.end - 64);
      const digest = keccak_256(Buffer.concat([Buffer.from(signed.domain), changed.subarray(signed.start, at)]));
      changed.set(ed25519.sign(digest, key), at);
      return changed;
    };
    return Buffer.concat([body.subarray(0, versionBytes), changes.reduceRight(splice, bytes)]);
  };
  return { slots, encode };
}

const entriesOf = ({ elements, end }: Field, bytes: Buffer) =>
  elements.map((from, index) => bytes.subarray(from, elements[index + 1] ?? end));
const listOf = (entries: Buffer[]) => Buffer.concat([integer(entries.length, 4), ...entries]);

function falseBytes(field: Field, bytes: Buffer, kind: Kind, known: Buffer[]) {
  const { shape, start, end, plain } = field;
  const value = bytes.subarray(start, end);
  switch (shape) {
    case "integer": {
      const number = BigInt(`0x${value.toString("hex")}`);
      return integer({ older: number && number - 1n, newer: 2n * number + 1n, empty: 0n }[kind], value.length);
    }
    case "boolean":
      return Buffer.of(1 - value[0]);
    case "option":
      return Buffer.of(0);
    case "union":
      return plain.at(kind === "older" ? 0 : -1);
    case "list":
      return listOf(shortened(entriesOf(field, bytes), kind));
  }
  // A key keeps its leading tag.
  if (kind === "empty")
    return shape === "sized" ? integer(0, 4) : Buffer.from(value).fill(0, value.length === 33 ? 1 : 0);
  return known.at(kind === "older" ? 0 : -1) ?? Buffer.concat([value.subarray(0, -1), Buffer.of(value.at(-1) ^ 1)]);
}

const shortened = (list, kind: Kind) => ({ older: list.slice(0, -1), newer: list.slice(1), empty: [] })[kind];

function jsonSlots(parent, key: string | number, path: string): Slot[] {
  const value = parent[key];
  const slot = (shape: string, make): Slot => ({
    ...{ path, shape, value },
    falsify: (kind, known) => Object.assign(parent, { [key]: make(kind, known) }),
  });
  if (Array.isArray(value))
    return [
      {
        ...slot("list", (kind) => shortened(value, kind)),
        length: value.length,
        rearrange: (order) => Object.assign(parent, { [key]: order.map((index) => value[index]) }),
      },
      ...value.flatMap((_, index) => jsonSlots(value, index, `${path}[]`)),
    ];
  switch (typeof value) {
    case "object":
      return Object.keys(value ?? {}).flatMap((name) => jsonSlots(value, name, `${path}.${name}`));
    case "boolean":
      return [slot("boolean", () => !value)];
    case "number":
      return [slot("integer", (kind) => ({ older: Math.max(value - 1, 0), newer: 2 * value + 1, empty: 0 })[kind])];
    default:
      return [slot("text", (kind, known) => falseText(value, kind, known))];
  }
}

/** Places and ids are hexadecimal, so the last digit moves. */
function falseText(value: string, kind: Kind, known: string[]) {
  const moved = (digit: string) => value.slice(0, -1) + digit;
  return { older: known[0] ?? moved("0"), newer: moved("f"), empty: null, other: known.at(-1) ?? moved("1") }[kind];
}
