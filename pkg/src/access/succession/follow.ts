/**
 * What `connect(url)` does after its endpoint has changed streams. This folder follows a tenant to its next stream.
 *
 * 1. After a recovery or a migration, the endpoint's answer names another stream and carries the owner's redirection.
 * 2. `redirection.ts` checks the owner's signature for each earlier stream that this device has stored.
 * 3. `lineage.ts` finds the successor of each lane, and `place-map.ts` that of each record. Readers resume by them.
 * 4. `succession.ts` brings the unsent work of each verified predecessor to the new stream.
 *
 * No stored data moves without that signature. A start downloads this module through `load-follow.ts`.
 */

import type { Remuda } from "../../cbqs/page/remuda.js";
import { isName } from "../../common/arguments.js";
import { oldestFirst } from "../cache.js";
import type { Settler, Settling } from "../membership/settler.js";
import type { AccessAnswer } from "../types.js";
import type { Former } from "./carry-subscription.js";
import { DEFAULT_LANE, successorLane } from "./former-stream.js";
import { inheritLanes } from "./lineage.js";
import { chooseBase, SuccessorNumbering, storedBase } from "./numbering.js";
import { lineageOf } from "./origin.js";
import { unpackPlaces } from "./packed-places.js";
import type { Moves } from "./place-map.js";
import { verifiedMoves } from "./redirection.js";
import { type Earlier, Successor } from "./succession.js";

/** Nothing moves without the owner's signature. A client without a `settler` moves no stored data at all. */
export async function follow(remuda: Remuda, given: AccessAnswer, settler: Settler | undefined): Promise<void> {
  const answer = given.redirection ? { ...given, redirection: await unpackPlaces(given.redirection) } : given;
  const predecessors = answer.redirection?.predecessors ?? [];
  const earlier = settler ? await verifyEarlier(settler.settling, answer) : [];
  const verified = earlier.flatMap(({ old, moves }) => (moves ? old : []));
  const successor = settler && new Successor(settler, earlier);
  remuda.session.extend({
    redirection: answer.redirection,
    ...lineageOf(answer.streamId, answer.redirection),
    formers: settler
      ? verified.map((old) => ({
          streamId: old.streamId,
          redirection: old.redirection,
          isDrained: old.isDrained,
          open: () => settler.settling.openOffline(old),
          successorOf: async (lane) => (isName(lane) ? lane : successorLane(remuda, old, answer, lane)),
        }))
      : [],
    predecessors: [...predecessors, ...verified].map(({ streamId }) => streamId),
    carryEdits: async () => successor?.carryEdits(),
  });
  inheritLanes(remuda, predecessors, async (nonce, derived) => successor?.carryNamed(nonce, derived));
  await continueNumbers(remuda, settler?.settling, earlier);
  if (!settler) return;
  settler.formers = earlier.map(({ old }) => old);
  settler.succession = successor;
  await successor?.takeOver().catch(settler.settling.report);
}

async function verifyEarlier({ remuda, cache }: Settling, answer: AccessAnswer): Promise<Earlier[]> {
  const earlier: Earlier[] = [];
  for (const old of oldestFirst(await cache.get("previous")))
    if (old.streamId !== answer.streamId) earlier.push({ old, moves: await verifiedMoves(remuda, old, answer) });
  return earlier;
}

/** Lets subscriptions number their items after those of the earlier streams. */
async function continueNumbers(remuda: Remuda, settling: Settling | undefined, earlier: Earlier[]): Promise<void> {
  const formers: Former[] = [];
  for (const { old, moves } of earlier) if (settling && moves) formers.unshift(await formerOf(settling, old, moves));
  let base = await storedBase(remuda);
  const choose = async (): Promise<void> => {
    // Another tab may have chosen it meanwhile.
    base = (await storedBase(remuda)) ?? (await chooseBase(remuda, formers));
  };
  if (!base && formers.length > 0) {
    const { locks } = remuda.session.store.profile.navigator;
    await locks.request(`remuda/follow/${remuda.identity}`, choose).catch(settling?.report);
  }
  if (base) remuda.session.extend({ numbering: new SuccessorNumbering(remuda, base, settling ? formers : null) });
}

async function formerOf({ remuda, answer, openOffline }: Settling, old: AccessAnswer, moves: Moves): Promise<Former> {
  return {
    base: (await storedBase(remuda, old.streamId)) ?? 0n,
    moves,
    open: () => openOffline(old),
    async laneOf(source, lane) {
      if (isName(lane) || lane === DEFAULT_LANE) return lane;
      const used = (await source.usage()).subscriptions.flatMap(({ lanes }) => (lanes === "all" ? [] : lanes));
      for (const it of used) if ((await successorLane(remuda, old, answer, it)) === lane) return it;
      return undefined;
    },
  };
}
