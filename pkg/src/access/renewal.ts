/** Keeps an open client's grant and data keys current: from the endpoint, and from the answers that other tabs have stored. */

import type { Admission } from "../cbqs/access-rules.js";
import type { EraseRequest, FileErasure } from "../cbqs/erasure-types.js";
import { haltIfDeleted, isDeleted, watchConnection } from "../cbqs/outages.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { askers, type SharedAnswer } from "../cbqs/shared-answer.js";
import type { DataKey } from "../cbqs/types.js";
import { Backoff } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { hexToBytes } from "../common/hex.js";
import type { AccessCache } from "./cache.js";
import { type Check, retryAfterMs, TIMEOUT_MS } from "./endpoint.js";
import { isNotOlder } from "./first-rules.js";
import { holderKeyOf } from "./own-grant.js";
import { type Rules, rolledBack } from "./rules.js";
import type { AccessAnswer } from "./types.js";
import { watchRights } from "./watch-rights.js";

const RETRIES = { firstMs: 250, longestMs: 15_000 };
const CLOCK_STEP_MS = 30_000;
const CHECK_TIMEOUT_MS = 15_000;
const LOOKUP_TIMEOUT_MS = 5_000;
/** Errors that halt the client. So does HTTP 403. */
const FINAL = ["client/user-changed", "client/stream-changed", "client/stream-deleted", "client/changes-disputed"];

/** Such an answer has the same user and stream, and is from before no rotation or revocation. */
const NOT_OLDER: (Admission | undefined)[] = ["same-rights", "new-rights", "fewer-rights"];

export function dataKeysOf({ dataKeys }: AccessAnswer): DataKey[] {
  return (dataKeys ?? []).map(({ generation, key }) => ({ generation: BigInt(generation), key: hexToBytes(key) }));
}

/** Stores an answer, unless another tab has stored a later key while it was on its way. */
export async function storeAnswer(cache: AccessCache, answer: AccessAnswer, rules: Rules): Promise<void> {
  const stored = await cache.get("current");
  if (!stored || (await rules.admit(stored, answer)) !== "rolled-back") await cache.put("current", answer);
}

function isFinal({ code, reason }: RemudaError): boolean {
  return FINAL.includes(code) || reason === "forbidden";
}

function isSignedOut({ reason }: RemudaError): boolean {
  return reason === "signed-out";
}

/** Whether another token may do better. A token function that fails has the code of a failed network. */
function isTokenFault(error: RemudaError): boolean {
  if (error.code === "client/access-unreachable") return !(error.cause instanceof Response);
  return isSignedOut(error) && retryAfterMs(error) === 0;
}

/** While a leader's renewal fails, a tab whose token still works takes over. */
function setFailing(remuda: Remuda, isFailing: boolean): void {
  const port: Port<"setRenewalFailing"> = remuda.port;
  port.call("setRenewalFailing", [isFailing]).catch((thrown: unknown) => remuda.ended || remuda.report(thrown));
}

/** What a client does with its held changes once the endpoint has named a user. */
export interface Confirmation {
  confirm(answer: AccessAnswer): Promise<void>;
  takeBack(halt: () => Promise<void>): Promise<void>;
  noteRefusal(): void;
}

export class Renewal {
  /** Resolves once `answer` is as new as the grant that another tab last announced. */
  reading: Promise<unknown> | undefined;
  held: Promise<Confirmation | undefined> | undefined;
  /** Runs once a refusal has halted the client. */
  afterHalt: ((error: RemudaError) => Promise<void>) | undefined;
  /** Starts to hold the page's changes. It is set if the next person at this page could be another than its user. */
  startHold: (() => Promise<Confirmation>) | undefined;
  #pending: Promise<AccessAnswer> | undefined;
  #hasRenewed = false;

  constructor(
    public answer: AccessAnswer,
    private readonly request: (timeoutMs?: number, more?: object) => Promise<AccessAnswer>,
    /** Asks whether the endpoint would give the rights of `answer` again. */
    private readonly check: (timeoutMs: number, hasWritten: boolean) => Promise<Check>,
    private readonly rules: Rules,
    private readonly cache: AccessCache | null,
    /** A token belongs to one tab, while all tabs have the same cookies. */
    private readonly hasToken: boolean,
  ) {}

