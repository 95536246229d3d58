/**
 * A sign-out keeps its user's clients out, by holding their `session` lock alone. A frozen tab never releases a lock.
 * So those who wait ask whether the sign-out still runs, and take the locks from a silent one. It then deletes nothing more.
 */
import { WorkerError } from "../common/worker-error.js";
import type { Locks } from "./locks.js";

const QUESTION_MS = 1_000;
/** Questions are counted, so that the time in which the asking tab is frozen does not count. */
const MAX_UNANSWERED = 10;

/** Throws `client/owner-replaced` if another tab has taken the locks. */
export type RequireLock = () => Promise<void>;

/** Two sign-outs take turns by this lock, so that neither steals from the other. Their channel has the same name. */
const turnOf = (session: string): string => `${session}:sign-out`;

/** Ends the clients that hold `session`, and lets none start during `work`. It must call `requireLock` before each deletion. */
export async function withSignOutLock(
  session: string,
  work: (requireLock: RequireLock) => Promise<void>,
): Promise<void> {
  const { locks } = navigator;
  const turn = turnOf(session);
  const channel = new BroadcastChannel(turn);
  let isOver = false;
  const requireLock = async (): Promise<void> => {
    // A tab that wakes may run its timers before it hears of the theft.
    const { held = [] } = await locks.query();
    if (isOver || !held.some(({ name }) => name === turn)) throw WorkerError.client("client/owner-replaced");
  };
  const inTurn = async (): Promise<void> => {
    await requireLock();
    channel.onmessage = ({ data }): void => {
      if (data === "question") channel.postMessage("answer");
    };
    await locks.request(session, { steal: true }, () => work(requireLock));
  };
  try {
    const signingOut = locks.request(turn, inTurn);
    void Promise.allSettled([endFrozenSignOut(locks, session)]);
    await signingOut;
  } catch (thrown) {
    throw (thrown as Error | null)?.name === "AbortError" ? WorkerError.client("client/owner-replaced") : thrown;
  } finally {
    isOver = true;
    channel.close();
  }
}

/** Call it after a request for `session`, which reports any refusal of locks. It runs for as long as somebody waits. */
export async function endFrozenSignOut(locks: Locks, session: string): Promise<void> {
  const turn = turnOf(session);
  const isAwaited = async (...names: unknown[]): Promise<boolean> => {
    const { pending = [] } = await locks.query();
    return pending.some(({ name }) => names.includes(name));
  };
  if (!(await isAwaited(session, turn))) return;
  const channel = new BroadcastChannel(turn);
  let unanswered = 0;
  channel.onmessage = ({ data }): void => {
    if (data === "answer") unanswered = 0;
  };
  const freeSession = async (): Promise<void> => {
    // Once nobody waits, the holders are clients, and a theft would sign them out.
    if (await isAwaited(session)) await locks.request(session, { steal: true }, async () => undefined);
  };
  const free = async (lock: object | null): Promise<void> => {
    if (!lock || !(await isAwaited(session, turn)) || unanswered < MAX_UNANSWERED) return;
    // The next sign-out gets the full time too.
    channel.postMessage("answer");
    unanswered = 0;
    await locks.request(turn, { steal: true }, freeSession);
  };
  try {
    do {
      if (unanswered >= MAX_UNANSWERED) await locks.request(`${turn}:end`, { ifAvailable: true }, free);
      unanswered += 1;
      channel.postMessage("question");
      await new Promise((resolve) => setTimeout(resolve, QUESTION_MS));
    } while (await isAwaited(session, turn));
  } finally {
    channel.close();
  }
}
