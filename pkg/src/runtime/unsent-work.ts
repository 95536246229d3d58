/** The work that a client has accepted and not sent yet. With memory storage, closing the client would lose it. */
import { RemudaError } from "../common/error.js";
import { allowProxy } from "../common/proxy.js";

/** `close()` gives up once nothing has moved for this long. */
const CLOSE_PATIENCE_MS = 10_000;
const FIRST_CHECK_MS = 5;
const LONGEST_CHECK_MS = 250;

/** Options of a client's `close`. */
export interface CloseOptions {
  /** With memory storage, closes at once and drops the unsent work. Durable storage always keeps that work. Default false. */
  discard?: boolean;
}

/** The unsent items of one kind. */
export interface Backlog {
  count: number;
  /** How many of them waiting cannot help, because they were refused or their sender has ended. */
  blocked: number;
  /** Changes while an item is on its way in parts. */
  progress?: string;
  /** Why one of them is not sent, if that is known. */
  error?: unknown;
}

type Kind = "appends" | "edits" | "files" | "sends";

export class UnsentWork {
  readonly #sources: [Kind, () => Backlog][] = [];

  /** `changed` is called whenever there may be new work. */
  constructor(readonly changed: () => void = () => undefined) {
    allowProxy(this);
  }

  watch(kind: Kind, backlog: () => Backlog): void {
    this.#sources.push([kind, backlog]);
  }

  get count(): number {
    return sum(this.#backlogs().map(({ count }) => count));
  }

  /** Resolves once nothing more can be sent, or nothing has moved for a while. */
  async drain(wait: (ms: number) => Promise<void>): Promise<void> {
    let fewest = Infinity;
    let lastProgress = "";
    for (let idleMs = 0; idleMs < CLOSE_PATIENCE_MS; ) {
      const backlogs = this.#backlogs();
      const waiting = sum(backlogs.map(({ count, blocked }) => count - blocked));
      if (waiting === 0) return;
      const progress = backlogs.map((backlog) => backlog.progress).join();
      if (waiting < fewest || progress !== lastProgress) idleMs = 0;
      fewest = Math.min(fewest, waiting);
      lastProgress = progress;
      const delayMs = Math.min(FIRST_CHECK_MS + Math.floor(idleMs / 4), LONGEST_CHECK_MS);
      await wait(delayMs);
      idleMs += delayMs;
    }
  }

  /** The error for closing now, or null if nothing would be lost. */
  get loss(): RemudaError | null {
    const lost = this.#sources.map(([kind, backlog]) => ({ kind, ...backlog() })).filter(({ count }) => count > 0);
    if (lost.length === 0) return null;
    const details = lost.map(({ kind, count }) => `${count} ${count === 1 ? kind.slice(0, -1) : kind}`).join(", ");
    return RemudaError.client("client/unsent-work", details, lost.find(({ error }) => error)?.error);
  }

  #backlogs(): Backlog[] {
    return this.#sources.map(([, backlog]) => backlog());
  }
}

function sum(numbers: number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
