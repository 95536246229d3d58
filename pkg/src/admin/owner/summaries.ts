/** The owner proves a fast stream's past once, for all readers. `spec/SUMMARY.md` of the repository has the rules. */
import { decompress } from "../../cbqs/store/compression.js";
import { describe } from "../../common/common-error.js";
import { hexToBytes } from "../../common/hex.js";
import type { StreamRecord } from "../base/types.js";
import { expiredBeforeMs } from "../state/facts.js";
import { isClosed } from "../state/generation.js";
import { migrationOf } from "../state/life-cycle.js";
import { isBlank } from "../state/state.js";
import { BackgroundTask } from "./background-task.js";
import { hideOldEdits } from "./old-edits.js";
import type { Owner } from "./owner.js";
import { storeRequests } from "./store-request.js";

/** An access request waits for this many batches of the summary, and then for as many old edits. */
const BATCHES_PER_REQUEST = 4_096;
const BATCHES_PER_STEP = 1_024;
/** The requests within this time share one question to the provider. */
const PAUSE_MS = 1_000;

/** The owner's verdict on the provider's answer. */
export interface NextSummary {
  /** The signed summary that the provider should have, if it needs another. */
  summary: string | null;
  /** The provider's word that documents wait for `hideOldEdits`. */
  hasOldEdits: boolean;
}

export class Summaries {
  /** The last record that was read. With it, the question costs an access request no further round trip. */
  #stream: StreamRecord | undefined;
  #askedAtMs = -Infinity;
  #updated: Promise<void> | undefined;
  readonly #task = new BackgroundTask("Extending the stream's summary", () => this.#takeSteps());

  constructor(private readonly owner: Owner) {}

  /** Whether an update can start without reading the stream. */
  get hasRecord(): boolean {
    return this.#stream !== undefined;
  }

  /** Only Remuda's provider stores summaries, and only an owner with a root signs them. */
  async isPossible(): Promise<boolean> {
    return !this.owner.chain.isIndependent && (await this.owner.authorityOption()).authority !== undefined;
  }

  /** Takes the next few steps. It never rejects, because readers can do without a summary. `stream` spares a read. */
  async update(stream?: StreamRecord): Promise<void> {
    if (Math.abs(Date.now() - this.#askedAtMs) >= PAUSE_MS) {
      this.#askedAtMs = Date.now();
      this.#stream = stream ?? this.#stream;
      this.#updated = this.#task.run();
    }
    await this.#updated;
  }

  async #takeSteps(): Promise<void> {
    // The record may be outdated. A failure that has another cause occurs again.
    const [attempt] = await Promise.allSettled(this.#stream ? [this.extend(this.#stream, BATCHES_PER_REQUEST)] : []);
    if (attempt?.status === "fulfilled") return;
    this.#stream = undefined;
    // The request itself reports a stream that cannot be read.
    const [read] = await Promise.allSettled([this.owner.read()]);
    if (read.status === "rejected") return;
    this.#stream = read.value.stream;
    await this.extend(this.#stream, BATCHES_PER_REQUEST);
  }

  /** Takes every step. After a failure it warns, because access requests continue from there. */
  async catchUp(): Promise<void> {
    try {
      await this.extend((await this.owner.read()).stream);
    } catch (thrown) {
      console.warn(`remuda: The summary of ${this.owner.streamId} is not complete yet. Cause: ${describe(thrown)}`);
    }
  }

  /** Extends the summary until few batches follow it, and then has old edits hidden. Each ends after `maxBatches`. */
  async extend(stream: StreamRecord, maxBatches = Infinity): Promise<void> {
    const { owner } = this;
    if (stream.deliveryClass !== "fast" || isClosed(stream) || !(await this.isPossible())) return;
    const request = await storeRequests(owner, null, stream);
    for (let left = maxBatches; left > 0; left -= BATCHES_PER_STEP) {
      const state = await owner.state.load();
      const { facts, summary: known } = state;
      if (!facts || isBlank(state)) return;
      const terms = { providerKey: facts.providerKey, mayRestart: expiredBeforeMs(state) !== 0 };
      const work = await decompress(await request("summary/next", ""));
      const { summary, hasOldEdits } = await owner.nextSummary(work, known, terms);
      if (summary === null) {
        // Hiding may publish a snapshot, which a copy could miss.
        if (hasOldEdits && !migrationOf(state.life)) await hideOldEdits(owner, request, maxBatches);
        return;
      }
      // The signature leaves this process only after the state has it, so two processes never sign two histories.
      const isStored = await owner.state.change((stored) => {
        if (stored.summary === known) stored.summary = summary;
        return stored.summary === summary;
      });
      if (!isStored) return;
      await request("summary/put", hexToBytes(summary));
    }
  }
}
