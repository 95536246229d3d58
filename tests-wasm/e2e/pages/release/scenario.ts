/** A small application whose stored data must survive upgrades. */
export interface Scenario {
  /** Stores data. Runs once, with the released code. */
  write(): Promise<void>;
  /** Reads everything that is stored, without a provider. */
  read(): Promise<object>;
  /** Connects to the provider and continues from the stored data. */
  resume(): Promise<unknown>;
}

export type Network = "online" | "offline";

export const ALL_BYTES = 1 << 24;
export const utf8 = (text: string) => new TextEncoder().encode(text);
export const text = (bytes: Uint8Array | null) => (bytes ? new TextDecoder().decode(bytes) : null);
export const hex = (bytes: Uint8Array) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
export const unhex = (digits: string) =>
  Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));

function toJson(_: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return hex(value);
  return typeof value === "bigint" ? String(value) : value;
}

/** The value as a manifest stores it: bytes are hexadecimal, and a `bigint` is decimal text. */
export const plain = (value: unknown) => JSON.parse(JSON.stringify(value, toJson));

/** Browsers refuse port 1 without opening a connection. */
export const originOf = (network: Network) => (network === "online" ? location.origin : "http://127.0.0.1:1");

export async function json<T>(path: string, body?: object): Promise<T> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(path, body && { method: "POST", headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`${path}: HTTP ${response.status}`);
  return response.json();
}

/** Waits for a condition. The test's timeout ends the wait. */
export async function until(holds: () => unknown): Promise<void> {
  while (!(await holds())) await new Promise((resolve) => setTimeout(resolve, 20));
}

export async function take<T>(items: AsyncIterable<T>, count = Number.POSITIVE_INFINITY): Promise<T[]> {
  const taken: T[] = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}

/** A scenario goes offline by naming another address, so its topics and feeds must move with it. */
export function backendOf(network: Network): { endpoint: string; movedFrom: string } {
  return { endpoint: originOf(network), movedFrom: originOf(network === "online" ? "offline" : "online") };
}
