/** Voiding grants and replacing data keys (§9.4). Each intent is stored before the provider sees it. */
import { RemudaError } from "../common/error.js";
import { adminError } from "./error.js";
import { account, isStale } from "./generation.js";
import type { Owner } from "./owner.js";
import { placeRemovals } from "./removal-place.js";
import type { Change, StreamState } from "./state.js";
import type { Instruction, StreamRecord } from "./types.js";

/** A generation that every stream has passed. */
const NONE = -1;

/**
 * Stores `edit`, voids every grant, and replaces every data key that has been given out.
 */
export async function revoke(
  owner: Owner,
  change: Change,
  edit: (state: StreamState) => void = () => undefined,
  { keepsKey = false } = {},
): Promise<void> {
  const { stream } = await owner.read();
  await change((state) => {
    account(state, stream);
    edit(state);
    // An interrupted rotation may have published the next key already.
    const key = keepsKey ? NONE : Math.max(Number(stream.encryptionGeneration), state.published);
    state.revoked = { key: Math.max(key, state.revoked?.key ?? NONE), authorization: state.generation ?? NONE };
  });
  await settle(owner, change);
}

/** Finishes a revocation, if one is stored. Several processes may do so at once. */
export async function settle(owner: Owner, change: Change): Promise<void> {
  for (;;) {
    const { stream } = await owner.read();
    const step = await change((state) => nextStep(state, stream));
    if (!step) return placeRemovals(owner, change, stream);
    try {
      const instruction: Instruction = step.recipients
        ? {
            type: "ActivateKeyGeneration",
            receipt: await owner.publishKeys(stream.encryptionGeneration + 1n, step.recipients),
            bumpAuthorizationGeneration: true,
          }
        : { type: "UpdateStream", streamId: owner.streamId, bumpAuthorizationGeneration: true };
      await submitVoiding(owner, change, instruction);
    } catch (thrown) {
      // Another process may have taken the same step first.
      if (await hasAdvanced(owner, stream)) continue;
      throw thrown;
    }
    if (!(await hasAdvanced(owner, stream))) throw adminError("admin/not-finalized");
  }
}

/** Submits an instruction that raises the authorization generation, and accounts for that in the state. */
export async function submitVoiding(owner: Owner, change: Change, instruction: Instruction): Promise<void> {
  const { stream: before } = await owner.read();
  await change((state) => {
    account(state, before);
    state.submitted = (state.submitted ?? 0) + 1;
  });
  try {
    await owner.submit(instruction);
  } catch (thrown) {
    // After any other failure the instruction may still take effect.
    if (/^admin\/(refused|operator-token)$/.test(RemudaError.from(thrown).code))
      await change((state) => {
        state.submitted = Math.max(0, (state.submitted ?? 0) - 1);
      });
    throw thrown;
  }
  const { stream } = await owner.read();
  await change((state) => {
    // A process that finished the same revocation first has cleared the count.
    if (!state.submitted && isStale(state, stream)) state.submitted = 1;
    account(state, stream);
  });
}

/** Returns null once nothing is left to do. `recipients` get the next data key. */
function nextStep(state: StreamState, stream: StreamRecord): { recipients?: string[] } | null {
  if (!state.revoked) return null;
  account(state, stream);
  if (stream.encrypted && stream.encryptionGeneration <= state.revoked.key) {
    state.published = Math.max(state.published, Number(stream.encryptionGeneration) + 1);
    return { recipients: state.members.flatMap(({ memberKeys }) => memberKeys) };
  }
  if (stream.authorizationGeneration <= state.revoked.authorization) return {};
  delete state.revoked;
  delete state.submitted;
  return null;
}

async function hasAdvanced(owner: Owner, before: StreamRecord): Promise<boolean> {
  return (await owner.read()).stream.authorizationGeneration > before.authorizationGeneration;
}
