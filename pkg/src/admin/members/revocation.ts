/** Voiding grants and replacing data keys (§9.4). Each intent is stored before the provider sees it. */

import type { Abortable } from "../../common/abort.js";
import { toId } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { AsyncContext } from "../base/async-context.js";
import { adminError } from "../base/error.js";
import type { Instruction, StreamRecord } from "../base/types.js";
import { publishKeys } from "../owner/key-batches.js";
import type { Owner } from "../owner/owner.js";
import { placeRemovals } from "../owner/removal-place.js";
import { storeOriginal } from "../owner/stored-links.js";
import { noteAdminKey } from "../state/facts.js";
import { account, adoptUnexplained, countOwn, type Effects, isStale, possiblyPublished } from "../state/generation.js";
import { migrationOf } from "../state/life-cycle.js";
import type { Change, StreamState } from "../state/state.js";
import { enrolledKeys } from "./devices.js";
import { freeShares } from "./shares.js";

/** A generation that every stream has passed. */
const NONE = -1;

/**
 * Lets the access endpoint tell a revocation by its own `authorize` from one that overlaps the request.
 * It maps the time of each revocation in the context to that of the stream's previous one.
 */
export const ownRevocations = new AsyncContext<Map<number, number>>();

/** Options of the calls that void grants. */
export interface RevocationOptions extends Abortable {
  /**
   * Called on a stream with `authors` if the provider has not proven the revocation's place, for instance because it is full.
   * The grants are void and the data key is replaced anyway. Readers refuse the revoked signatures only after that place,
   * which the access endpoint keeps asking for. Defaults to `console.warn`.
   */
  onOpenPlace?: ((cause: RemudaError) => void) | undefined;
}

/** Options of `removeMember`. */
export interface RemovalOptions extends RevocationOptions {
  /** Also removes a user who has never been admitted, and so refuses that user in advance. */
  force?: boolean | undefined;
}

/**
 * Stores `edit`, voids every grant, and replaces every data key that has been given out.
 */
export async function revoke(
  owner: Owner,
  change: Change,
  edit: (state: StreamState) => void = () => undefined,
  { keepsKey = false, onOpenPlace }: { keepsKey?: boolean } & RevocationOptions = {},
): Promise<void> {
  const own = ownRevocations.current;
  const { stream } = await owner.read();
  await change((state) => {
    account(state, stream);
    const wasDoubted = state.isDoubted;
    edit(state);
    const previousMs = state.revokedAtMs ?? 0;
    const atMs = markRevoked(state, keepsKey);
    own?.set(atMs, own.get(previousMs) ?? previousMs);
    if (wasDoubted && !state.isDoubted) adoptUnexplained(state, stream);
    // An interrupted rotation may have published the next key already.
    const key = keepsKey ? NONE : Math.max(ownKey(state, stream), state.published);
    state.revoked = { key: Math.max(key, state.revoked?.key ?? NONE), authorization: state.generation ?? NONE };
    if (state.isDoubted && !keepsKey) state.revoked.claimedKey = possiblyPublished(stream);
  });
  const cause = await settle(owner, change);
  if (cause && onOpenPlace) onOpenPlace(cause);
  else if (cause)
    console.warn(
      `remuda: The grants of ${owner.streamId} are void, but the revocation's place stays open until the provider proves it. The access endpoint keeps asking. Cause: ${cause.message}`,
    );
}

/** Dates a revocation, and asks for its place. Returns the date. */
export function markRevoked(state: StreamState, keepsKey = false): number {
  state.revokedAtMs = Date.now();
  // The endpoint waits for the first attempt to place this revocation.
  delete state.authors?.isPlaceOpen;
  // A stream that is being copied takes no more records.
  if (state.authors && !keepsKey && !migrationOf(state.life)) state.authors.lacksRevocationPlace = true;
  return state.revokedAtMs;
}

