/** What `connect(url)` does after its endpoint has changed streams. */

import { newHold } from "../cbqs/session.js";
import { abortable } from "../common/abort.js";
import { isName } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import type { AccessCache } from "./cache.js";
import { appendedLanes, type Carrying, carryAppends, carrySent, DEFAULT_LANE, unsentAppends } from "./carry-appends.js";
import { StoredDocuments } from "./carry-documents.js";
import { carryFiles } from "./carry-files.js";
import type { Former } from "./carry-subscription.js";
import { type Settling, sendLeft, settle } from "./disputes.js";
import { HeldChanges } from "./held-changes.js";
import { derivedNonce, inheritLanes, laneId } from "./lineage.js";
import { origins } from "./origin.js";
import type { Moves } from "./place-map.js";
import { verifiedMoves } from "./redirection.js";
import { chooseBase, Renumbering, storedBase } from "./renumber.js";
import type { AccessAnswer, FormerAnswer } from "./types.js";

export { setAside } from "./set-aside.js";

/** A tab that is still open on the old stream can append until its grant ends, which takes at most a day. */
const LONGEST_GRANT_MS = 86_400_000;
/** How long a start waits for the appends of earlier streams. They then move in the background, and new ones are held behind them. */
const CARRY_WAIT_MS = 5_000;
/** The same without a network. An append whose outcome is unknown cannot move before the provider answers. */
const OFFLINE_WAIT_MS = 500;

export interface Following extends Omit<Settling, "cache">, Pick<Carrying, "openReader"> {
  /** Null for a client that must not move stored data. */
  cache: AccessCache | null;
  /** Present if the endpoint had not confirmed the user at the start. */
  held: HeldChanges | undefined;
}

/** An earlier stream. Without `moves`, the owner has not signed that the current one succeeds it. */
type Earlier = [old: FormerAnswer, moves: Moves | null];

/** Nothing moves without the owner's signature. Data that cannot be moved stays, and the next start tries again. */
export async function follow(following: Following): Promise<void> {
  const { remuda, answer, cache } = following;
  // The caller can listen only after this function has returned.
  let failures: unknown[] | undefined = [];
  const report = (thrown: unknown): void => void (failures ? failures.push(thrown) : following.report(thrown));
  const sources: { old: AccessAnswer; documents: StoredDocuments }[] = [];
  remuda.session.extend({ originOf: origins(answer.streamId, answer.redirection) });
  // This covers documents whose new lane only their name can give.
  inheritLanes(remuda, answer.redirection?.predecessors ?? [], async (nonce, derived) => {
    for (const { old, documents } of sources) {
      const lane = laneId(old.streamId, derivedNonce(old.redirection?.predecessors ?? [], nonce));
      await documents.carry(lane, derived).catch(following.report);
    }
  });
  const settling = cache && { ...following, cache, report };
  if (settling && !following.held) await settle(settling).catch(report);
  const [olds, formers]: [Earlier[], Former[]] = [[], []];
  let base = await storedBase(remuda);
  const carryDocuments = async (previous: FormerAnswer | null): Promise<void> => {
    const verified: Earlier[] = [];
    for (const old of oldestFirst(previous).filter(({ streamId }) => streamId !== answer.streamId)) {
      const moves = await verifiedMoves(remuda, old, answer);
      verified.push([old, moves]);
      if (moves) formers.unshift(await formerOf(following, old, moves));
    }
    // Another tab may have chosen it meanwhile.
    if (formers.length > 0) base = (await storedBase(remuda)) ?? (await chooseBase(remuda, formers));
    olds.push(...verified);
    for (const [old] of olds.filter(([, moves]) => moves)) {
      const documents = new StoredDocuments(remuda, old);
      sources.push({ old, documents });
      for (const lane of await documents.lanes()) {
        const nonce = successorNonce(old, answer, lane);
        if (nonce) await documents.carry(lane, nonce).catch(report);
      }
    }
  };
  if (cache)
    await remuda.session.store.profile.navigator.locks
      .request(`remuda/follow/${remuda.identity}`, async () => carryDocuments(await cache.get("previous")))
      .catch(report);
  if (base) new Renumbering(remuda, base, cache && formers);
  if (settling) await queueInOrder(settling, olds);
  for (const failure of failures) following.report(failure);
  failures = undefined;
}

