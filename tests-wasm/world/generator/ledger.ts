/**
 * The honest provider's log, read without the package. A record is an append that has reached the provider's disk.
 * Its place comes from the provider's own answer, before any lie.
 */
import { hkdfSync } from "node:crypto";
import sodium from "libsodium-wrappers";
import { integer } from "../lies/layout.js";
import type { Link, Network } from "../support/network.js";
import type { Provider } from "../support/provider.js";
import { type Item, type Model, TEXTS } from "./model.js";
import { completedBy, type Part, partIn } from "./parts.js";

await sodium.ready;

/** Offsets in a client's frame, by `crate/wire/src/request.rs`. */
export const REQUEST = { id: 2, method: 213 };
const APPEND = { stream: 215, messageId: 279, generation: 335, nonce: 343, payload: 371 };
const [REQUEST_TAG, RESPONSE_TAG, APPEND_METHOD, STANDARD_ID] = [3, 3, 1, 1];

export interface LogRecord {
  provider: Provider;
  stream: string;
  /** The name of the machine that sent it. */
  from: string;
  nonce: Buffer;
  /** As the provider stores it. */
  payload: Buffer;
  /** Bytes by which it can be found on the disk. */
  mark: Buffer;
  items: Item[];
  part?: Part;
  receivedAtMs: number;
  /** When it reached the disk, and the provider's date then. */
  atMs?: number;
  dateMs?: number;
  /** Its epoch and sequence, as a string that sorts. It is unknown if the client hung up before the answer. */
  place?: string;
  /** The provider was restored from a backup that lacks it. */
  isLost?: boolean;
}

export const isRequest = (frame: Buffer): boolean => frame[1] === REQUEST_TAG && frame.length >= APPEND.stream;

/** The frames in the body of a long-poll request. A batch starts with its count, and a single frame with its version. */
export function framesOf(body: Buffer): Buffer[] {
  if (body[0] !== 0) return [body];
  const frames: Buffer[] = [];
  for (let start = 8; start < body.length; start += frames.at(-1).length + 4)
    frames.push(body.subarray(start, start + body.readUInt32BE(start - 4)));
  return frames;
}

/** Encrypting a ciphertext under its nonce gives the plaintext, without the tag's check. */
const decrypt = (key: Uint8Array, { payload, nonce }: LogRecord): Buffer =>
  Buffer.from(sodium.crypto_aead_xchacha20poly1305_ietf_encrypt(payload, null, null, nonce, key));

const textsIn = (plaintext: Buffer): string[] => plaintext.toString("latin1").match(TEXTS) ?? [];

/** The texts that a key shows in a record. */
export const textsUnder = (key: Uint8Array, record: LogRecord): string[] => textsIn(decrypt(key, record));

/** Whether a stream's log has `first` before `second`. It looks at the first copy of each. */
export function logsBefore(first: Item, second: Item): boolean {
  const start = ({ records }: Item, stream: string): string | undefined =>
    records.find((it) => it.stream === stream && !it.isLost)?.place;
  return first.records.some(({ stream }) => start(first, stream) < start(second, stream));
}

export class Ledger {
  /** The records that have an item or a part of an update, in the order of their writing. */
  readonly records: LogRecord[] = [];
  /** The accepted snapshots. */
  readonly snapshots: { from: string; atMs: number }[] = [];
  /** The owner's root, if the streams are encrypted. */
  root: Uint8Array | undefined;
  /** Each callback runs once, when the provider receives its item. */
  readonly onArrival = new Map<Item, () => unknown>();
  onRecord: (record: LogRecord) => void = () => {};
  /** The appends that a running provider has got and has not written. */
  readonly #unwritten = new Set<LogRecord>();
  /** By the id of their request. */
  readonly #unanswered = new Map<string, LogRecord>();

  constructor(private readonly model: Model) {}

