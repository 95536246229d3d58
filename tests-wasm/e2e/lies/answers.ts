/** The fields of a provider's answers, and the false values that each can take. */
import { type Field, fieldsOf, integer } from "./layout.js";

export type Kind = "older" | "newer" | "empty" | "other";

/** The routes whose answers are binary. The others answer in JSON, or with nothing. */
export const TYPES = {
  "broker-state": "BrokerState",
  range: "RangePage",
  history: "HistoryPage",
  get: "SnapshotFile",
  frame: "ServerMessage",
};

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

/** One place in an answer. */
export interface Slot {
  path: string;
  shape: string;
  value: Buffer | string | number | boolean | unknown[];
  /** `known` has the other values that this field had, oldest first. */
  falsify(kind: Kind, known): void;
}

/** Takes an answer apart. `encode` returns it with the changes that were made through its slots. */
export function open(route: string, body: Buffer): { slots: Slot[]; encode(): Buffer } {
  if (route in TYPES && body.length > 0) return openBinary(TYPES[route], body, route === "frame" ? 1 : 0);
  const root = { value: /^[[{]/.test(body.toString("latin1", 0, 1)) ? JSON.parse(String(body)) : null };
  const encode = () => (root.value === null ? body : Buffer.from(JSON.stringify(root.value)));
  return { slots: jsonSlots(root, "value", route), encode };
}

function openBinary(type: string, body: Buffer, versionBytes: number) {
  const bytes = body.subarray(versionBytes);
  const changes: [Field, Buffer][] = [];
  const slots = fieldsOf(type, bytes).map((field): Slot => {
    const value = bytes.subarray(field.start, field.end);
    return { ...field, value, falsify: (kind, known) => changes.push([field, falseBytes(field, bytes, kind, known)]) };
  });
  const encode = () => {
    const splice = (all: Buffer, [{ start, end }, value]) =>
      Buffer.concat([all.subarray(0, start), value, all.subarray(end)]);
    return Buffer.concat([body.subarray(0, versionBytes), changes.reduceRight(splice, bytes)]);
  };
  return { slots, encode };
}

function falseBytes({ shape, start, end, elements, plain }: Field, bytes: Buffer, kind: Kind, known: Buffer[]) {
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
    case "list": {
      const all = elements.map((from, index) => bytes.subarray(from, elements[index + 1] ?? end));
      const kept = shortened(all, kind);
      return Buffer.concat([integer(kept.length, 4), ...kept]);
    }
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
      slot("list", (kind) => shortened(value, kind)),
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
