/** A fast stream and its snapshot store behind a fake client. The test decides what is answered, and when. */
import { vi } from "vitest";
import type { Batch, Checkpoint, FollowSpec, OpenedSnapshot } from "../src/cbqs/store/types.js";
import { placeKey } from "../src/common/place.js";
import { type FakeClient, LANE, record, status } from "./fakes.js";

export const AWARENESS = "aa".repeat(32);

export class ScriptedStream {
  epoch = 0n;
  generation = 0n;
  batches: Batch[] = [];
  expired = "";
  snapshot: OpenedSnapshot | null = null;
  isStoreDown = false;
  /** The appends to the document's lane. Each waits for `accept` or `refuse`. */
  readonly appends: { payload: Uint8Array; accept(): void; refuse(code: string): void }[] = [];
  readonly presence: Uint8Array[] = [];
  #client!: FakeClient;
  #follow: FollowSpec | null = null;
  #head: Checkpoint | null = null;

  /** Opens the client's connection to this stream. */
  connect(client: FakeClient): void {
    this.#client = client;
    vi.stubGlobal("fetch", async (url: string) => this.#answer(url));
    Object.assign(client, {
      permissions: async () => ({
        grant: new Uint8Array(1),
        canAppend: true,
        lanes: null,
        generation: this.generation,
      }),
      readChain: () => undefined,
      verifyCheckpoint: async () => this.#head,
      verifyTransition: async () => ({ kind: "transition", transition: "void", toEpoch: this.epoch }),
      verifyHistory: async () => ({ expired: this.expired, batches: this.batches }),
      openSnapshot: async () => this.snapshot,
      sealSnapshot: async (_lane: string, _receipt: Uint8Array, content: Uint8Array) => {
        this.snapshot = { end: this.#head as Checkpoint, generation: this.generation, content };
        return { file: new Uint8Array(64), digest: new Uint8Array(32) };
      },
      follow: (spec: FollowSpec) => {
        this.#follow = spec;
        client.emit({ type: "status", status: status({ subscriptions: [{ key: spec.id, state: "live" } as never] }) });
      },
      send: ({ lane, payload }: { lane: string; payload: Uint8Array }) =>
        new Promise((resolve, reject) => {
          const accept = (): void => resolve({ brokerEpoch: this.epoch, sequence: 1_000n });
          if (lane === LANE) return void this.appends.push({ payload, accept, refuse: (code) => reject({ code }) });
          this.presence.push(payload);
          accept();
        }),
    });
    client.emit({ type: "status", status: status() });
  }

  /** Commits a batch of one sequence. Null stands for a record without its key. */
  commit(payloads: (Uint8Array | null)[], isDelivered = true): void {
    const [brokerEpoch, after] = [this.epoch, this.#head?.place ?? null];
    const previous = this.#head?.checkpoint ?? "";
    const sequence = this.#head?.brokerEpoch === brokerEpoch ? this.#head.sequence + 1n : 0n;
    const place = placeKey(brokerEpoch, sequence);
    this.#head = { place, brokerEpoch, sequence, checkpoint: place, receipt: new Uint8Array() };
    const batch: Batch = {
      end: this.#head,
      previous,
      firstSequence: sequence,
      committedAtMs: 1n,
      records: payloads.map((payload) => ({
        lane: LANE,
        payload,
        sealed: payload ? null : "encryption/no-key",
        generation: 0n,
      })),
    };
    this.batches.push(batch);
    if (this.#follow && isDelivered) this.#client.emit({ ...batch, type: "followed", key: this.#follow.id, after });
  }

  paint(sequence: bigint, payload: Uint8Array, lane = LANE): void {
    const painted = { ...record(1n), kind: "painted-record", lane, sequence, payload };
    this.#client.emit({ type: "painted", key: `none:${LANE},${AWARENESS}`, record: painted as never });
  }

  expire(): void {
    this.expired = this.#head?.place ?? "";
    this.batches = [];
  }

  /** Restarts from a backup that has the first `count` batches and no snapshot. */
  restore(count: number): void {
    this.batches.length = count;
    this.#head = this.batches.at(-1)?.end ?? null;
    this.snapshot = null;
    this.crash();
  }

  crash(): void {
    this.epoch += 1n;
    for (const connection of ["waiting", "open"] as const)
      this.#client.emit({ type: "status", status: status({ connection }) });
  }

  #answer(url: string): Response {
    if (this.isStoreDown) return new Response("down", { status: 503 });
    if (!url.endsWith("/heads")) return new Response("bytes");
    const [last, snapshot] = [this.#head?.place ?? "", this.snapshot?.end.place ?? ""];
    return Response.json({
      ...{
        epoch: Number(this.epoch),
        generation: Number(this.generation),
        checkpoint: this.#head && "00",
        replayFrom: "~",
      },
      transitions: this.epoch > 0n ? ["00"] : [],
      lanes: [{ lane: LANE, last, expired: this.expired, snapshot, generation: 0 }],
    });
  }
}
