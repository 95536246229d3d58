/**
 * Dates a stream's records by the owner's clock, because the provider chooses the dates in its receipts.
 * Before it issues grants, the owner sometimes stores where the stream ends. Every later record is younger than that.
 * The head is a claim, but it only ever makes readers refuse a floor.
 */
import { headOf, headQuery } from "../../cbqs/store/range-head.js";
import { jsonObject } from "../../common/http.js";
import { later, placeKey } from "../../common/place.js";
import { adminError } from "../base/error.js";
import { sharedRead } from "../base/shared-read.js";
import { expiredBeforeMs } from "../state/facts.js";
import { migrationOf } from "../state/life-cycle.js";
import type { StreamState } from "../state/state.js";
import { BackgroundTask } from "./background-task.js";
import type { Owner } from "./owner.js";
import { storeRequest } from "./store-request.js";

/** The clock skew that CIP-39 allows (§18). */
const SKEW_MS = 300_000;
const HEADS_PER_RETENTION = 16;

/** The heads after which no record can have expired yet, oldest first. */
export function youngHeads(state: StreamState): { atMs: number; point: string }[] {
  const beforeMs = expiredBeforeMs(state) ?? Infinity;
  return (state.expiry?.heads ?? []).filter(({ atMs }) => atMs - SKEW_MS >= beforeMs);
}

export class DatedHeads {
  readonly #store = sharedRead(() => this.#storeHead());
  readonly #task = new BackgroundTask("Reading the stream's head", () => this.#store());

  constructor(private readonly owner: Owner) {}

  /** Stores a head if one is due. Returns whether `state` may be outdated now. */
  async update(state: StreamState): Promise<boolean> {
    if (!isDue(state)) return false;
    // A provider that is behind will backdate the next records, so it gets no grant without naming its head.
    await (this.owner.chain.providerLagMs > SKEW_MS ? this.#store() : this.#task.run());
    return true;
  }

  async #storeHead(): Promise<void> {
    const [atMs, point] = [Date.now(), await readHead(this.owner)];
    await this.owner.state.change((state) => {
      if (!state.expiry || !isDue(state)) return;
      const last = state.expiry.heads?.at(-1)?.point ?? "";
      state.expiry.heads = [...youngHeads(state), { atMs, point: later(last, point) }];
    });
  }
}

function isDue(state: StreamState): boolean {
  const [{ config, expiry, life }, beforeMs = Infinity] = [state, expiredBeforeMs(state)];
  if (!expiry?.hasPredecessors || migrationOf(life) || Date.now() - SKEW_MS < beforeMs) return false;
  const ageMs = Date.now() - (expiry.heads?.at(-1)?.atMs ?? expiry.createdAtMs);
  const intervalMs = (config?.retentionMs ?? expiry.retentionMs ?? 0) / HEADS_PER_RETENTION;
  return ageMs > SKEW_MS && (ageMs > intervalMs || (beforeMs > 0 && youngHeads(state).length === 0));
}

async function readHead(owner: Owner): Promise<string> {
  const head = headOf(await storeRequest(owner, null, "range", headQuery()));
  if (head && head !== placeKey(0, 0)) return head;
  // A standard stream without a retained record ends at its floor.
  const floor = head && jsonObject(await storeRequest(owner, null, "expiry", ""))?.undatedFloor;
  if (typeof floor === "number" && Number.isSafeInteger(floor) && floor >= 0) return placeKey(0, floor);
  throw adminError("admin/unreachable", "it did not name the stream's head");
}
