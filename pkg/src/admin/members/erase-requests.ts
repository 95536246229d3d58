/** Serves the `erase` of a request for access (`spec/ERASURE.md`). */
import { lineageOf } from "../../access/succession/origin.js";
import type { EraseAnswer, EraseRequest, Erasure } from "../../cbqs/erasure-types.js";
import { placeOf } from "../../cbqs/messages/placed.js";
import { POSITION, positionOf } from "../../cbqs/messages/position.js";
import type { Rights } from "../../cbqs/page/access.js";
import { invalid } from "../../common/arguments.js";
import { isCompanion } from "../../common/companion.js";
import { RemudaError } from "../../common/error.js";
import { nullFor } from "../base/error.js";
import { HourlyLimit } from "../base/hourly-limit.js";
import { type Asker, beginErasure, decide, erase, filesOf } from "../owner/erase.js";
import { ErasureDraft } from "../owner/erasure-draft.js";
import { addOrphans, findErasedIn, lastChangePlace } from "../owner/orphans.js";
import type { Owner } from "../owner/owner.js";
import { readWithIds } from "../records/read-threads.js";

/** Each one reads a lane. The limits are of one member at one server. */
const ERASURES_PER_HOUR = 600;
const SWEEPS_PER_HOUR = 120;
const MAX_SWEPT_LANES = 10_000;
const OWNER = { user: undefined, role: "admin", lanes: "all", mayErase: true } as const;
const ID = /^[0-9a-f]{64}$/;

type MessageRequest = Required<EraseRequest>["message"];
type Outcome = Omit<EraseAnswer, "orders">;

export function checkEraseRequest(given: unknown): EraseRequest | undefined {
  if (given === undefined) return undefined;
  const { user, streamId, lane, message } = Object(given);
  const { id, position, files } = Object(message);
  const isId = (value: unknown): boolean => typeof value === "string" && ID.test(value);
  const isPosition = position === null || (typeof position === "string" && POSITION.test(position));
  const isMessage = message === undefined || (isId(id) && isPosition && typeof files === "boolean");
  if (isId(streamId) && isId(lane) && !isCompanion(lane) && isMessage && typeof user === "string")
    return { user, streamId, lane, ...(message && { message: { id, position, files } }) };
  throw invalid("erase", "the `erase` of a client's request", given);
}

export class EraseRequests {
  readonly #erasures = new HourlyLimit(ERASURES_PER_HOUR);
  readonly #sweeps = new HourlyLimit(SWEEPS_PER_HOUR);
  /** By lane: its number of erased messages and its last change, when it last had no orphan. */
  readonly #swept = new Map<string, string>();
  /** A client repeats a slow request. The repeat waits for the first one. */
  readonly #running = new Map<string, Promise<Outcome>>();

  constructor(private readonly owner: Owner) {}

  /**
   * The owner's own client has no `rights`.
   * Undefined for a request of another user or stream, because the page's cookie may have become another's.
   */
  async answer(request: EraseRequest, rights?: Rights): Promise<EraseAnswer | undefined> {
    if (request.streamId !== this.owner.streamId || (rights && request.user !== rights.user)) return undefined;
    const key = JSON.stringify([request, rights]);
    const running = this.#running.get(key) ?? this.#serve(request, rights).finally(() => this.#running.delete(key));
    this.#running.set(key, running);
    const outcome = await running;
    return { ...outcome, orders: (await this.owner.state.load()).appliedErasures?.orders ?? 0 };
  }

  async #serve({ lane, message }: EraseRequest, rights?: Rights): Promise<Outcome> {
    const { user, role, lanes, mayErase } = rights ?? OWNER;
    if (lanes !== "all" && !lanes.includes(lane)) return { outcome: "denied" };
    if (!message) return { outcome: await this.#sweep(user, lane) };
    if (!mayErase) return { outcome: "denied" };
    if (user && !this.#erasures.take(user)) return { outcome: "busy" };
    const isAdmin = role === "admin";
    const asker = { user, lane, isAdmin, mayEraseLost: isAdmin && lanes === "all" };
    try {
      const erased = await eraseMessage(this.owner, message, asker);
      if (!erased) return { outcome: "no-message" };
      return { outcome: "erased", files: erased.files, keptFiles: erased.keptFiles };
    } catch (thrown) {
      // The second code is that of a document's edit.
      const { code } = RemudaError.from(thrown);
      if (code === "client/erase-denied" || code === "client/invalid-argument") return { outcome: "denied" };
      throw thrown;
    }
  }

  /** A lane without an erased message costs no client, and one without a new change costs one record. */
  async #sweep(user: string | undefined, lane: string): Promise<Outcome["outcome"]> {
    const { owner } = this;
    const erased = await findErasedIn(owner, await owner.state.load(), lane);
    if (erased.length === 0) return "erased";
    if (user && !this.#sweeps.take(user)) return "busy";
    const { stream, state } = await beginErasure(owner);
    const draft = new ErasureDraft(owner, state);
    const seen = await owner.withClient(async (remuda) => {
      const now = `${erased.length} ${await lastChangePlace(remuda, lane)}`;
      if (now !== this.#swept.get(lane)) await addOrphans(draft, remuda, lane, erased);
      return now;
    });
    if (draft.count > 0) await decide(owner, await draft.finish(stream));
    if (this.#swept.size >= MAX_SWEPT_LANES) this.#swept.clear();
    this.#swept.set(lane, seen);
    return "erased";
  }
}

/** Null if the stream has no such message, although devices may have it. */
async function eraseMessage(owner: Owner, message: MessageRequest, asker: Asker): Promise<Erasure | null> {
  const { id, position, files } = message;
  const eraseNamed = async (mayEraseLost: boolean): Promise<Erasure | null> =>
    position ? erase(owner, position, { files }, { ...asker, mayEraseLost }).catch(nullFor("admin/no-message")) : null;
  const stored = await eraseNamed(false);
  if (stored) return stored;
  const lost = asker.mayEraseLost && (await eraseNamed(true));
  // The user's own message may have no position yet, or another one since a restore.
  const { stream, state } = await beginErasure(owner);
  const { user: askedBy, lane } = asker;
  const user = askedBy ?? null;
  const lineage = { streamId: owner.streamId, ...lineageOf(owner.streamId, state.redirection) };
  const records = await owner.withClient((remuda) => readWithIds(remuda, lane, new Set([id])));
  const own = records.filter(({ author = null }) => author === user).map((it) => positionOf(lineage, placeOf(it), id));
  if (own.length > 0) return erase(owner, own, { files }, asker);

  const earlier = (await findErasedIn(owner, state, lane)).find((it) => it.messageId === id && it.author === user);
  if (position && !earlier && !lost) return null;
  // An edit can overtake a message that is then withdrawn.
  const draft = new ErasureDraft(owner, state);
  const parent = { messageId: id, author: user, askedBy, ...(files && { erasesFiles: true as const }) };
  draft.attach({ own: earlier?.attached ?? [], foreign: [] }, lane, parent);
  await owner.withClient((remuda) => addOrphans(draft, remuda, lane, [parent]));
  await decide(owner, await draft.finish(stream));
  return filesOf(owner, state, draft);
}
