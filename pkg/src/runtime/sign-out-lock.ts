/**
 * A sign-out keeps its user's clients out, by holding their `session` lock alone. A frozen tab never releases a lock.
 * Each sign-out therefore also holds a permit, a lock of its own. Those who wait for it ask whether it still runs,
 * and take the permit and the other locks from a silent one.
 */
import { endsWithin } from "../common/scheduling.js";
import { WorkerError } from "../common/worker-error.js";
import type { HeldLock, Locks } from "./locks.js";

const POLL_MS = 20;
const QUESTION_MS = 1_000;
/** Questions are counted, so that the time in which the asking tab is frozen does not count. */
const MAX_UNANSWERED = 10;

/** Throws `client/owner-replaced` if another tab has taken the permit. */
export type RequirePermit = () => Promise<void>;

/** Two sign-outs take turns by this lock, so that neither steals from the other. */
const turnOf = (session: string): string => `${session}:sign-out`;
const permitPrefix = (session: string): string => `${session}:permit:`;

const release = async (): Promise<void> => undefined;

function interrupted(): WorkerError {
  const meaning =
    "Another tab interrupted this sign-out while it was frozen. Check for new unsent work before you sign out again.";
  return new WorkerError({ code: "client/owner-replaced", remedy: "surface", meaning });
}

async function exclusiveLocks(locks: Locks): Promise<HeldLock[]> {
  const { held = [] } = await locks.query();
  return held.filter(({ mode }) => mode === "exclusive");
}

/** A sign-out never queues for a lock, because nobody could remove that request if its tab froze. */
export async function pollUntil(isDone: () => Promise<boolean>): Promise<void> {
  while (!(await isDone())) await new Promise((resolve) => setTimeout(resolve, POLL_MS));
}

/** Ends the clients that hold `session`, and lets none start during `work`. It must call `requirePermit` before each deletion. */
export async function withSignOutLock(
  session: string,
  work: (requirePermit: RequirePermit) => Promise<void>,
): Promise<void> {
  const { locks } = navigator;
  const permit = permitPrefix(session) + crypto.randomUUID();
  const channel = new BroadcastChannel(permit);
  let isRunning = true;
  channel.onmessage = async ({ data }): Promise<void> => {
    if (data !== "question") return;
    // Chromium delivers messages to a frozen page, but no answers about locks.
    await Promise.allSettled([locks.query()]);
    if (isRunning) channel.postMessage("answer");
  };
  // A tab that wakes may run its timers before it hears of the theft.
  const requirePermit = async (): Promise<void> => {
    const held = await exclusiveLocks(locks);
    if (!held.some(({ name }) => name === permit)) throw interrupted();
  };
  const inTurn = async (turn: Lock | null): Promise<boolean> => {
    await requirePermit();
    if (turn) await locks.request(session, { steal: true }, () => work(requirePermit));
    return turn !== null;
  };
  try {
    await locks.request(permit, async () => {
      void Promise.allSettled([outlastSignOuts(locks, session, permit)]);
      await pollUntil(async () => locks.request(turnOf(session), { ifAvailable: true }, inTurn));
    });
  } catch (thrown) {
    throw (thrown as Error | null)?.name === "AbortError" ? interrupted() : thrown;
  } finally {
    isRunning = false;
    channel.close();
  }
}

/** Resolves once the present sign-outs of a session have ended, apart from the one with the permit `own`. */
export async function outlastSignOuts(locks: Locks, session: string, own?: string): Promise<void> {
  const held = await exclusiveLocks(locks);
  const permits = held.filter(({ name }) => name !== own && name?.startsWith(permitPrefix(session)));
  await Promise.all(permits.map((permit) => outlast(locks, session, permit)));
}

async function outlast(locks: Locks, session: string, { name: permit = "", clientId }: HeldLock): Promise<void> {
  const ended = Promise.allSettled([locks.request(permit, { mode: "shared" }, release)]);
  const channel = new BroadcastChannel(permit);
  let unanswered = 0;
  channel.onmessage = ({ data }): void => {
    if (data === "answer") unanswered = 0;
  };
  const interrupt = async (isFirst: object | null): Promise<void> => {
    if (!isFirst) return;
    const held = await exclusiveLocks(locks);
    const taken = held.filter((lock) => lock.clientId === clientId).map((lock) => lock.name);
    const names = [permit, session, turnOf(session)].filter((name) => taken.includes(name));
    await Promise.all(names.map((name) => locks.request(name, { steal: true }, release)));
  };
  try {
    while (!(await endsWithin(ended, QUESTION_MS))) {
      channel.postMessage("question");
      // Only one tab may steal. A second theft of `session` would sign out the clients that the first has let in.
      if (++unanswered >= MAX_UNANSWERED) await locks.request(`${session}:interrupt`, { ifAvailable: true }, interrupt);
    }
  } finally {
    channel.close();
  }
}
