/** Signed requests to the provider's snapshot store. `spec/SNAPSHOTS.md` of the repository has the format. */
import { concatenate } from "../../common/concatenate.js";
import { readBounded } from "../../common/http.js";
import { WorkerError } from "../../common/worker-error.js";

export const MAX_SNAPSHOT_BYTES = 64 << 20;
const MAX_RESPONSE_BYTES = 320 << 20;
/** A request fails after this long without progress. */
const SILENCE_MS = 20_000;
/** An upload reports no progress, so it gets the time that this rate needs. */
const SLOWEST_BYTES_PER_MS = 20;

export interface StoreAccess {
  nodes: string[];
  streamId: string;
  /** Throws `client/no-session` while the grant has run out. */
  grant(): Promise<Uint8Array>;
  sign(digest: Uint8Array): Promise<Uint8Array>;
  /** The provider's time. */
  nowMs(): number;
  /** Learns the provider's time again, for the next request. */
  relearnClock(): void;
}

/** Tries each node until one has a store. Throws `client/snapshot-store` or `client/snapshot-refused`. */
export async function request(access: StoreAccess, route: string, body: Uint8Array | string): Promise<Uint8Array> {
  const path = `/snapshots/${access.streamId}/${route}`;
  const signed = await withProof(access, path, typeof body === "string" ? new TextEncoder().encode(body) : body);
  let cause = "";
  for (const node of access.nodes) {
    const response = await post(node.replace(/\/+$/, "") + path, signed).catch((thrown: unknown) => {
      cause = `${node}: ${thrown}`;
    });
    if (!response) continue;
    if (response.status === 200) return response.bytes;
    cause = `${node}: HTTP ${response.status}, ${new TextDecoder().decode(response.bytes.subarray(0, 200))}`;
    if (response.status === 401 || response.status === 403) access.relearnClock();
    if ([400, 403, 413, 507].includes(response.status)) throw WorkerError.client("client/snapshot-refused", cause);
  }
  throw WorkerError.client("client/snapshot-store", cause);
}

export async function withProof(
  access: Pick<StoreAccess, "grant" | "sign" | "nowMs">,
  path: string,
  body: Uint8Array,
): Promise<Uint8Array<ArrayBuffer>> {
  const [grant, hash] = await Promise.all([access.grant(), sha256(body)]);
  const time = u64(access.nowMs());
  const digest = await sha256(new TextEncoder().encode(`remuda/snapshots/v1\nPOST ${path}\n`), time, hash);
  return concatenate([u64(grant.length).subarray(4), grant, time, hash, await access.sign(digest), body]);
}

async function post(url: string, body: Uint8Array<ArrayBuffer>): Promise<{ status: number; bytes: Uint8Array }> {
  const end = new AbortController();
  const expire = (): void => end.abort(new Error("no answer in time"));
  let timer = setTimeout(expire, SILENCE_MS + body.length / SLOWEST_BYTES_PER_MS);
  try {
    const response = await fetch(url, {
      method: "POST",
      body,
      signal: end.signal,
      credentials: "omit",
      redirect: "manual",
    });
    const bytes = await readBounded(response, MAX_RESPONSE_BYTES, () => {
      clearTimeout(timer);
      timer = setTimeout(expire, SILENCE_MS);
    });
    if (bytes) return { status: response.status, bytes };
    throw new Error(`the answer exceeds ${MAX_RESPONSE_BYTES} bytes`);
  } finally {
    clearTimeout(timer);
  }
}

async function sha256(...parts: Uint8Array[]): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", concatenate(parts)));
}

function u64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(value));
  return bytes;
}