/** Queues the appends of earlier streams, then those of closed pages. The client's own wait behind them. */
async function queueInOrder(following: Following & Settling, olds: Earlier[]): Promise<void> {
  const { remuda, report } = following;
  const carrying = drainAll(following, olds).catch(report);
  const endsWithin = (ms: number): Promise<boolean> =>
    abortable({ signal: AbortSignal.timeout(ms) }, () => carrying).then(
      () => true,
      () => false,
    );
  const isCarried =
    (await endsWithin(OFFLINE_WAIT_MS)) ||
    (remuda.status.connection !== "waiting" && (await endsWithin(CARRY_WAIT_MS - OFFLINE_WAIT_MS)));
  const held = following.held ?? (isCarried ? undefined : await HeldChanges.open(following, newHold(false)));
  if (held) void carrying.then(() => held.carried());
  else if (!remuda.ended) await sendLeft(following).catch(report);
}

async function drainAll(following: Following & Settling, olds: Earlier[]): Promise<void> {
  const { remuda, cache, report } = following;
  if (olds.every(([old]) => old.isDrained)) return;
  await remuda.session.store.profile.navigator.locks.request(`remuda/carry/${cache.id}`, async () => {
    for (const [old, moves] of inOrderOfAppends(olds))
      if (!old.isDrained && !remuda.ended) await drain(following, old, moves, old !== olds.at(-1)?.[0]).catch(report);
  });
}

/** A tab can append to an outbox that has already moved. Its earlier appends may still wait in a later stream's outbox. */
function inOrderOfAppends(olds: Earlier[]): Earlier[] {
  return [...olds.filter(([old]) => !old.movedAppends), ...olds.filter(([old]) => old.movedAppends).reverse()];
}

/** Stores progress. It reads the answers again, because another tab may have added one. */
async function note(cache: AccessCache, { streamId }: FormerAnswer, progress: Partial<FormerAnswer>): Promise<void> {
  const previous = await cache.get("previous");
  for (const old of oldestFirst(previous)) if (old.streamId === streamId) Object.assign(old, progress);
  if (previous) await cache.put("previous", previous);
}

async function formerOf({ remuda, answer, openOffline }: Following, old: AccessAnswer, moves: Moves): Promise<Former> {
  return {
    base: (await storedBase(remuda, old.streamId)) ?? 0n,
    moves,
    open: () => openOffline(old),
    async laneOf(source, lane) {
      if (isName(lane) || lane === DEFAULT_LANE) return lane;
      const used = (await source.usage()).subscriptions.flatMap(({ lanes }) => (lanes === "all" ? [] : lanes));
      return used.find((it) => successorLane(old, answer, it) === lane);
    },
  };
}

/** Throws `client/stream-changed` while the old stream has unsent appends. */
async function drain(
  { remuda, answer, cache, openOffline, openReader }: Following & Settling,
  old: FormerAnswer,
  moves: Moves | null,
  hasStreamBetween: boolean,
) {
  const source = await openOffline(old);
  try {
    const laneOf = await appendedLanes(source, (lane) => successorLane(old, answer, lane));
    if (moves) await carryFiles(source, remuda, laneOf);
    if (moves && !old.isSentCarried) {
      await carrySent(source, remuda, laneOf, moves);
      await note(cache, old, { isSentCarried: true });
    }
    const moved = old.movedAppends ?? [];
    const storeMoved = (movedAppends: string[]): Promise<void> => note(cache, old, { movedAppends });
    const left = moves
      ? await carryAppends(source, remuda, { laneOf, hasStreamBetween, moved, storeMoved, openReader })
      : (await unsentAppends(source)).length;
    if (left > 0) throw RemudaError.client("client/stream-changed", `${left} appends were not moved`);
    if (Date.now() > (old.leftAtMs ?? 0) + LONGEST_GRANT_MS) await note(cache, old, { isDrained: true });
  } finally {
    await source.close();
  }
}

function successorLane(old: AccessAnswer, answer: AccessAnswer, lane: string): string | undefined {
  const nonce = successorNonce(old, answer, lane);
  return nonce && laneId(answer.streamId, nonce);
}

/** The nonce of the copy of an old stream's lane. Undefined unless every move since has copied lanes by id. */
function successorNonce(old: AccessAnswer, { redirection }: AccessAnswer, lane: string): string | undefined {
  const all = redirection?.predecessors ?? [];
  const index = all.findIndex(({ streamId }) => streamId === old.streamId);
  if (index < 0 || !all.slice(index).every(({ isCopiedById }) => isCopiedById)) return undefined;
  return derivedNonce(all.slice(index + 1), lane);
}

function oldestFirst(answer: FormerAnswer | null | undefined): FormerAnswer[] {
  return answer ? [...oldestFirst(answer.before), answer] : [];
}
