/** Ties a `connect(url)` in progress to `signOut`. The start may not know its user yet. */

import { RemudaError } from "../../common/error.js";
import { endsWithin } from "../../common/scheduling.js";
import { page } from "../../documents/database.js";
import { untilAborted } from "../../runtime/locks.js";
import type { Sessions } from "../../runtime/sign-out/sessions.js";
import { setLastUser } from "../cache.js";
import { credentialOf } from "../credential.js";
import { refusedUser } from "../endpoint.js";
import { hasClient, pageUser, setPageUser } from "../membership/page-user.js";
import type { AccessOptions } from "../types.js";
import { storeOf, userOf } from "./opener.js";
import type { LastVisit } from "./start.js";

/** How long a sign-out waits for a token function, which may itself be waiting for that sign-out. */
const TOKEN_MS = 3_000;

/** The starts of this page that have not ended. */
export const starts: Set<StartGuard> = new Set();
/** By database, the subject of this page's latest token. Edits are filed under it before a client is open. */
export const subjects: Map<string, string | undefined> = new Map();

export class StartGuard {
  readonly database: string;
  readonly keyName: string;
  /** This page has called `signOut` during the start. */
  isLeaving = false;
  /** The user whose session the start has joined. */
  user: string | undefined;
  readonly #end = new AbortController();
  readonly #done = new AbortController();
  readonly #asked = new AbortController();
  readonly #answered = new AbortController();
  /** The device's last user. */
  #expected: string | undefined;
  #subject: Promise<string | undefined> | undefined;
  /** The id under which this page files its early edits. */
  #typist: string | undefined;

  constructor(
    private readonly options: AccessOptions,
    private readonly sessions: Sessions,
  ) {
    this.database = options.database ?? "remuda";
    this.keyName = userOf(options);
  }

  /** Whether the endpoint has named the user. */
  get isIdentified(): boolean {
    return this.#answered.signal.aborted;
  }

  /** Signing out aborts `start` with `client/signed-out`. */
  async run<T>(start: (options: AccessOptions) => Promise<T>): Promise<T> {
    const { options } = this;
    const { signal, user } = options;
    signal?.throwIfAborted();
    signal?.addEventListener("abort", () => this.#end.abort(signal.reason), { signal: this.#done.signal });
    const onToken = (token: string | null | undefined): void => {
      this.#subject = credentialOf(token).then((credential) => {
        this.#typist = credential?.[1];
        subjects.set(this.database, this.#typist);
        return this.#typist;
      });
      this.#asked.abort();
      options.onToken?.(token);
    };
    starts.add(this);
    try {
      this.sessions.watch(() => this.#endIfSignedOut(), this.#done.signal);
      if (typeof user === "string") this.name(user);
      return await start({ ...options, onToken, signal: this.#end.signal });
    } catch (thrown) {
      // A document repeats a failed start, and must not do so after a sign-out.
      this.#endIfSignedOut();
      throw this.#end.signal.aborted ? this.#end.signal.reason : thrown;
    } finally {
      starts.delete(this);
      for (const controller of [this.#asked, this.#answered, this.#done]) controller.abort();
    }
  }

  expect(user: string): void {
    this.#expected = user;
  }

  /** The start is this user's. Throws if they have signed out meanwhile. */
  name(user: string): void {
    const session = this.sessions.of(user);
    this.sessions.own = session;
    this.#endIfSignedOut();
    this.#end.signal.throwIfAborted();
    session.requireOpen();
    this.user = user;
    setPageUser(this.database, [this.keyName, user], storeOf(this.options, user), session);
    this.#asked.abort();
    this.#answered.abort();
  }

  #endIfSignedOut(): void {
    const { own } = this.sessions;
    const hasEnded = own ? own.hasEnded : this.#mayBeSignedOut();
    if (hasEnded) this.#end.abort(RemudaError.client("client/signed-out"));
  }

  /** A start without a user waits for the endpoint to name one, unless it holds early edits that the sign-out has claimed. */
  #mayBeSignedOut(): boolean {
    const endings = [this.keyName, this.#expected ?? this.keyName].map((name) => this.sessions.of(name).ending);
    const hasEdits = page.earlyEditors.size > 0;
    return endings.some((it) => it && (this.isLeaving || (hasEdits && it.typists.includes(this.#typist))));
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
    const subject = await this.#subject;
    const hasLastToken = subject && subject === last.answer?.credential?.[1];
    const named = refusedUser(error) ?? (hasLastToken ? last.user : undefined);
    const isForbidden = error?.reason === "forbidden";
    const [, earlier = null] = pageUser(this.database) ?? [];
    if (named) this.setPageUser(named);
    // Somebody is signed in, who may not be the user of this tab's earlier page.
    else if (isForbidden || subject) this.setPageUser(earlier, true);
    else if (isDenied && !earlier) this.setPageUser(null);
    // The caller gets the refusal even if this cannot be stored.
    if ((isForbidden || named) && named !== last.user)
      await Promise.allSettled([setLastUser(storeOf(this.options, this.keyName, last.user), last.user, true)]);
  }
}