  /** Follows the stored answer and the client's connection from now on. */
  attach(remuda: Remuda): void {
    const { session } = remuda;
    const report = (thrown: unknown): unknown => remuda.port.isClosed || remuda.report(thrown);
    // The worker has the grant and keys from the tab that announced them.
    remuda.addEventListener("grant", () => {
      this.reading = this.#readStored().catch(report);
    });
    // The provider's time has jumped. Only the owner can say whether this device's clock was set.
    let lastMs = Infinity;
    remuda.addEventListener("status", ({ detail: { connection, clockOffsetMs } }) => {
      const differs = (offsetMs = clockOffsetMs): boolean => Math.abs(offsetMs - clockOffsetMs) > CLOCK_STEP_MS;
      if (connection !== "open" || !differs(lastMs)) return;
      lastMs = clockOffsetMs;
      // A renewal reports its own failure.
      if (differs(session.facts?.offsetMs)) void Promise.allSettled([this.renew(remuda)]);
    });
    const refresh = async (): Promise<void> => {
      const known = this.answer;
      // No worker runs yet.
      await this.#readStored(isNotOlder).catch(report);
      if (this.answer === known) return;
      for (const key of dataKeysOf(this.answer)) session.addDataKey(key);
      session.grant = hexToBytes(this.answer.grant);
      session.facts = this.answer.facts;
    };
    const canRenew = (): Promise<boolean> => this.#canRenew(remuda);
    // An endpoint that calls `access` itself erases no file.
    const eraseFile = async (hash: string): Promise<FileErasure> =>
      (await this.#askOwner(remuda, { eraseFile: hash })).fileErasure ?? "not-erased";
    session.extend({ refresh, canRenew, eraseFile, askOwner: (more) => this.#askOwner(remuda, more) });
    askers.set(session, (authorIds) => this.#askForTab(remuda, authorIds));
    watchRights(remuda, () => this.#isCurrent(remuda));
    watchConnection(remuda, async (signal) => {
      if ((this.#pending || remuda.status.connection === "open") && !(await isDeleted(session))) return;
      // The endpoint may name a successor. Its other failures are not reported, because it usually fails with the provider.
      const error = await this.#ask(remuda, CHECK_TIMEOUT_MS).then(() => null, RemudaError.from);
      if (error && !signal.aborted) await (isFinal(error) ? this.#halt(remuda, error) : haltIfDeleted(remuda));
    });
  }

  /** Concurrent calls share one request. It rejects only once the client has closed or halted. */
  renew(remuda: Remuda): Promise<AccessAnswer> {
    this.#pending ??= this.#retry(remuda).finally(() => {
      this.#pending = undefined;
    });
    return this.#pending;
  }

  /** Asks once who is signed in. It halts the client if that is another user. */
  async checkUser(remuda: Remuda): Promise<AccessAnswer> {
    const answer = await this.#askOrHalt(remuda, CHECK_TIMEOUT_MS);
    await this.#adopt(remuda, answer);
    return answer;
  }

  /** Asks once about authors. */
  lookUp(remuda: Remuda, authorIds: string[]): Promise<SharedAnswer> {
    return this.#pausing(remuda, this.request(LOOKUP_TIMEOUT_MS, { authorIds })).catch(async (thrown: unknown) => {
      const answer = await this.#askLeader(remuda, RemudaError.from(thrown), authorIds);
      return answer ?? Promise.reject(thrown);
    });
  }

  get #isConfirmed(): boolean {
    return !this.held || this.#hasRenewed;
  }

  /** A refusal counts as a change, so that the renewal halts the client or waits for the next sign-in. */
  async #isCurrent(remuda: Remuda): Promise<boolean> {
    if (this.#pending || !this.#isConfirmed || !this.answer.renewalToken) return true;
    const port: Port<"takeHasWritten"> = remuda.port;
    const checking = this.check(CHECK_TIMEOUT_MS, await port.call("takeHasWritten", []));
    const { isCurrent, erasures } = await this.#pausing(remuda, checking).catch((thrown: unknown): Check => {
      const error = RemudaError.from(thrown);
      if (isFinal(error) || isSignedOut(error)) return { isCurrent: false };
      throw thrown;
    });
    // A whole answer has the new number, and is stored for the other tabs. The grant stays in use.
    if (isCurrent && Number(erasures) > (this.answer.facts?.erasures ?? 0)) await this.checkUser(remuda);
    return isCurrent;
  }

  async #askOwner(remuda: Remuda, more: { erase?: EraseRequest; eraseFile?: string }): Promise<AccessAnswer> {
    if (!this.#isConfirmed) throw RemudaError.client("client/access-unreachable", "it has not confirmed the user yet");
    if (more.erase) more.erase.user = this.answer.user;
    return this.#askOrHalt(remuda, TIMEOUT_MS, more);
  }

  #askOrHalt(remuda: Remuda, timeoutMs: number, more?: object): Promise<AccessAnswer> {
    return this.#ask(remuda, timeoutMs, more).catch(async (thrown: unknown) => {
      const error = RemudaError.from(thrown);
      throw isFinal(error) && !remuda.ended ? await this.#halt(remuda, error) : error;
    });
  }

  /** Has the leading tab, whose token may still work, repeat a request that failed with `error`. */
  async #askLeader(remuda: Remuda, error: RemudaError, authorIds?: string[]): Promise<SharedAnswer | undefined> {
    if (!this.hasToken || !this.#isConfirmed || remuda.role === "owner" || !isTokenFault(error)) return undefined;
    const port: Port<"askForTab"> = remuda.port;
    const signal = AbortSignal.timeout(authorIds ? LOOKUP_TIMEOUT_MS : CHECK_TIMEOUT_MS);
    // The caller reports its own error.
    return port.call("askForTab", [authorIds], signal).catch(() => undefined);
  }

  async #askForTab(remuda: Remuda, authorIds?: string[]): Promise<SharedAnswer | undefined> {
    if (!this.#isConfirmed) return undefined;
    const asking = authorIds ? this.request(LOOKUP_TIMEOUT_MS, { authorIds }) : this.checkUser(remuda);
    const { user, streamId, grant, authors } = await asking;
    return user === this.answer.user ? { streamId, grant, authors } : undefined;
  }

  /** Whether the leader has got a new answer for this tab. Its data keys come through the database. */
  async #renewByLeader(remuda: Remuda, error: RemudaError): Promise<boolean> {
    const shared = await this.#askLeader(remuda, error);
    if (!shared) return false;
    await this.#readStored();
    if (this.answer.grant !== shared.grant) return false;
    await this.#use(remuda, this.answer);
    return true;
  }

  async #readStored(judgeInPage?: typeof isNotOlder): Promise<void> {
    const [stored, { answer }] = [await this.cache?.get("current"), this];
    if (!stored || stored.grant === answer.grant) return;
    const isUsable = judgeInPage?.(answer, stored) ?? NOT_OLDER.includes(await this.rules.admit(answer, stored));
    if (this.answer !== answer) return this.#readStored(judgeInPage);
    if (!isUsable) return;
    // After a sign-out of the keys' name, a later tab has another holder key.
    const isOwn = holderKeyOf(stored.grant) === holderKeyOf(answer.grant);
    this.answer = isOwn ? stored : { ...answer, ...(stored.dataKeys && { dataKeys: stored.dataKeys }) };
  }

  /** Only a 401 is reported, because this tab needs no grant yet. An unconfirmed tab is already asking. */
  async #canRenew(remuda: Remuda): Promise<boolean> {
    if (this.#pending) return false;
    return this.#ask(remuda, CHECK_TIMEOUT_MS).then(Boolean, (thrown: unknown) => {
      // A tab with a cookie has begun a renewal, which reports it.
      if (isSignedOut(RemudaError.from(thrown)) && !this.#pending) remuda.report(thrown);
      return false;
    });
  }

  async #retry(remuda: Remuda): Promise<AccessAnswer> {
    const backoff = new Backoff(RETRIES, remuda);
    for (let hasFailed = false; ; hasFailed = true) {
      try {
        const answer = await this.#ask(remuda);
        await this.#adopt(remuda, answer);
        if (hasFailed) setFailing(remuda, false);
        await (await this.held)?.confirm(answer);
        this.#hasRenewed = true;
        return this.answer;
      } catch (thrown) {
        const error = RemudaError.from(thrown);
        // A halt names the way out, so its error comes first.
        if (remuda.status.connection === "closed") throw remuda.ended ?? error;
        // After a 401 the user can still sign in again, for instance in another tab.
        if (isFinal(error)) throw await this.#halt(remuda, error);
        remuda.report(error);
        if (await this.#renewByLeader(remuda, error).catch((failure: unknown) => remuda.report(failure))) {
          setFailing(remuda, false);
          return this.answer;
        }
        const askedMs = retryAfterMs(error);
        // No other tab may ask during a `Retry-After` either.
        setFailing(remuda, askedMs === 0);
        await backoff.wait({ retryAfterMs: askedMs });
      }
    }
  }

  /** Returns an answer for this client's user and stream, with its newest data key. */
  async #ask(remuda: Remuda, timeoutMs?: number, more?: object): Promise<AccessAnswer> {
    // Another tab may get a later key while this answer is on its way.
    const known = this.answer;
    const answer = await this.#pausing(remuda, this.request(timeoutMs, more));
    const admission = await this.rules.admit(known, answer);
    // A client that was signed out meanwhile must not store anything.
    if (remuda.status.connection === "closed") throw RemudaError.client("client/closed");
    if (admission === "other-user") throw RemudaError.client("client/user-changed");
    if (admission === "rolled-back") throw rolledBack();
    if (admission !== "other-stream") return answer;
    // The next client carries the changes to the new stream.
    await (await this.held)?.confirm(answer);
    throw RemudaError.client("client/stream-changed");
  }

  /** After a 401, the client reads and sends nothing until it has another grant. */
  #pausing<T>(remuda: Remuda, asking: Promise<T>): Promise<T> {
    return asking.catch(async (thrown: unknown) => {
      if (!isSignedOut(RemudaError.from(thrown)) || remuda.ended) throw thrown;
      const port: Port<"suspendGrant"> = remuda.port;
      port.call("suspendGrant", [!this.hasToken]).catch((failure: unknown) => remuda.ended || remuda.report(failure));
      await this.#hold(remuda);
      throw thrown;
    });
  }

  /** Anybody may write in a page whose sign-in has ended. Its changes wait until a renewal has confirmed them. */
  async #hold(remuda: Remuda): Promise<void> {
    // The start throws its own failure.
    if (!this.#isConfirmed && !this.hasToken) void Promise.allSettled([this.held?.then((page) => page?.noteRefusal())]);
    if (!this.startHold || !this.#isConfirmed) return;
    this.#hasRenewed = false;
    this.held = this.startHold().catch((thrown: unknown) => void remuda.report(thrown));
    await this.held;
    // A renewal reports its own failure.
    void Promise.allSettled([this.renew(remuda)]);
  }

  async #adopt(remuda: Remuda, answer: AccessAnswer): Promise<void> {
    // Stored first, so that a tab which starts now gets the keys.
    if (this.cache) await storeAnswer(this.cache, answer, this.rules).catch((thrown: unknown) => remuda.report(thrown));
    await this.#use(remuda, answer);
  }

  async #use(remuda: Remuda, answer: AccessAnswer): Promise<void> {
    for (const key of dataKeysOf(answer)) if (!remuda.session.hasDataKey(key.generation)) await remuda.addDataKey(key);
    this.answer = answer;
    remuda.session.facts = answer.facts;
    remuda.dispatchEvent(new Event("facts"));
  }

  async #halt(remuda: Remuda, error: RemudaError): Promise<RemudaError> {
    remuda.report(error);
    const halt = (): Promise<void> => remuda.halt(error);
    const held = error.code === "client/user-changed" ? await this.held : undefined;
    await held?.takeBack(halt).catch((thrown) => remuda.port.isClosed || remuda.report(thrown));
    if (!remuda.ended) await halt();
    await this.afterHalt?.(error);
    return error;
  }
}
