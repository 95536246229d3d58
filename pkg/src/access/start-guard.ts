/** Ties a `connect(url)` in progress to `signOut`. The client has no worker yet, which would hold its user's locks. */

import { abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import { endsWithin } from "../common/scheduling.js";
import { hold, lockName, untilAborted, userLocks } from "../runtime/locks.js";
import { outlastSignOuts } from "../runtime/sign-out-lock.js";
import { setLastUser } from "./cache.js";
import { credentialOf } from "./credential.js";
import { type Refusal, refusedUser } from "./endpoint.js";
import { storeOf, userOf } from "./opener.js";
import { hasClient, pageUser, setPageUser } from "./page-user.js";
import type { LastVisit } from "./start.js";
import type { AccessOptions } from "./types.js";

/** How long a sign-out waits for a token function, which may itself be waiting for that sign-out. */
const TOKEN_MS = 3_000;

/** The starts of this page that have not ended. */
export const starts: Set<StartGuard> = new Set();
/** By database, the subject of this page's latest token. Edits are filed under it before a client is open. */
export const subjects: Map<string, Promise<string | undefined>> = new Map();

const signOutChannel = (database: string): BroadcastChannel => new BroadcastChannel(lockName(database, "sign-outs"));

/** Tells the starts of every tab. A start that does not know its user yet holds none of that user's locks. */
export function announceSignOut(database: string, user: string): void {
  const channel = signOutChannel(database);
  channel.postMessage(user);
  channel.close();
  for (const start of starts) if (start.database === database) start.signedOut(user);
}

export class StartGuard {
  readonly database: string;
  readonly keyName: string;
  readonly #end = new AbortController();
  readonly #done = new AbortController();
  readonly #asked = new AbortController();
  readonly #answered = new AbortController();
  /** By user, whether they have signed out during this start. */
  readonly #watched = new Map<string, boolean>();
  #user: string | undefined;
  #subject: Promise<string | undefined> | undefined;
  #writes: Promise<unknown> | undefined;

  constructor(private readonly options: AccessOptions) {
    this.database = options.database ?? "remuda";
    this.keyName = userOf(options);
  }

  /** Signing out aborts `start` with `client/signed-out`. */
  async run<T>(start: (options: AccessOptions) => Promise<T>): Promise<T> {
    const { options } = this;
    const { signal, user } = options;
    signal?.throwIfAborted();
    signal?.addEventListener("abort", () => this.#end.abort(signal.reason), { signal: this.#done.signal });
    const onToken = (token: string | null | undefined): void => {
      this.#subject = credentialOf(token).then((credential) => credential?.[1]);
      subjects.set(this.database, this.#subject);
      this.#asked.abort();
      options.onToken?.(token);
    };
    starts.add(this);
    // A browser that refuses the channel also refuses storage, and the start reports that.
    void Promise.allSettled([this.#watchOtherTabs()]);
    const watching = Promise.all([this.watch(this.keyName), this.#outlastSignOuts(this.keyName)]);
    if (typeof user === "string") this.name(user);
    try {
      await abortable({ signal: this.#end.signal }, () => watching);
      return await start({ ...options, onToken, signal: this.#end.signal });
    } finally {
      starts.delete(this);
      this.#asked.abort();
      this.#answered.abort();
      void Promise.resolve(this.#writes).then(() => this.#done.abort());
    }
  }

  async #watchOtherTabs(): Promise<void> {
    const channel = signOutChannel(this.database);
    channel.onmessage = ({ data }: MessageEvent<string>): void => this.signedOut(data);
    await untilAborted(this.#done.signal);
    channel.close();
  }

  /** Notices a sign-out of this user, and makes it wait for this start's writes. */
  async watch(user: string): Promise<void> {
    if (this.#watched.has(user)) return;
    this.#watched.set(user, false);
    const { session, presence } = userLocks(this.database, user);
    const done = untilAborted(this.#done.signal);
    const lock = (name: string): Promise<unknown> =>
      hold(navigator.locks, name, { mode: "shared" }, done, () => this.signedOut(user));
    // A worker reports why locks are refused.
    await Promise.allSettled([lock(session)]);
    void Promise.allSettled([lock(presence)]);
  }

  /** Call it only for a user whose data this start needs. A frozen sign-out of another user may still finish. */
  #outlastSignOuts(user: string): Promise<unknown> {
    return Promise.allSettled([outlastSignOuts(navigator.locks, userLocks(this.database, user).session)]);
  }

  /** The start is this user's. Throws if they have signed out meanwhile. */
  name(user: string): void {
    this.#user = user;
    if (this.#watched.get(user)) this.signedOut(user);
    this.#end.signal.throwIfAborted();
    setPageUser(this.database, [this.keyName, user], storeOf(this.options, user));
    if (user !== this.keyName) void this.#outlastSignOuts(user);
    void this.watch(user).then(() => {
      this.#asked.abort();
      this.#answered.abort();
    });
  }

  signedOut(user: string): void {
    this.#watched.set(user, true);
    if (user === this.keyName || user === this.#user) this.#end.abort(RemudaError.client("client/signed-out"));
  }

  writesUntil(writes: Promise<unknown>): void {
    this.#writes = writes;
  }

  /** Resolves once the endpoint has named the user or has failed. */
  async identified(): Promise<void> {
    if (await endsWithin(untilAborted(this.#asked.signal), TOKEN_MS)) await untilAborted(this.#answered.signal);
  }

  setPageUser(user: string | null, isDoubted = false): void {
    setPageUser(this.database, [this.keyName, user, isDoubted], storeOf(this.options, this.keyName));
  }

  /** Notes what a failed request says about the user. `isUnconfirmed` says that the page's client is not sure of its own. */
  async refused(error: RemudaError | undefined, last: LastVisit | undefined, isUnconfirmed = false): Promise<void> {
    if (!last || last.user === this.keyName || this.#end.signal.aborted) return;
    if (hasClient(this.database) && !isUnconfirmed) return;
    const isDenied = error?.code === "client/access-denied";
    const refusal = isDenied ? (error.cause as Refusal | undefined) : undefined;
    const subject = await this.#subject;
    const hasLastToken = subject && subject === last.answer?.credential?.[1];
    const named = refusedUser(error) ?? (hasLastToken ? last.user : undefined);
    const isForbidden = refusal?.status === 403;
    const [, earlier = null] = pageUser(this.database) ?? [];
    if (named) this.setPageUser(named);
    // Somebody is signed in, who may not be the user of this tab's earlier page.
    else if (isForbidden || subject) this.setPageUser(earlier, true);
    else if (isDenied && !earlier) this.setPageUser(null);
    // The caller gets the refusal even if this cannot be stored.
    if ((isForbidden || named) && named !== last.user)
      await Promise.allSettled([setLastUser(storeOf(this.options, this.keyName), last.user, true)]);
  }
}
