/** The pages that started before the endpoint had confirmed their user. Each has a row, and holds a lock while it is open. */

import type { Table, UserStore } from "../../keys/user-store.js";
import type { SignIn } from "../types.js";

/** The row of one page. */
export interface HeldPage {
  streamId: string;
  /** The user of the cached answer. */
  user: string | undefined;
  sinceMs: number;
  /** Whether the application or a confirmation has established that the changes are that user's. */
  isKnown: boolean;
  /** The sign-in of the cached answer. */
  signIn?: SignIn | undefined;
  /** The page has taken a change after a 401. */
  isSignedOut?: boolean;
  /** The page had a cookie and a network, so another user may have signed in just before it started. */
  mayBeForeign?: boolean | undefined;
  /** The endpoint has named another user since the page started. */
  isContested?: boolean;
  /** The user has left the question about this closed page open. */
  isDisputed?: boolean;
  /** It is stored first, so any tab can finish the work. */
  verdict?: "release" | "discard";
}

export interface ListedPage {
  page: string;
  /** The page's access endpoint. Several of them can name one stream, and so share an outbox. */
  url: string;
  isOpen: boolean;
  row: HeldPage;
}

export const pageLock = (page: string): string => `remuda/held/${page}`;

/** The changes of such a page may be another user's. They are neither shown nor sent until the user claims them. */
export function isSetAside({ isKnown, mayBeForeign, isContested, isDisputed }: HeldPage): boolean {
  return Boolean(!isKnown && (isDisputed || (mayBeForeign && isContested)));
}

/** Releases through 0.8.0 stored the page's cookies. The first of them is the sign-in, if there was a `sessionId`. */
type StoredPage = HeldPage & { credentials?: { confirmed: SignIn[] } };

/** Their rows lack `mayBeForeign` after a 401. So do all of release 0.5.0, which did not note another user's visit. */
function fromStored({ credentials, ...row }: StoredPage): HeldPage {
  if (!credentials) return row;
  return { signIn: credentials.confirmed[0], isSignedOut: row.mayBeForeign === undefined, ...row };
}

/** The rows of one user. */
export class HeldPages {
  readonly #rows: Table;

  constructor(
    private readonly store: UserStore,
    readonly url: string,
  ) {
    this.#rows = store.table("held:");
  }

  /** Those of all endpoints. */
  async list(): Promise<ListedPage[]> {
    const { locks } = this.store.profile.navigator;
    const all: ListedPage[] = [];
    for (const name of await this.#rows.names()) {
      const [url = "", page = ""] = name.split("\n");
      const isOpen = await locks.request(pageLock(page), { mode: "shared", ifAvailable: true }, (lock) => !lock);
      const row = await this.#rows.get<StoredPage>(name);
      if (row) all.push({ page, url, isOpen, row: fromStored(row) });
    }
    return all;
  }

  put(page: string, row: HeldPage, url: string = this.url): Promise<void> {
    return this.#rows.put(`${url}\n${page}`, { version: 1, ...row });
  }

  delete(page: string): Promise<void> {
    return this.#rows.delete(`${this.url}\n${page}`);
  }

  async noteSignedOut(page: string): Promise<void> {
    const row = await this.#rows.get<HeldPage>(`${this.url}\n${page}`);
    if (row) await this.put(page, { ...row, isSignedOut: true });
  }

  /** The endpoint has named another user than the cached one. */
  async contest(): Promise<void> {
    for (const { page, url, row } of await this.list()) await this.put(page, { ...row, isContested: true }, url);
  }
}
