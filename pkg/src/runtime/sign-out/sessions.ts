/** Ties a client to the sessions that were open when it began to start. It may learn its user only later. */
import { RemudaError } from "../../common/error.js";
import type { Profile } from "../../common/profile.js";
import { hasPublishedTombstone } from "../../common/tombstone.js";
import { VAULTS } from "../../keys/member-vault.js";
import { isDurable, type StoreSession } from "../../keys/user-store.js";
import { heard, listen, notify, openChannel } from "./news.js";
import {
  addSession,
  hasEnded,
  type Plan,
  readSessions,
  type SessionId,
  type SessionRow,
  sessionKey,
} from "./registry.js";
import { laterRequests, perform, type Settled, settle, storedRequests } from "./requests.js";
import type { Request } from "./target.js";

const signedOut = (): RemudaError => RemudaError.client("client/signed-out");
const performed = new WeakSet<Request>();

/** Finishes the interrupted sign-outs of a device, and creates no database. Null if it has never stored a session. */
export async function settleIfUsed(profile: Profile): Promise<Settled | null> {
  const all = profile === globalThis ? await globalThis.indexedDB?.databases?.() : [{ name: VAULTS }];
  const isUsed = all?.some(({ name }) => name === VAULTS) || storedRequests(profile).length > 0;
  return isUsed ? settle(profile) : null;
}

export class Sessions {
  readonly database: string;
  readonly isDurable: boolean;
  /** Whether the start has finished a sign-out. Data that was read before {@link ready} may be gone. */
  hasDeleted = false;
  /** The session of the start's user, once that is known. */
  own: UserSession | undefined;
  readonly #byKey = new Map<string, UserSession>();
  readonly #heardBefore = heard.length;
  readonly #isLater = laterRequests();
  /** The keys of the rows whose user has signed out between the start and the read. */
  #missed: string[] = [];
  #reading: Promise<void> | undefined;
  #settled: Settled | null | undefined;

  constructor(
    options: { database?: string | undefined; storage?: unknown },
    readonly profile: Profile = globalThis,
  ) {
    this.database = options.database ?? "remuda";
    this.isDurable = isDurable(options);
  }

  /** Reads the sessions, once. Throws `client/key-store`. */
  ready(): Promise<void> {
    this.#reading ??= this.#read().catch((thrown: unknown) => {
      this.#reading = undefined;
      throw thrown;
    });
    return this.#reading;
  }

  of(user: string): UserSession {
    const key = sessionKey(this.database, `${user}`);
    const session = this.#byKey.get(key) ?? new UserSession(this, key, () => this.#settled, this.#heardBefore);
    this.#byKey.set(key, session);
    return session;
  }

  hasMissed(key: string): boolean {
    return this.#missed.includes(key);
  }

  /** Throws if an interrupted sign-out of this row could not finish. The next attempt to start tries that again. */
  requireFinished(key: string): void {
    const failures = this.#settled?.failures;
    if (!failures?.has(key)) return;
    this.#reading = this.#settled = undefined;
    throw failures.get(key);
  }

  /** Calls `check` whenever a session may have ended. Meanwhile this page also performs the sign-outs of tabs that froze. */
  watch(check: () => void, signal: AbortSignal): void {
    listen(({ request }) => {
      if (!request) return check();
      if (performed.has(request)) return;
      performed.add(request);
      // The caller of `signOut` or the next start meets the same failure, and reports it.
      void Promise.allSettled([perform(request, globalThis).then(() => settle(globalThis))]);
    }, signal);
  }

  async #read(): Promise<void> {
    // A client in memory works where storage is denied. Nobody can have signed out there.
    const reading = this.isDurable ? settle(this.profile) : settleIfUsed(this.profile).catch(() => null);
    if (globalThis.indexedDB) openChannel(this.profile);
    this.#settled = await reading;
    const rows = this.#settled?.rows ?? [];
    this.#missed = rows.filter(({ after }) => after && this.#isLater(after)).map(({ key }) => key);
    this.hasDeleted = Boolean(this.#settled?.hasDeleted);
  }
}

/** One user's session, as one client sees it. */
export class UserSession implements StoreSession {
  #joined: string | undefined;
  #joining: Promise<string | undefined> | undefined;
  #isOver = false;

  constructor(
    readonly sessions: Sessions,
    private readonly key: string,
    private readonly settled: () => Settled | null | undefined,
    private heardBefore: number,
  ) {}

  /** Undefined before the sessions have been read. */
  get known(): SessionId | undefined {
    const settled = this.settled();
    if (settled === undefined) return undefined;
    return this.#joined ?? settled?.rows.find(({ key }) => key === this.key)?.id ?? null;
  }

  get id(): string | undefined {
    return this.known ?? undefined;
  }

  /** The plan of the sign-out that has ended this session, if this page has heard of it. */
  get ending(): Plan | undefined {
    const { known, key, sessions } = this;
    const own = heard.slice(this.heardBefore).filter((it) => it.profile === sessions.profile && it.row.key === key);
    // A tab that wakes may announce an earlier session.
    const isOwn = ({ id, isFirst }: SessionRow): boolean => id === known || (known === null && isFirst === true);
    return own.find(({ row }) => isOwn(row) || this.settled() === null)?.row.ending;
  }

  /** As far as this page knows without a read. */
  get hasEnded(): boolean {
    if (this.settled()?.failures.has(this.key)) return false;
    const isMissed = this.#joined === undefined && this.sessions.hasMissed(this.key);
    this.#isOver ||= isMissed || this.ending !== undefined || hasPublishedTombstone(this.id);
    return this.#isOver;
  }

  /** Throws `client/signed-out`, or why the user's interrupted sign-out cannot finish. */
  requireOpen(): void {
    this.sessions.requireFinished(this.key);
    if (this.hasEnded) throw signedOut();
  }

  /** Returns the id that guards the writes, after storing the session if it is the first. Throws `client/signed-out`. */
  join(): Promise<string | undefined> {
    this.#joining ??= this.#join().finally(() => {
      this.#joining = undefined;
    });
    return this.#joining;
  }

  /** As {@link join}, but it reads the stored row again. Each worker starts with it. */
  async check(): Promise<string | undefined> {
    const { sessions, key } = this;
    await sessions.ready();
    this.requireOpen();
    if (!sessions.isDurable) return undefined;
    if (this.id === undefined) return this.join();
    const row = (await readSessions(sessions.profile)).find((it) => it.key === key);
    return this.#adopt(row ?? (await addSession(key, sessions.profile)));
  }

  refused(): void {
    this.#isOver = true;
    notify();
  }

  /** Moves on to the open session. Only a start that has stored nothing under this name may do that. */
  async renew(): Promise<void> {
    const { rows } = await settle(this.sessions.profile);
    const row = rows.find(({ key }) => key === this.key) ?? (await addSession(this.key, this.sessions.profile));
    [this.#joined, this.#isOver, this.heardBefore] = [row?.id, false, heard.length];
  }

  async #join(): Promise<string | undefined> {
    await this.sessions.ready();
    return this.id ?? this.#adopt(await addSession(this.key, this.sessions.profile));
  }

  #adopt(row: SessionRow | undefined): string | undefined {
    this.#isOver ||= hasEnded(this.known ?? null, row);
    this.requireOpen();
    this.#joined = row?.id;
    return this.#joined;
  }
}

/** Adds the sessions of this moment to the options of a start that first waits for a download. */
export function withSessions<Options extends { database?: string; storage?: unknown }>(options: Options): Options {
  // The start itself refuses what is no object.
  return options && typeof options === "object" ? { ...options, sessions: new Sessions(options) } : options;
}
