/** Joins the messages between a page and its worker into arrays. No message overtakes another. */
import type { Call } from "./rpc.js";
import type { FromWorker, WorkerMessage } from "./service.js";

/** Runs a task once the current turn has ended. */
export type AfterTurn = (task: () => void) => unknown;

/** The topic of a status in which only counts and positions have changed. A later one replaces it. */
export const COUNTS = "counts";

const APPENDS = ["append", "send"];
/** A reader that opens has these calls and events, and hundreds may open at once. */
const READS = [
  ...["subscribe", "unsubscribe", "lane", "key", "boundary", "read", "readOn", "readEarlier", "committed"],
  ...["followList", "closeList", "limitList", "noteCompanion"],
];
/** Its reply comes only when the list ends. */
const FOLLOW = "followList";
const BATCH_EVENTS = ["signed", "batch", "receipts", "followed"];

// Fake timers can replace `queueMicrotask`.
const inMicrotask: AfterTurn = (task) => Promise.resolve().then(task);

/**
 * The reads that a page has posted together. Readers that wait for one certificate resume one microtask after another.
 * Their replies would then be posted one by one, and each next step would take a transaction of its own.
 */
export class ReadBursts {
  readonly #unanswered = new Set<Call>();

  add(calls: Call[]): void {
    const reads = calls.filter(({ name }) => READS.includes(name) && name !== FOLLOW);
    if (reads.length > 1) for (const read of reads) this.#unanswered.add(read);
  }

  answered(call: Call): void {
    this.#unanswered.delete(call);
  }

  /** Waits for the next task while a burst lacks replies. */
  readonly afterTurn: AfterTurn = (task) => inMicrotask(() => (this.#unanswered.size > 0 ? setTimeout(task) : task()));
}

/** For a page. The first append of a burst is posted at once, and the others follow in a microtask, as reads do. */
export function batchCalls(post: (calls: Call | Call[]) => void): (call: Call) => void {
  let burst: string | undefined;
  const repeats: Call[] = [];
  const flush = (): void => {
    burst = undefined;
    if (repeats.length) post(repeats.splice(0));
  };
  return (call) => {
    const isRead = READS.includes(call.name);
    const kind = isRead ? "reads" : call.name;
    if (burst === kind) return void repeats.push(call);
    flush();
    if (isRead) repeats.push(call);
    else post(call);
    if (!isRead && !APPENDS.includes(call.name)) return;
    burst = kind;
    inMicrotask(flush);
  };
}

/**
 * For a worker. `topic` names the call or event that a message belongs to.
 * The messages of appends, reads and verified batches wait for the end of the turn. Any other is posted at once, and alone.
 *
 * Code that awaits a message resumes only after its whole array. Two cases therefore start a new array:
 * - an event after a reply, because the page makes an append's ticket from the reply;
 * - the events of a second batch, because a loop that awaits each `batch` would miss them.
 */
export function batchTurns(
  post: (message: FromWorker) => void,
  afterTurn: AfterTurn = inMicrotask,
): (message: WorkerMessage, topic?: string) => void {
  /** In order. Only one message of a topic can wait, except those of appends and reads. */
  const waiting = new Map<unknown, WorkerMessage>();
  let hasReply = false;
  const flush = (): void => {
    const messages = [...waiting.values()];
    waiting.clear();
    if (messages.length) post(messages);
  };
  return (message, topic = "") => {
    const isEvent = message.type === "event";
    const comesInBursts = APPENDS.includes(topic) || READS.includes(topic);
    const waits = comesInBursts || topic === COUNTS || BATCH_EVENTS.includes(topic);
    if (topic === COUNTS) waiting.delete(topic);
    if (!waits || (hasReply && isEvent) || waiting.has(topic)) flush();
    if (!waits) return post(message);
    if (!waiting.size) afterTurn(flush);
    waiting.set(comesInBursts ? message : topic, message);
    hasReply = !isEvent;
  };
}
