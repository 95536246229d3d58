/** The last answer of an access endpoint. All tabs read it. It is stored wrapped, because it can hold data keys. */
import { RemudaError } from "../common/error.js";
import { jsonObject } from "../common/http.js";
import { transferKey, WRAPPING_KEY } from "../keys/member-vault.js";
import type { Table, UserStore } from "../keys/user-store.js";
import type { Wrapped } from "../keys/wrapping.js";
import { unwrap, wrap } from "../keys/wrapping.js";
import { hasToken, type Token } from "./credential.js";
import { HeldPages } from "./membership/held-pages.js";
import type { AccessAnswer, FormerAnswer, SignIn } from "./types.js";

/** `previous` is the last answer that named another stream. Release 0.4.0 stored changes of unknown authors as `disputed`. */
type Slot = "current" | "previous" | "disputed";

/** Stores the row that `lastUser` reads. */
export function setLastUser(store: UserStore, user: string, isDoubted = false): Promise<void> {
  return store.table().put("user", { version: 1, user, isDoubted });
}

/** The answers in the slot `previous`. */
export function oldestFirst(answer: FormerAnswer | null | undefined): FormerAnswer[] {
  return answer ? [...oldestFirst(answer.before), answer] : [];
}

/** The answers of one endpoint to one user. Signing out deletes them. */
export class AccessCache {
  readonly pages: HeldPages;
  /** The same in all tabs. */
  readonly id: string;
  readonly #answers: Table;

  constructor(
    private readonly store: UserStore,
    url: URL,
  ) {
    this.#answers = store.table(`access:${url.href}:`);
    this.id = store.id + url.href;
    this.pages = new HeldPages(store, url.href);
  }

  /** The caches of all endpoints that have answered this user. */
  static async all(store: UserStore): Promise<AccessCache[]> {
    const urls = (await store.table("access:").names()).map((name) => name.slice(0, name.lastIndexOf(":")));
    return [...new Set(urls)].map((url) => new AccessCache(store, new URL(url)));
  }

  async get(slot: Slot): Promise<AccessAnswer | null> {
    return (await this.#read(slot)).answer;
  }

  /** Stores `answer` as the current one if `admits` agrees. That gets the stored one. */
  async replace(answer: AccessAnswer, admits: (stored: AccessAnswer) => Promise<boolean>): Promise<void> {
    const stored = await this.#read("current");
    if (!stored.answer || (await admits(stored.answer))) await this.put("current", answer, stored.key);
  }

  /** It also returns the key, if that has opened the row. */
  async #read(slot: Slot): Promise<{ answer: AccessAnswer | null; key?: CryptoKey }> {
    const entry = this.#answers.entry(slot);
    const [row, key] = (await this.store.use((rows) => rows.getAll([entry, WRAPPING_KEY]))) as [Wrapped?, CryptoKey?];
    if (!row) return { answer: null };
    const bytes = await unwrap(key as CryptoKey, row, entry).catch(async (thrown: unknown) => {
      await this.delete(slot);
      throw RemudaError.client("client/key-not-kept", "the cached access was deleted; connect again", thrown);
    });
    // Releases through 0.8.0 stored the sign-in as the first cookie.
    const answer = jsonObject(bytes) as (AccessAnswer & { cookies?: SignIn[] }) | null;
    return { answer: answer && { signIn: answer.cookies?.[0], ...answer }, key: key as CryptoKey };
  }

  /** Whether a tab has started on another stream since it used this one. */
  async hasLeft(streamId: string): Promise<boolean> {
    const isFormer = oldestFirst(await this.get("previous")).some((old) => old.streamId === streamId);
    return isFormer && (await this.get("current"))?.streamId !== streamId;
  }

  /**
   * Stores a removal or a deletion, so that it still holds at an offline start.
   * After a 401 for cookies, anybody may make the changes of such a start.
   * After a 401 for the answer's own token, that token no longer confirms a start.
   */
  async noteRefusal({ code, reason }: RemudaError, usesCookie: boolean, token: Token): Promise<void> {
    if (reason === "forbidden") return this.#mark("refusal", "client/access-denied");
    if (code === "client/stream-deleted") return this.#mark("refusal", code);
    if (reason !== "signed-out") return;
    if (usesCookie) return this.#mark("isSignedOut", true);
    const current = await this.get("current");
    if (current?.credential && (await hasToken(current, token)))
      await this.put("current", { ...current, credential: ["", current.credential[1]] });
  }

  async #mark<Name extends keyof AccessAnswer>(name: Name, value: AccessAnswer[Name]): Promise<void> {
    const current = await this.get("current");
    if (current && current[name] !== value) await this.put("current", { ...current, [name]: value });
  }

  /** Whether `migration/` has converted all that earlier releases stored for this user and endpoint. */
  async isMigrated(): Promise<boolean> {
    return Boolean(await this.#answers.get("migrated"));
  }

  setMigrated(): Promise<void> {
    return this.#answers.put("migrated", { version: 1 });
  }

  delete(slot: Slot): Promise<void> {
    return this.#answers.delete(slot);
  }

  async put(slot: Slot, answer: AccessAnswer, key?: CryptoKey): Promise<void> {
    const bytes = new TextEncoder().encode(JSON.stringify(answer));
    const wrapped = await wrap(key ?? (await transferKey(this.store.use)), bytes, this.#answers.entry(slot));
    await this.#answers.put(slot, { version: 1, ...wrapped });
  }
}
