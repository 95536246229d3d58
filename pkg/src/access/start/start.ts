/** Performs a start: opens the client, stores the answer, and takes over what earlier pages and streams have left. */

import type { Remuda } from "../../cbqs/page/remuda.js";
import { type Hold, newHold } from "../../cbqs/page/session.js";
import type { ConnectOptions } from "../../cbqs/types.js";
import { abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import { hexToBytes } from "../../common/hex.js";
import { isDurable } from "../../keys/user-store.js";
import { AccessCache, oldestFirst, setLastUser } from "../cache.js";
import type { Token } from "../credential.js";
import { type Check, checkAccess, provesDeletion, requestAccess, TIMEOUT_MS } from "../endpoint.js";
import { askInDialog } from "../membership/disputes.js";
import { isSetAside, type ListedPage } from "../membership/held-pages.js";
import { Renewal } from "../membership/renewal.js";
import { Settler } from "../membership/settler.js";
import { UnconfirmedPage } from "../membership/unconfirmed-page.js";
import { announceOtherUser, watchHeld } from "../membership/watch-held.js";
import { renewalTagOf } from "../own-grant.js";
import { FIRST_RULES, type Rules, rulesOf } from "../rules.js";
import { loadFollow } from "../succession/load-follow.js";
import type { AccessAnswer, AccessOptions, FirstRead, FormerAnswer, PageStart } from "../types.js";
import type { FirstAnswer } from "./first-answer.js";
import { migrateHeldWork } from "./migration/migrate.js";
import { setAside } from "./migration/set-aside.js";
import { type Opener, readNoChain, storeOf, userOf } from "./opener.js";
import type { StartGuard } from "./start-guard.js";
import { knowsUser, usesCookie } from "./start-plan.js";

/** What the device had stored for its last user, before the endpoint was asked. */
export interface LastVisit {
  user: string;
  /** Whether the device has a row that names this user, and the endpoint has refused nobody else since. */
  isCertain: boolean;
  cache: AccessCache;
  answer: AccessAnswer | null;
  pages: ListedPage[];
}

interface Given extends FirstAnswer {
  last: LastVisit | undefined;
  pageStart: PageStart;
  firstRead: FirstRead | undefined;
  guard: StartGuard | undefined;
  forgetTenant: ForgetTenant;
}

/**
 * Deletes the data of a deleted tenant, unless it has unsent work that the user has not heard of.
 * Returns `error`, or one that also names that work. `halted` is the open client that has learned of the deletion.
 */
export type ForgetTenant = (
  opener: Opener,
  cache: AccessCache,
  error: RemudaError,
  halted?: Remuda,
) => Promise<RemudaError>;

export class Start {
  readonly #options: AccessOptions;
  readonly #user: string;
  readonly #cache: AccessCache | null;
  readonly #rules: Rules = rulesOf(() => this.#opening);
  readonly #renewal: Renewal;
  readonly #opening: Promise<Remuda>;
  /** Whether an earlier page has got a 401 since the cached answer. */
  readonly #wasSignedOut: boolean;
  /** Resolves once the endpoint has answered a client that started from the cache. */
  #confirmed: Promise<void> | undefined;
  /** The failures so far, while the caller cannot listen yet. */
  #early: unknown[] | undefined = [];

  constructor(
    private readonly opener: Opener,
    private readonly given: Given,
  ) {
    const { options, url } = opener;
    this.#options = options;
    this.#wasSignedOut = usesCookie(options) && Boolean(given.answer.isSignedOut);
    this.#user = userOf(options, given.answer);
    this.#cache = isDurable(options) ? new AccessCache(storeOf(options, this.#user), url) : null;
    this.#renewal = new Renewal(
      given.answer,
      this.#request,
      this.#check,
      this.#rules,
      this.#cache,
      Boolean(options.token),
    );
    this.#renewal.isActive = given.plan !== "endpoint";
    this.#renewal.afterHalt = (error) => this.#forgetIfDeleted(error);
    this.#offerFirstRead();
    this.#opening = this.#open();
  }

  async run(): Promise<Remuda> {
    const events: Event[] = [];
    const keep = (event: Event): number => events.push(event);
    const switching = this.#switchUser().catch(this.#report);
    const starting = this.#opening.then(async (remuda) => {
      remuda.addEventListener("failure", keep);
      if (!this.#options.offline) this.#attach(remuda);
      await switching;
      return this.#takeOver(remuda).catch((thrown: unknown) => Promise.reject(RemudaError.from(thrown)));
    });
    if (this.given.plan === "stored-unconfirmed") this.#renewal.held = starting;
    if (this.given.plan !== "endpoint" && !this.#options.offline) this.#confirmed = this.#confirm();
    // The renewal reports its own failure, and `starting` throws that of the start.
    void Promise.allSettled([this.#confirmed]);
    await abortable(this.#options, () => starting).catch((thrown) => {
      void Promise.allSettled([starting, this.#opening.then((remuda) => remuda.close())]);
      throw thrown;
    });
    const remuda = await this.#opening;
    remuda.removeEventListener("failure", keep);
    for (const event of events) setTimeout(() => remuda.dispatchEvent(event));
    const failures = this.#early ?? [];
    this.#early = undefined;
    failures.forEach(this.#report);
    return remuda;
  }

  #attach(remuda: Remuda): void {
    this.#renewal.attach(remuda);
    remuda.addEventListener("failure", ({ detail }) => {
      if (this.#cache && detail.failure.code === "client/data-lost") this.#storeAgain(remuda).catch(this.#report);
    });
  }

  /**
   * Other tabs need this client's keys, and an offline start its answer and its user.
   * The data may have been cleared at a sign-out, so the endpoint must name the user first. The renewal stores that answer.
   */
  async #storeAgain({ session }: Remuda): Promise<void> {
    const options = this.#options;
    await this.#renewal.renew();
    await this.opener.keys.storeAgain(session.store.session);
    if (this.given.last) await setLastUser(storeOf(options, userOf(options), this.#user), this.#user);
  }

  /** A failure is emitted only after `connect` has resolved, so that the caller has added its listeners. */
  readonly #report = (thrown: unknown): void => {
    if (this.#early) this.#early.push(thrown);
    else void this.#opening.then((remuda) => setTimeout(() => remuda.ended || remuda.report(thrown)));
  };

  readonly #request = async (timeoutMs = TIMEOUT_MS, more?: object, rules = this.#rules): Promise<AccessAnswer> => {
    const { url, keys, options } = this.opener;
    const { answer, last, plan, guard } = this.given;
    const isUnconfirmed = plan === "stored-unconfirmed" && (await this.#opening).session.hold?.isActive;
    // The stream's id and the member's tag let the endpoint tell a removed member from one who is not signed in.
    const body = { ...keys.publicKeys, renews: renewalTagOf(answer.grant), ...more };
    const fresh = await this.#noteRefusal((onToken) =>
      requestAccess({ url, options, rules }, body, timeoutMs, this.#renewal.answer, onToken),
    ).catch(async (error) => {
      if (isUnconfirmed) await guard?.refused(error, last, true);
      throw error;
    });
    if (fresh.user === answer.user) return fresh;
    if (isUnconfirmed) guard?.setPageUser(userOf(options, fresh));
    await this.#cache?.pages.contest().catch(this.#report);
    return fresh;
  };

  readonly #check = (timeoutMs: number, hasWritten: boolean): Promise<Check> => {
    const { url, keys, options } = this.opener;
    const body = { ...keys.publicKeys, hasWritten };
    return this.#noteRefusal((onToken) =>
      checkAccess({ url, options, rules: this.#rules }, body, timeoutMs, this.#renewal.answer, onToken),
    );
  };

  /** Makes a request, and stores its refusal for later starts. */
  #noteRefusal<T>(request: (onToken: (token: Token) => void) => Promise<T>): Promise<T> {
    let token: Token;
    const asking = request((sent) => {
      token = sent;
    });
    return asking.catch(async (error: RemudaError) => {
      const hasCookie = usesCookie(this.#options);
      if (hasCookie && error.reason === "signed-out") this.#renewal.answer.isSignedOut = true;
      await this.#cache?.noteRefusal(error, hasCookie, token).catch(this.#report);
      throw error;
    });
  }

  async #forgetIfDeleted(error: RemudaError): Promise<void> {
    if (!this.#cache || !provesDeletion(error, this.given.answer)) return;
    const remuda = await this.#opening;
    const explained = await this.given.forgetTenant(this.opener, this.#cache, error, remuda);
    if (explained !== error) remuda.report(explained);
  }

  #offerFirstRead(): void {
    const { answer, plan, firstRead } = this.given;
    const { readChain, providerKey = answer.providerKey } = this.#options;
    const { facts } = answer;
    // A real chain or the application's own reader names the keys otherwise. A successor stream has other lanes.
    const isPlain = facts?.class === "fast" && !answer.redirection && !readChain;
    if (firstRead && isPlain && plan === "endpoint" && facts.providerKey === providerKey)
      firstRead.access = {
        answer,
        facts,
        lookUp: (authorIds) => this.#request(TIMEOUT_MS, { authorIds }, FIRST_RULES),
      };
  }

  #open(): Promise<Remuda> {
    const { answer, plan, last } = this.given;
    const { offline, onDisputed = askInDialog } = this.#options;
    const hold = plan === "stored-unconfirmed" ? holdBeside(last?.pages) : undefined;
    if (offline) return this.opener.open(answer, { hold, readChain: readNoChain, isRefused: Boolean(answer.refusal) });
    const { holder, memberKey } = this.opener.keys;
    const renewed = (name: "grant" | "keyGrant") => async (): Promise<Uint8Array> =>
      hexToBytes((await this.#opening.then(() => this.#renewal.renew()))[name] ?? "");
    const more: Partial<ConnectOptions> = { hold, renewGrant: renewed("grant"), answeredAtMs: Date.now() };
    if (!hold && answer.signedInAtMs !== undefined) more.signedInAtMs = answer.signedInAtMs;
    // Storage that the application has named has its own keys, and may hold the appends of several users.
    if (this.#cache && this.#options.user === undefined) more.certificate = answer.authors?.certificates[0];
    // An endpoint that names no user has only one.
    if (answer.user !== undefined) more.askUser = onDisputed;
    if (answer.keyGrant && !answer.hasAllKeys)
      more.keyStream = { memberKey, grant: hexToBytes(answer.keyGrant), renewGrant: renewed("keyGrant") };
    if (hold) {
      more.signer = async (message: Uint8Array) => {
        await this.#confirmed;
        return new Uint8Array(await crypto.subtle.sign("Ed25519", holder.privateKey, new Uint8Array(message)));
      };
    } else {
      // A later start may need it offline, or after a deploy. That start reports a failure.
      more.delay = () => void Promise.allSettled([loadFollow()]);
    }
    return this.opener.open(answer, more, this.#renewal);
  }

  async #confirm(): Promise<void> {
    const remuda = await this.#opening;
    const { grant } = await this.#renewal.renew();
    remuda.shareAccess(hexToBytes(grant)).catch(this.#report);
  }

  /** It does not wait for the client, because a sign-out in another tab must find the new user. */
  async #switchUser(): Promise<void> {
    const { last, plan, answer } = this.given;
    const options = this.#options;
    if (!last || plan !== "endpoint") return;
    if (last.user !== this.#user || (last.answer && last.answer.user !== answer.user)) {
      if (!options.token) announceOtherUser(storeOf(options, last.user));
      if (last.pages.length > 0 || last.answer) await last.cache.pages.contest().catch(this.#report);
      if (last.answer?.unconfirmed) await this.#setAside(last.answer, last.cache).catch(this.#report);
    }
    options.signal?.throwIfAborted();
    if (!last.isCertain || last.user !== this.#user)
      await setLastUser(storeOf(options, userOf(options), this.#user), this.#user);
  }

  async #setAside(cached: AccessAnswer, cache: AccessCache): Promise<void> {
    await this.#opening;
    await setAside(cached, cache, this.opener.openOffline);
  }

  async #takeOver(remuda: Remuda): Promise<UnconfirmedPage | undefined> {
    const { answer, plan, pageStart } = this.given;
    const { openOffline, options } = this.opener;
    const cache = this.#cache;
    const settler = cache
      ? new Settler({ remuda, answer, cache, options, openOffline, report: this.#report })
      : undefined;
    if (cache && plan === "endpoint") await this.#storeAnswer(remuda, cache);
    const [previous, isMigrated, pages] = await Promise.all([
      options.offline ? undefined : cache?.get("previous").catch(this.#report),
      cache?.isMigrated().catch(this.#report),
      cache?.pages.list().catch(this.#report),
    ]);
    const hasFollowed = await this.#follow(remuda, options.offline ? undefined : settler, previous || null);
    if (!settler) return undefined;
    if (!isMigrated) await migrateHeldWork(settler.settling).catch(this.#report);
    const mayHaveWork = hasFollowed || !isMigrated || pages?.length !== 0;
    if (mayHaveWork) await this.#settle(settler, hasFollowed).catch(this.#report);
    options.signal?.throwIfAborted();
    // A tab that has just woken has not heard of a sign-out yet.
    remuda.session.stored.requireOpen();
    const { hold } = remuda.session;
    const isKnown = knowsUser(options, answer.user);
    const doubts = {
      isKnown,
      mayBeForeign: pageStart.mayBeForeign,
      signIn: answer.signIn,
      isSignedOut: this.#wasSignedOut,
    };
    const page = hold && (await UnconfirmedPage.open(settler, hold, doubts));
    if (!options.offline) watchHeld(settler, this.#renewal);
    if (!isKnown && !options.token) this.#renewal.startHold = () => this.#startHold(settler);
    return page;
  }

  async #startHold(settler: Settler): Promise<UnconfirmedPage> {
    const hold = holdBeside(await settler.pages());
    const { signIn } = this.#renewal.answer;
    // A held change needs its page's row.
    const page = await UnconfirmedPage.open(settler, hold, { isKnown: false, signIn, isSignedOut: true });
    settler.settling.remuda.session.hold = hold;
    return page;
  }

  async #storeAnswer(remuda: Remuda, cache: AccessCache): Promise<void> {
    const { answer, last } = this.given;
    // The next start cannot use such an answer without the module.
    const isMove = answer.redirection || (last?.answer && last.answer.streamId !== answer.streamId);
    if (isMove) await loadFollow().catch(this.#report);
    this.#options.signal?.throwIfAborted();
    await remember(cache, answer).catch(this.#report);
    if (remuda.role === "follower") remuda.shareAccess().catch(this.#report);
  }

  /** Returns whether the endpoint has had another stream. */
  async #follow(remuda: Remuda, settler: Settler | undefined, previous: FormerAnswer | null): Promise<boolean> {
    const { answer } = this.given;
    const hasMoved = Boolean(answer.redirection || previous);
    if (hasMoved) await (await loadFollow()).follow(remuda, answer, settler);
    const { session } = remuda;
    const isOfTenant = ({ streamId }: AccessAnswer): boolean =>
      streamId === answer.streamId || session.predecessors.includes(streamId);
    session.extend({ hasOtherTenant: !oldestFirst(previous).every(isOfTenant) });
    return hasMoved;
  }

  async #settle(settler: Settler, hasFollowed: boolean): Promise<void> {
    const { answer, plan, last } = this.given;
    const pages = await settler.pages();
    if (pages.length === 0 && !hasFollowed) return;
    // An answer says nothing about a page that has started after its request.
    const isEarlier = ({ page }: ListedPage): boolean =>
      last?.user !== this.#user || last.pages.some((it) => it.page === page);
    const earlier = pages.filter((it) => !it.isOpen || (plan === "endpoint" && isEarlier(it)));
    if (plan !== "stored-unconfirmed" && !this.#options.offline)
      await settler.judge(answer, earlier, () => true).catch(this.#report);
    await settler.apply(plan === "endpoint");
  }
}

function holdBeside(pages: readonly ListedPage[] = []): Hold {
  const hidden = pages.filter(({ row }) => isSetAside(row) || row.verdict === "discard");
  return newHold(hidden.map(({ page }) => page));
}

/** Caches an answer, and keeps the last answer for each earlier stream. */
function remember(cache: AccessCache, answer: AccessAnswer): Promise<void> {
  return cache.replace(answer, async (current) => {
    if (current.streamId !== answer.streamId) {
      const former: FormerAnswer = { ...current, before: await cache.get("previous") };
      await cache.put("previous", former);
    }
    return (await FIRST_RULES.admit(current, answer)) !== "rolled-back";
  });
}
