import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { type StoreClient, storeClient } from "../cbqs/page/store/client.js";
import type { Place } from "../cbqs/snapshots.js";
import type { Permissions } from "../cbqs/store/types.js";
import type { AppendRecord } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { limited } from "../common/scheduling.js";
import { Diagnosis } from "./diagnosis.js";

/** A client's stream, as the parts of its documents use it. */
export class Stream {
  readonly archive: StoreClient;
  /** Many documents take turns, because the client's queue of requests is bounded. No kind delays another. */
  readonly turns = { edit: limited(32), presence: limited(8), snapshot: limited(4), lane: limited(16) };
  /** Undefined until a follower has read them. */
  permissions: Permissions | undefined;
  /** The newest encryption generation that was seen in use. */
  generation = 0;
  /** Long-poll sends one request at a time, so an edit would wait for all the presence before it. */
  readonly #polledPresence = limited(1);
  readonly #creating = new Set<string | undefined>();

  constructor(readonly remuda: Remuda) {
    this.archive = storeClient(remuda);
  }

  get isOpen(): boolean {
    return this.remuda.status.connection === "open";
  }

  get isOffline(): boolean {
    return ["waiting", "closed"].includes(this.remuda.status.connection);
  }

  get canAppend(): boolean {
    return this.permissions?.canAppend ?? false;
  }

  /** Returns the granted lanes, or null for all. */
  async readPermissions(signal: AbortSignal): Promise<Set<string> | null> {
    this.permissions = await this.archive.permissions(signal);
    return this.permissions.lanes && new Set(this.permissions.lanes);
  }

  noteGeneration(generation: number, known = this.generation): void {
    this.generation = Math.max(known, generation);
  }

  /** Sends a record once. A missing lane is created first, if its nonce is given. */
  async send(kind: "edit" | "presence", record: AppendRecord, laneNonce?: string): Promise<Place> {
    const { remuda, turns } = this;
    const isPolled = kind === "presence" && remuda.status.transport === "long-poll";
    try {
      return await (isPolled ? this.#polledPresence : turns[kind])(() => remuda.send(record));
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      const port: Port<"readChain"> = remuda.port;
      // The next attempt is then encrypted under the active key.
      if (hasCode(error, ["encryption/*", "provider/encryption-*"])) await port.call("readChain", []);
      if (error.code !== "provider/lane-not-found" || !laneNonce) throw thrown;
    }
    this.#creating.add(laneNonce);
    const inTurn = kind === "edit" ? turns.lane : turns.presence;
    await inTurn(() => remuda.createLane({ laneNonce })).finally(() => this.#creating.delete(laneNonce));
    // In a burst of new documents, none is saved until the provider has created many lanes.
    if (kind === "edit") Diagnosis.of(remuda).noteProgress("save");
    return this.send(kind, record);
  }

  /** Whether the lane of this nonce waits for the grant's rate limit. */
  isQueued(laneNonce: string | undefined): boolean {
    return this.remuda.creations.length > 0 && this.#creating.has(laneNonce);
  }

  /** Reports an error that has no provider as a `failure` event of the client. */
  report(thrown: unknown): void {
    const failure = RemudaError.from(thrown).toFailure();
    if (failure.code === "client/closed") return;
    this.remuda.dispatchEvent(new CustomEvent("failure", { detail: { type: "failure", key: null, failure } }));
  }
}
