/** What `connect(url)` does after its endpoint has changed streams, or has not confirmed a user. It is loaded only then. */

import type { Remuda } from "../cbqs/remuda.js";
import { isName } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import type { AccessCache } from "./cache.js";
import { appendedLanes, carryAppends, carrySent, DEFAULT_LANE, unsentAppends } from "./carry-appends.js";
import { StoredDocuments } from "./carry-documents.js";
import type { Former } from "./carry-subscription.js";
import { settle } from "./disputes.js";
import { derivedNonce, inheritLanes, laneId } from "./lineage.js";
import { origins } from "./origin.js";
import type { Moves } from "./place-map.js";
import { verifiedMoves } from "./redirection.js";
import { chooseBase, Renumbering, storedBase } from "./renumber.js";
import { noteSign } from "./sign-ins.js";
import type { AccessAnswer, FormerAnswer } from "./types.js";

export { setAside } from "./disputes.js";
export { HeldChanges } from "./held-changes.js";

/** A tab that is still open on the old stream can append until its grant ends, which takes at most a day. */
const LONGEST_GRANT_MS = 86_400_000;

export interface Following {
  remuda: Remuda;
  answer: AccessAnswer;
  /** Null for a client that must not move stored data. */
  cache: AccessCache | null;
  openOffline(answer: AccessAnswer): Promise<Remuda>;
  report(thrown: unknown): void;
}

/** Nothing moves without the owner's signature. Data that cannot be moved stays, and the next start tries again. */
export async function follow(following: Following): Promise<void> {
  const { remuda, answer, cache } = following;
  // The caller can listen only after this function has returned.
  const failures: unknown[] = [];
  const report = (thrown: unknown): void => void failures.push(thrown);
  const sources: { old: AccessAnswer; documents: StoredDocuments }[] = [];
  remuda.session.originOf = origins(answer.streamId, answer.redirection);
  // This covers documents whose new lane only their name can give.
  inheritLanes(remuda, answer.redirection?.predecessors ?? [], async (nonce, derived) => {
    for (const { old, documents } of sources) {
      const lane = laneId(old.streamId, derivedNonce(old.redirection?.predecessors ?? [], nonce));
      await documents.carry(lane, derived).catch(following.report);
    }
  });
  if (cache && !remuda.session.hold) {
    await noteSign(cache, "page").catch(report);
    await settle({ ...following, cache, report }).catch(report);
  }
  const formers: Former[] = [];
  let base = await storedBase(remuda);
  const carryAll = async (previous: FormerAnswer | null): Promise<void> => {
    const olds: [FormerAnswer, Moves | null][] = [];
    for (const old of oldestFirst(previous).filter(({ streamId }) => streamId !== answer.streamId)) {
      const moves = await verifiedMoves(remuda, old, answer);
      olds.push([old, moves]);
      if (moves) formers.unshift(await formerOf(following, old, moves));
    }
    // Another tab may have chosen it meanwhile.
    if (formers.length > 0) base = (await storedBase(remuda)) ?? (await chooseBase(remuda, formers));
    for (const [old, moves] of olds) await carryFrom(old, moves, old !== olds.at(-1)?.[0]).catch(report);
  };
  const carryFrom = async (old: FormerAnswer, moves: Moves | null, hasStreamBetween: boolean): Promise<void> => {
    if (moves) {
      const documents = new StoredDocuments(remuda, old);
      sources.push({ old, documents });
      for (const lane of await documents.lanes()) {
        const nonce = successorNonce(old, answer, lane);
        if (nonce) await documents.carry(lane, nonce).catch(report);
      }
    }
    if (old.isDrained) return;
    await drain({ ...following, report }, old, moves, hasStreamBetween);
    old.isDrained = Date.now() > (old.leftAtMs ?? 0) + LONGEST_GRANT_MS;
  };
  if (cache)
    await remuda.session.store.profile.navigator.locks
      .request(`remuda/follow/${remuda.identity}`, async () => {
        const previous: FormerAnswer | null = await cache.get("previous");
        const stored = JSON.stringify(previous);
        await carryAll(previous);
        if (previous && JSON.stringify(previous) !== stored) await cache.put("previous", previous);
      })
      .catch(report);
  if (base) new Renumbering(remuda, base, cache && formers);
  for (const failure of failures) following.report(failure);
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
  { remuda, answer, openOffline, report }: Following,
  old: FormerAnswer,
  moves: Moves | null,
  hasStreamBetween: boolean,
) {
  const source = await openOffline(old);
  try {
    const laneOf = await appendedLanes(source, (lane) => successorLane(old, answer, lane));
    if (moves && !old.isSentCarried) {
      await carrySent(source, remuda, laneOf, moves);
      old.isSentCarried = true;
    }
    const left = moves
      ? await carryAppends(source, remuda, { laneOf, hasStreamBetween, report })
      : (await unsentAppends(source)).length;
    if (left > 0) throw RemudaError.client("client/stream-changed", `${left} appends were not moved`);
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
