/**
 * Runs the calls of one key in turn. An application's callback may make further calls while it holds a turn.
 * Such a nested call passes the holders that wait for it, directly or through other calls, so no calls deadlock.
 */
import { type Abortable, abortable } from "../../common/abort.js";
import { AsyncContext } from "../base/async-context.js";
import { ObservedPromise } from "./observed-promise.js";

/** A callback may hang, or wait for a call by way of another process. It loses its turn after this long. */
const TURN_MS = 30_000;

/** The unfinished calls that one callback has made. */
type NestedCalls = Set<Call>;

/** The origin of a call. */
export interface Caller {
  /** Present if a callback has made the call. */
  calls: NestedCalls | undefined;
  /** A callback may start a call without waiting for it. That call keeps its place in the queue. */
  isWaiting: boolean;
}

interface Call {
  queue: Queue;
  caller: Caller;
  start(): void;
  /** Present while its callback runs. */
  nested?: NestedCalls | undefined;
}

interface Queue {
  holders: Set<Call>;
  /** In the order of their arrival. */
  waiting: Set<Call>;
}

type RunCallback = <T>(callback: () => Promise<T>) => Promise<T>;

const queues = new Map<unknown, Queue>();
const callbacks = new AsyncContext<NestedCalls>();

/** Starts an application's call. For a nested one, it notes when the application begins to wait for the result. */
export function asCaller<T>(call: (caller: Caller) => Promise<T>): Promise<T> {
  const caller: Caller = { calls: callbacks.current, isWaiting: false };
  if (!caller.calls) return call(caller);
  return ObservedPromise.of(call(caller), () => {
    caller.isWaiting = true;
    schedule();
  });
}

/** Runs `task` after the earlier tasks of its key. The task runs the application's code through `runCallback`. */
export async function inTurn<T>(
  key: unknown,
  caller: Caller,
  options: Abortable,
  task: (runCallback: RunCallback) => Promise<T>,
): Promise<T> {
  const queue = queues.get(key) ?? { holders: new Set(), waiting: new Set() };
  const call: Call = { queue, caller, start: () => undefined };
  const started = new Promise<void>((resolve) => {
    call.start = resolve;
  });
  queues.set(key, queue);
  queue.waiting.add(call);
  caller.calls?.add(call);
  schedule();
  try {
    await abortable(options, () => started);
    return await abortable(options, () => task((callback) => runCallback(call, callback)));
  } finally {
    caller.calls?.delete(call);
    leave(call);
  }
}

async function runCallback<T>(call: Call, callback: () => Promise<T>): Promise<T> {
  const timer = setTimeout(() => leave(call), TURN_MS);
  call.nested = new Set();
  try {
    return await callbacks.run(call.nested, callback);
  } finally {
    call.nested = undefined;
    clearTimeout(timer);
  }
}

function leave(call: Call): void {
  call.queue.holders.delete(call);
  call.queue.waiting.delete(call);
  schedule();
}

function schedule(): void {
  for (const [key, queue] of queues) {
    const call = nextOf(queue);
    if (call) {
      queue.waiting.delete(call);
      queue.holders.add(call);
      call.start();
    }
    if (queue.holders.size === 0) queues.delete(key);
  }
}

/** The first waiting call for which every holder waits. Without holders, that is the first of all. */
function nextOf({ holders, waiting }: Queue): Call | undefined {
  if (waiting.size === 0 || [...holders].some(({ nested }) => !nested?.size)) return undefined;
  const awaited = [...holders].map(awaitedBy);
  for (const call of waiting) if (awaited.every((calls) => calls.has(call))) return call;
  return undefined;
}

/** A callback waits for its nested calls, and a waiting call for the holders of its key. */
function awaitedBy(holder: Call): Set<Call> {
  const found = new Set([holder]);
  for (const call of found) {
    const { waiting, holders } = call.queue;
    const awaited = [...(call.nested ?? [])].filter(({ caller }) => caller.isWaiting);
    for (const next of waiting.has(call) ? holders : awaited) found.add(next);
  }
  return found;
}
