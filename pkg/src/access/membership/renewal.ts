/**
 * Keeps an open client's grant and data keys current. This folder runs a membership from its start to its end.
 *
 * 1. A client is confirmed when it is known who its user is. A start from the cache can leave it unconfirmed.
 * 2. An unconfirmed page holds its changes. When the endpoint names the same user, `settler.ts` releases them.
 *    Changes that may be another person's are disputed, and the application or the user decides about them.
 * 3. A running client renews its answer from the endpoint, or takes a newer one that another tab has stored.
 * 4. A 401 pauses the client until its user has signed in again.
 * 5. A final refusal, another user or another stream halts the client. `sign-out.ts` ends the user's session on the device.
 *
 * `remuda::membership` decides when to ask, and what a reply leads to. This file makes the requests, and performs its outputs.
 */

import type { Admission } from "../../cbqs/access-rules.js";
import type { EraseRequest, FileErasure } from "../../cbqs/erasure-types.js";
import type { Ask, EndpointSituation, Output, Purpose } from "../../cbqs/membership-types.js";
import { type EndpointDriver, Membership } from "../../cbqs/page/membership.js";
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { askers, type SharedAnswer } from "../../cbqs/page/shared-answer.js";
import type { DataKey } from "../../cbqs/types.js";
import { RemudaError } from "../../common/error.js";
import { hexToBytes } from "../../common/hex.js";
import type { AccessCache } from "../cache.js";
import { type Check, hasFailedOther, refusedUser, retryAfterMs } from "../endpoint.js";
import { isNotOlder } from "../first-rules.js";
import { holderKeyOf } from "../own-grant.js";
import { type Rules, rolledBack } from "../rules.js";
import type { AccessAnswer } from "../types.js";

/** How long a follower waits for its leader's renewal. */
const RELAY_TIMEOUT_MS = 15_000;

const REFUSALS = {
  Closed: "client/closed",
  OtherUser: "client/user-changed",
  OtherStream: "client/stream-changed",
} as const;

/** Such an answer has the same user and stream, and is from before no rotation or revocation. */
const NOT_OLDER: (Admission | undefined)[] = ["same-rights", "new-rights", "fewer-rights"];

export function dataKeysOf({ dataKeys }: AccessAnswer): DataKey[] {
  return (dataKeys ?? []).map(({ generation, key }) => ({ generation: BigInt(generation), key: hexToBytes(key) }));
}

/** Stores an answer, unless another tab has stored a later key while it was on its way. */
function storeAnswer(cache: AccessCache, answer: AccessAnswer, rules: Rules): Promise<void> {
  return cache.replace(answer, async (stored) => (await rules.admit(stored, answer)) !== "rolled-back");
}

/** The fields that a request adds. */
interface More {
  authorIds?: string[];
  erase?: EraseRequest;
  eraseFile?: string;
}

/** One request and its outcome. */
interface Exchange {
  timeoutMs: number;
  more?: More | undefined;
  answer?: AccessAnswer;
  error?: RemudaError;
  /** The leader's answer, after this tab's request has failed. */
  shared?: SharedAnswer | undefined;
}

/** What a client does with its held changes once the endpoint has named a user. */
export interface Confirmation {
  confirm(answer: AccessAnswer): Promise<void>;
  takeBack(halt: () => Promise<void>): Promise<void>;
  noteRefusal(): void;
}

export class Renewal implements EndpointDriver<Exchange> {
  /** Resolves once `answer` is as new as the grant that another tab last announced. */
  reading: Promise<unknown> | undefined;
  held: Promise<Confirmation | undefined> | undefined;
  /** Runs once a refusal has halted the client. */
  afterHalt: ((error: RemudaError) => Promise<void>) | undefined;
  /** Starts to hold the page's changes. It is set if the next person at this page could be another than its user. */
  startHold: (() => Promise<Confirmation>) | undefined;
  /** Whether the user has started the client or has written, and the endpoint has not heard of it yet. */
  isActive = false;
  #remuda!: Remuda;
  #membership!: Membership<Exchange>;
  /** The wait for the current renewal. */
  #renewing: Promise<AccessAnswer> | undefined;
  #endWait: ((outcome: AccessAnswer | Promise<never>) => void) | undefined;
  /** Resolves to the refusal that has halted the client. */
  #halting: Promise<RemudaError> | undefined;

