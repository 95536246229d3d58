/** Asks the provider which lanes have changed (`spec/CONVERSATIONS.md`). No answer is signed, so one can only cause a read. */
import { Backoff, pause } from "../../../common/backoff.js";
import { RemudaError } from "../../../common/error.js";
import { jsonObject } from "../../../common/http.js";
import type { PlaceKey } from "../../../common/place.js";
import { REPORTED_ATTEMPT } from "../../../common/scheduling.js";
import type { Remuda } from "../../page/remuda.js";
import { INTERVAL_MS, Link } from "../../page/store/link.js";
import { post } from "../../page/store/page-request.js";
import type { Answer } from "../../store/http.js";

/** The most lanes, and the most marks, of one question. */
export const MAX_LANES = 1_024;
/** The connection takes no longer request than one with this many lanes and marks. */
const MAX_LINK_LANES = 128;
const WAIT_MS = 20_000;
const LIMITS = { maxBytes: 16 << 20, timeoutMs: WAIT_MS + 10_000 };
/** Changes within this pause travel together. */
const PACE_MS = 50;
/** The provider lacks the route, or the grant lacks a verb. */
const REFUSALS = [400, 403, 404, 405, 501];

export interface Question {
  lanes: string[];
  marks?: [lane: string, place: PlaceKey][];
  since: string | null;
  counts?: true;
}

export interface LaneState {
  lane: string;
  unread: number;
  mark: PlaceKey;
  end: PlaceKey;
  companionEnd: PlaceKey;
}

export interface News {
  cursor: string;
  isReset: boolean;
  rows: LaneState[];
  begun: string[];
}

export interface Asker {
  question(): Question;
  take(news: News, question: Question): void | Promise<void>;
  /** The poll tries again once the client has a new connection. */
  refused(error: RemudaError): void;
}

export class LanePoll {
  /** Ends a held request or a pause. */
  #round = new AbortController();
  #isStopped = false;

  constructor(
    private readonly remuda: Remuda,
    private readonly asker: Asker,
  ) {}

  /** The asker has a new question. */
  wake(): void {
    this.#round.abort();
  }

  stop(): void {
    this.#isStopped = true;
    this.wake();
  }

  /** Resolves once the poll is stopped or the client has ended. Rejects only if the asker does. */
  async run(): Promise<void> {
    const { remuda } = this;
    let { connection } = remuda.status;
    const unwatch = remuda.statuses.watch(null, () => {
      const hasOpened = remuda.status.connection === "open" && connection !== "open";
      ({ connection } = remuda.status);
      if (hasOpened || remuda.ended) this.wake();
    });
    try {
      await this.#loop();
    } finally {
      unwatch();
    }
  }

  async #loop(): Promise<void> {
    const { remuda, asker } = this;
    const backoff = new Backoff({ firstMs: 250 }, remuda);
    // The lanes that open in one turn share the first question.
    await new Promise((resolve) => setTimeout(resolve));
    for (let [failures, isFirst] = [0, true]; !this.#isStopped && !remuda.ended; isFirst = false) {
      this.#round = new AbortController();
      const { signal } = this.#round;
      const { connection } = remuda.status;
      // The first question need not wait for the connection.
      const canAsk = connection === "open" || (isFirst && connection !== "waiting");
      const question = asker.question();
      const [answer, pauseMs] = canAsk ? await this.#ask(question, isFirst, signal) : [];
      if (this.#isStopped) return;
      const news = answer && parseNews(answer);
      let delayMs: number | undefined;
      if (news) {
        [failures, delayMs] = [0, pauseMs];
        backoff.reset();
        await asker.take(news, question);
      } else if (answer && REFUSALS.includes(answer.status)) {
        asker.refused(RemudaError.client("client/snapshot-refused", `the inbox: ${answer.cause}`));
      } else if (answer && remuda.status.connection === "open") {
        delayMs = backoff.nextMs();
        if (++failures === REPORTED_ATTEMPT)
          remuda.report(RemudaError.client("client/snapshot-store", `the inbox: ${answer.cause}`));
      }
      const clock = delayMs === undefined ? { wait: () => new Promise(() => undefined) } : undefined;
      await Promise.allSettled([pause(delayMs ?? 0, { signal }, clock)]);
    }
  }

  /** Gives the answer and the pause after it, or nothing if the request was ended. */
  async #ask(question: Question, isFirst: boolean, round: AbortSignal): Promise<[Answer, number] | []> {
    const { remuda } = this;
    const link = Link.of(remuda);
    const size = question.lanes.length + (question.marks?.length ?? 0);
    const isPrompt = size > 0 || isFirst;
    // A prompt answer comes soon, so a new question waits for it.
    const limits = { ...LIMITS, signal: isPrompt ? undefined : round };
    const done = new AbortController();
    try {
      const isHeld = !isPrompt && (await link.mayHold(done.signal));
      const body = { ...question, waitMs: isHeld ? WAIT_MS : 0 };
      const isLinked = link.isKnown && size <= MAX_LINK_LANES && (await link.isUsable());
      let answer = isLinked ? await link.request("inbox", body, limits) : null;
      if (!answer || answer.status === 413)
        answer = await post(remuda, "inbox", new TextEncoder().encode(JSON.stringify(body)), limits);
      link.isKnown ||= answer.status === 200;
      return [answer, isPrompt || isHeld ? PACE_MS : INTERVAL_MS];
    } catch (thrown) {
      if (!round.aborted && !remuda.ended) throw thrown;
      return [];
    } finally {
      done.abort();
    }
  }
}

function parseNews({ status, bytes }: Answer): News | null {
  const news = (status === 200 && jsonObject(bytes)) || {};
  const hasLists = [news.rows, news.begun].every(Array.isArray);
  return hasLists && typeof news.cursor === "string" ? (news as unknown as News) : null;
}