/** Finishes a revocation, if one is stored. Several processes may do so at once. Returns as `placeRemovals`. */
export async function settle(owner: Owner, change: Change): Promise<RemudaError | null> {
  for (let hasRevoked = false; ; hasRevoked = true) {
    const { stream } = await owner.read();
    const step = await change((state) => nextStep(state, stream));
    if (!step) {
      const cause = await placeRemovals(owner, change);
      if (hasRevoked) await freeShares(owner);
      return cause;
    }
    try {
      const instruction: Instruction = step.recipients
        ? {
            type: "ActivateKeyGeneration",
            receipt: await publishKeys(owner, stream.encryptionGeneration + 1n, step.recipients),
            bumpAuthorizationGeneration: true,
          }
        : { type: "UpdateStream", streamId: owner.streamId, bumpAuthorizationGeneration: true };
      await submitAccounted(owner, change, instruction);
    } catch (thrown) {
      // Another process may have taken the same step first.
      if (await hasAdvanced(owner, stream)) continue;
      throw thrown;
    }
    if (!(await hasAdvanced(owner, stream))) throw adminError("admin/not-finalized");
  }
}

export function effectsOf(instruction: Instruction): Effects {
  const { type, bumpAuthorizationGeneration, adminKey } = { ...instruction } as Record<string, unknown>;
  return {
    voidsGrants: Boolean(bumpAuthorizationGeneration || (type === "UpdateStream" && adminKey)),
    activatesKey: type === "ActivateKeyGeneration",
  };
}

/** Submits an instruction that raises a generation, and accounts for that in the state. */
export async function submitAccounted(owner: Owner, change: Change, instruction: Instruction): Promise<void> {
  const effects = effectsOf(instruction);
  const count = Number(effects.voidsGrants);
  const { stream: before } = await owner.read();
  await change((state) => {
    account(state, before);
    state.submitted = (state.submitted ?? 0) + count;
    if (effects.activatesKey) notePublished(state, before);
  });
  try {
    await owner.submit(instruction);
  } catch (thrown) {
    // After any other failure the instruction may still take effect.
    if (hasCode(RemudaError.from(thrown), ["admin/refused", "admin/operator-token"]))
      await change((state) => {
        state.submitted = Math.max(0, (state.submitted ?? 0) - count);
      });
    throw thrown;
  }
  const { stream } = await owner.read();
  const adminKey =
    instruction.type === "UpdateStream" && instruction.adminKey && toId(instruction.adminKey, "adminKey");
  await change((state) => {
    // A process that finished the same revocation first has cleared the count.
    if (!state.submitted && isStale(state, stream)) state.submitted = count;
    account(state, stream);
    const hasEffect =
      stream.authorizationGeneration + stream.encryptionGeneration >
      before.authorizationGeneration + before.encryptionGeneration;
    if (state.isDoubted && hasEffect) countOwn(state, effects);
    if (adminKey === stream.adminKey) noteAdminKey(state, adminKey);
  });
  await storeOriginal(owner, change, stream);
}

/** Returns null once nothing is left to do. `recipients` get the next data key. */
function nextStep(state: StreamState, stream: StreamRecord): { recipients?: string[] } | null {
  if (!state.revoked) return null;
  account(state, stream);
  const { key, authorization, claimedKey = NONE } = state.revoked;
  if (
    stream.encrypted &&
    (ownKey(state, stream) <= key || (state.isDoubted && stream.encryptionGeneration <= claimedKey))
  ) {
    notePublished(state, stream);
    return { recipients: enrolledKeys(state) };
  }
  if (Math.min(Number(stream.authorizationGeneration), state.generation ?? NONE) <= authorization) return {};
  delete state.revoked;
  delete state.submitted;
  return null;
}

/** The stream's key generation, as far as the state explains it. A claim alone therefore never ends a rotation. */
function ownKey({ facts }: StreamState, { encryptionGeneration }: StreamRecord): number {
  return Math.min(Number(encryptionGeneration), facts?.keyGeneration ?? Infinity);
}

/** In doubt, a batch has no member among its recipients. */
function notePublished(state: StreamState, { encryptionGeneration }: StreamRecord): void {
  if (!state.isDoubted) state.published = Math.max(state.published, Number(encryptionGeneration) + 1);
}

async function hasAdvanced(owner: Owner, before: StreamRecord): Promise<boolean> {
  return (await owner.read()).stream.authorizationGeneration > before.authorizationGeneration;
}