  constructor(
    public answer: AccessAnswer,
    private readonly request: (timeoutMs: number, more?: object) => Promise<AccessAnswer>,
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
    this.#remuda = remuda;
    this.#membership = new Membership(remuda, this);
    if (this.held) this.#membership.notify({ type: "StartedUnconfirmed" });
    this.#membership.notify({ type: "Changed" });
    const report = (thrown: unknown): unknown => remuda.port.isClosed || remuda.report(thrown);
    // The worker has the grant and keys from the tab that announced them.
    remuda.addEventListener("grant", () => {
      this.reading = this.#readStored().catch(report);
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
    // The machine has reported the failure, if it matters.
    const canRenew = (): Promise<boolean> => this.#ask("Probe").then(Boolean, () => false);
    const askOwner = (more: More): Promise<AccessAnswer> => {
      if (more.erase) more.erase.user = this.answer.user;
      return this.#ask("Act", more);
    };
    // An endpoint that calls `access` itself erases no file.
    const eraseFile = async (hash: string): Promise<FileErasure> =>
      (await askOwner({ eraseFile: hash })).fileErasure ?? "not-erased";
    session.extend({ refresh, canRenew, eraseFile, askOwner });
    askers.set(session, (authorIds) => this.#askForTab(authorIds));
  }

  /** Concurrent calls share one request. It rejects only once the client has closed or halted. */
  renew(): Promise<AccessAnswer> {
    this.#renewing ??= new Promise((resolve) => {
      this.#endWait = resolve;
      this.#membership.notify({ type: "RenewalWanted" });
    });
    return this.#renewing;
  }

  /** Asks once who is signed in. It halts the client if that is another user. */
  checkUser(): Promise<AccessAnswer> {
    return this.#ask("User");
  }

  /** Asks once about authors. */
  async lookUp(authorIds: string[]): Promise<SharedAnswer> {
    const exchange = await this.#exchange(await this.#permit("LookUp"), { authorIds });
    return exchange.shared ?? answerOf(exchange);
  }

  situation(): EndpointSituation {
    return {
      hasEndpoint: true,
      hasToken: this.hasToken,
      canCheck: Boolean(this.answer.renewalToken),
      canHold: Boolean(this.startHold),
      ownerOffsetMs: this.#remuda.session.facts?.offsetMs,
    };
  }

  /** Each output comes with the part of `exchange` that it needs. */
  async perform(output: Output, exchange?: Exchange): Promise<unknown> {
    const remuda = this.#remuda;
    const { report } = this.#membership;
    const port: Port<"suspendGrant" | "setRenewalFailing"> = remuda.port;
    const answer = exchange?.answer as AccessAnswer;
    switch (output.type) {
      case "Ask":
        return void this.#exchange(output).catch(report);
      case "Refuse":
        throw output.name === "RolledBack" ? rolledBack() : RemudaError.client(REFUSALS[output.name]);
      case "Adopt":
        // Stored first, so that a tab which starts now gets the keys.
        if (this.cache) await storeAnswer(this.cache, answer, this.rules).catch(report);
        return this.#use(answer);
      case "Confirm":
        return (await this.held)?.confirm(answer);
      case "Renewed":
      case "Abandon":
        this.#endWait?.(output.type === "Renewed" ? this.answer : this.#throwEnd());
        this.#endWait = this.#renewing = undefined;
        return;
      case "ReplaceGrant":
        // The renewal reports its own failure.
        return void Promise.allSettled([remuda.renew()]);
      case "Suspend":
        // The worker may be replaced before it takes the call.
        remuda.session.setSuspended(true);
        return void port.call("suspendGrant", [output.isSet]).catch(report);
      case "Failing":
        return void port.call("setRenewalFailing", [output.isSet]).catch(report);
      case "Hold":
        this.held = this.startHold?.().catch((thrown: unknown) => void report(thrown));
        return this.held;
      case "NoteRefusal":
        // The start throws its own failure.
        return void Promise.allSettled([this.held?.then((page) => page?.noteRefusal())]);
      case "Report":
        return remuda.report(exchange?.error);
      case "RenewByLeader": {
        const isRenewed = await this.#renewByLeader().catch((thrown: unknown) => void report(thrown));
        return this.#membership.run({ type: "Relayed", isRenewed: Boolean(isRenewed) });
      }
      case "LookUpByLeader": {
        const failed = exchange as Exchange;
        failed.shared = await this.#askLeader(failed.timeoutMs, failed.more?.authorIds);
        return;
      }
      case "Halt":
        this.#halting = this.#halt(exchange as Exchange, output.isSet);
        // The next output ends the wait for a renewal, so this one must not fail.
        return this.#halting.catch(report);
    }
  }

  async #ask(purpose: Purpose, more?: More): Promise<AccessAnswer> {
    return answerOf(await this.#exchange(await this.#permit(purpose), more));
  }

  async #permit(purpose: Purpose): Promise<Ask> {
    const [ask] = await this.#membership.step({ type: "Permits", purpose });
    if (!ask) throw RemudaError.client("client/access-unreachable", "it has not confirmed the user yet");
    return ask as Ask;
  }