  /** Call it before any other proxy is put in front of the provider. */
  watch(network: Network, provider: Provider): void {
    provider.onStart = () => {
      for (const record of this.#unwritten) if (record.provider === provider) this.#unwritten.delete(record);
      provider.folder.onWrite = (bytes) => this.#write(provider, bytes);
    };
    provider.onStart();
    network.wrap(provider.url, (server) => ({
      fetch: async (request, from) => {
        const { pathname } = new URL(request.url);
        const isSession = pathname.endsWith("/cbqs");
        const frames = isSession ? framesOf(Buffer.from(await request.clone().arrayBuffer())) : [];
        for (const frame of frames) this.#request(provider, frame, from);
        const response = await server.fetch(request, from);
        if (isSession) this.#answer(Buffer.from(await response.clone().arrayBuffer()));
        if (/[\da-f]\/put$/.test(pathname) && !pathname.includes("/files/") && response.ok)
          this.snapshots.push({ from: from.name, atMs: provider.clock.now });
        return response;
      },
      socket: (request, client, from) => {
        const send = (frame: Uint8Array): void => {
          this.#answer(Buffer.from(frame));
          client.send(frame);
        };
        const peer = server.socket(request, { ...client, send }, from);
        const receive = (frame: Uint8Array): void => {
          this.#request(provider, Buffer.from(frame), from);
          peer.send(frame);
        };
        return peer && { ...peer, send: receive };
      },
    }));
  }

  /** The provider has gone back to a backup that has the first `count` records. */
  rollBack(provider: Provider, count: number): void {
    for (const [at, record] of this.records.entries()) if (record.provider === provider) record.isLost ||= at >= count;
  }

  #request(provider: Provider, frame: Buffer, from: Link): void {
    if (!isRequest(frame) || frame.readUInt16BE(REQUEST.method) !== APPEND_METHOD) return;
    const field = (start: number, length: number): Buffer => frame.subarray(start, start + length);
    const [stream, payload] = [field(APPEND.stream, 32), frame.subarray(APPEND.payload)];
    const record: LogRecord = {
      ...{ provider, stream: stream.toString("hex"), from: from.name, nonce: field(APPEND.nonce, 24), payload },
      ...{ mark: this.root ? payload.subarray(-16) : field(APPEND.messageId, 32), items: [] },
      receivedAtMs: provider.clock.now,
    };
    const key = this.root && this.#dataKey(stream, frame.readBigUInt64BE(APPEND.generation));
    const plaintext = key ? decrypt(key, record) : payload;
    record.items = [...new Set(textsIn(plaintext))].flatMap((text) => this.model.items.get(text) ?? []);
    record.part = partIn(plaintext);
    if (record.items.length === 0 && !record.part) return;
    this.#unwritten.add(record);
    this.#unanswered.set(field(REQUEST.id, 32).toString("hex"), record);
    for (const item of record.items) {
      this.onArrival.get(item)?.();
      this.onArrival.delete(item);
    }
  }

  /** `bytes` is one frame, or the frames of a long poll. */
  #answer(bytes: Buffer): void {
    for (const [id, record] of this.#unanswered) {
      const at = bytes.indexOf(id, 0, "hex");
      if (at < 0) continue;
      this.#unanswered.delete(id);
      const start = at + 32 + 2;
      const isAccepted = bytes[at - 1] === RESPONSE_TAG;
      const place = isAccepted && bytes.toString("hex", start + 1, start + (bytes[start] === STANDARD_ID ? 17 : 25));
      // The provider answers a repeated request with the place of the first.
      const isKnown = (it: LogRecord): boolean => it.stream === record.stream && it.place === place && !it.isLost;
      if (!place || [...this.records, ...this.#unwritten].some(isKnown)) this.#unwritten.delete(record);
      else record.place = place;
    }
  }

  #write(provider: Provider, bytes: Buffer): void {
    for (const record of this.#unwritten) {
      if (record.provider !== provider || !bytes.includes(record.mark)) continue;
      this.#unwritten.delete(record);
      Object.assign(record, { atMs: provider.clock.now, dateMs: provider.clock.now + provider.skewMs });
      this.records.push(record);
      for (const item of record.items) item.records.push(record);
      for (const item of completedBy(record, this.records)) {
        // Readers may skip this record. The writer then sends the edit again, under a new id (`spec/AUTHORS.md`).
        if (this.model.hasTakenIds(item) && !item.isConfirmed) continue;
        item.durableAtMs ??= record.atMs;
        if (item.loss === "lost-in-restore") item.loss = undefined;
      }
      this.onRecord(record);
    }
  }

  /** CIP-39 §9.2. */
  #dataKey(stream: Buffer, generation: bigint): Uint8Array {
    const info = Buffer.concat([Buffer.from("cbqs/data-key/v1"), stream, integer(generation, 8)]);
    return new Uint8Array(hkdfSync("sha256", this.root, "", info, 32));
  }
}
