/** Revokes a stream's grants when `authorize` has taken a right from the holder of one. */
import { nullFor } from "../base/error.js";
import { HourlyLimit } from "../base/hourly-limit.js";
import { BackgroundTask } from "../owner/background-task.js";
import type { Owner } from "../owner/owner.js";
import { isClosed, isStale } from "../state/generation.js";
import { storeRevocation } from "../state/set-state.js";
import { isBlank, type StreamState } from "../state/state.js";
import { isAuthentic, type RenewalToken } from "./renewal-token.js";
import { markRevoked, settle } from "./revocation.js";

/** Each revocation makes all clients renew, and a member can fake the loss of a right by asking without a cookie. */
const REVOCATIONS_PER_HOUR = 8;
/** By member tag, which differs in each stream. */
const revocations = new HourlyLimit(REVOCATIONS_PER_HOUR);

/** By stream id, the revocations that this process has not finished. */
const unfinished = new Map<string, { generation: number; task: BackgroundTask }>();

/** Ignores a false or expired token. It waits for the provider only briefly. */
export async function withdraw(owner: Owner, token: RenewalToken): Promise<void> {
  const { streamId, generation } = token;
  if (token.expiresAtMs < Date.now() || !(await isAuthentic(owner, token))) return;
  if (!isInForce(await owner.state.load(), token)) return;
  if (unfinished.get(streamId)?.generation !== generation && mayRevoke(owner, token)) {
    const task = new BackgroundTask("Revoking a grant that `authorize` has withdrawn", async () => {
      await revokeGeneration(owner, token);
      if (unfinished.get(streamId)?.task === task) unfinished.delete(streamId);
    });
    unfinished.set(streamId, { generation, task });
  }
  await resumeWithdrawal(streamId);
}

/** Repeats a revocation that has failed. */
export async function resumeWithdrawal(streamId: string): Promise<void> {
  await unfinished.get(streamId)?.task.run();
}

function mayRevoke(owner: Owner, { tag }: RenewalToken): boolean {
  const obstacle = obstacleOf(owner, tag);
  if (obstacle)
    console.warn(
      `remuda: \`authorize\` has withdrawn a grant of ${owner.streamId}, but it stays valid until it expires, because ${obstacle}. Run \`remuda stream revoke\`.`,
    );
  return !obstacle;
}

/** A revocation that the state forgets, or that the server cannot finish, would lock every member out. */
function obstacleOf({ state, chain }: Owner, tag: string): string | null {
  if (!state.isDurable) return "the server has no `state`";
  if (!chain.maySubmit) return "the server has no operator token";
  return revocations.take(tag) ? null : `its member has caused ${REVOCATIONS_PER_HOUR} revocations in this hour`;
}

/** The client may never ask again, so the intent is stored even while the provider is down. */
async function revokeGeneration(owner: Owner, token: RenewalToken): Promise<void> {
  const stream = (await owner.read().catch(nullFor("admin/unreachable")))?.stream;
  const isRevoking = await owner.state.change((state) => {
    if (stream && (isClosed(stream) || isStale(state, stream))) return false;
    if (stream && Number(stream.authorizationGeneration) < token.generation) return false;
    if (!state.revoked && isInForce(state, token)) {
      storeRevocation(state);
      markRevoked(state);
    }
    return state.revoked !== undefined && state.life.phase === "active";
  });
  if (isRevoking) await owner.state.exclusive((change) => settle(owner, change));
}

/** Every revocation ends all earlier grants, so any number of withdrawn ones cost a single revocation. */
function isInForce(state: StreamState, { generation }: RenewalToken): boolean {
  const isCurrent = !isBlank(state) && !state.isStale && !state.isDoubted;
  return isCurrent && state.life.phase === "active" && state.generation === generation;
}