  /** Makes one request, and gives its outcome to the machine. */
  async #exchange({ name: purpose, ms: timeoutMs }: Ask, more?: More): Promise<Exchange> {
    const membership = this.#membership;
    const exchange: Exchange = { timeoutMs, more };
    // Another tab may get a later key while this answer is on its way.
    const known = this.answer;
    try {
      if (purpose === "Rights") {
        const { isCurrent, erasures } = await this.#withActivity((hasWritten) => this.check(timeoutMs, hasWritten));
        const hasNewOrders = Number(erasures) > (this.answer.facts?.erasures ?? 0);
        await membership.run({ type: "Checked", isCurrent, hasNewOrders });
      } else {
        exchange.answer = await this.#withActivity((hasWritten) => this.request(timeoutMs, { ...more, hasWritten }));
        await membership.run({ type: "Answered", purpose, known, answer: exchange.answer }, exchange);
      }
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      const fault = {
        code: error.code,
        isForbidden: error.reason === "forbidden",
        hasReply: error.cause instanceof Response,
        namesOtherUser: hasFailedOther(error, known),
        pauseMs: retryAfterMs(error),
      };
      exchange.error = error;
      await membership.run({ type: "Failed", purpose, ...fault }, exchange);
    }
    return exchange;
  }

  /** Each request tells of the user's activity, until one reaches `authorize`. */
  async #withActivity<T>(request: (hasWritten: boolean) => Promise<T>): Promise<T> {
    const remuda = this.#remuda;
    const port: Port<"takeHasWritten"> = remuda.port;
    const hasSent = !remuda.ended && (await port.call("takeHasWritten", []));
    this.isActive ||= hasSent || remuda.hasWrittenOffline;
    remuda.hasWrittenOffline = false;
    const { isActive } = this;
    const result = await request(isActive).catch((thrown: unknown) => {
      // An endpoint that names the user has run `authorize`, although it has failed afterwards.
      if (isActive && refusedUser(RemudaError.from(thrown)) !== undefined) this.isActive = false;
      throw thrown;
    });
    if (isActive) this.isActive = false;
    return result;
  }

  /** Has the leading tab, whose token may still work, repeat a request. */
  #askLeader(timeoutMs: number, authorIds?: string[]): Promise<SharedAnswer | undefined> {
    const port: Port<"askForTab"> = this.#remuda.port;
    // The caller reports its own error.
    return port.call("askForTab", [authorIds], AbortSignal.timeout(timeoutMs)).catch(() => undefined);
  }

  async #askForTab(authorIds?: string[]): Promise<SharedAnswer | undefined> {
    await this.#permit("Act");
    const asking = authorIds ? this.#ask("LookUp", { authorIds }) : this.checkUser();
    const { user, streamId, grant, authors } = await asking;
    return user === this.answer.user ? { streamId, grant, authors } : undefined;
  }

  /** Whether the leader has got a new answer for this tab. Its data keys come through the database. */
  async #renewByLeader(): Promise<boolean> {
    const shared = await this.#askLeader(RELAY_TIMEOUT_MS);
    if (!shared) return false;
    await this.#readStored();
    if (this.answer.grant !== shared.grant) return false;
    await this.#use(this.answer);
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

  async #use(answer: AccessAnswer): Promise<void> {
    const remuda = this.#remuda;
    for (const key of dataKeysOf(answer)) if (!remuda.session.hasDataKey(key.generation)) await remuda.addDataKey(key);
    this.answer = answer;
    remuda.session.facts = answer.facts;
    remuda.dispatchEvent(new Event("facts"));
  }

  async #halt(exchange: Exchange, isForOtherUser: boolean): Promise<RemudaError> {
    const remuda = this.#remuda;
    if (isForOtherUser && exchange.error?.code !== REFUSALS.OtherUser)
      exchange.error = RemudaError.client(REFUSALS.OtherUser);
    const error = exchange.error as RemudaError;
    remuda.report(error);
    const halt = (): Promise<void> => remuda.halt(error);
    const held = isForOtherUser ? await this.held : undefined;
    await held?.takeBack(halt).catch((thrown) => remuda.port.isClosed || remuda.report(thrown));
    if (!remuda.ended) await halt();
    await this.afterHalt?.(error);
    return error;
  }

  /** A halt names the way out, so its error comes first. */
  async #throwEnd(): Promise<never> {
    throw (await this.#halting) ?? this.#remuda.ended ?? RemudaError.client(REFUSALS.Closed);
  }
}

function answerOf({ answer, error }: Exchange): AccessAnswer {
  if (error) throw error;
  return answer as AccessAnswer;
}
