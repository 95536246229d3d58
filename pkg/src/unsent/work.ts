/** The one description of unsent work, and the operations that each kind of it supplies. */

import type { FormerStream, HeldAction, HeldEntry, SearchResult } from "../cbqs/held.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { Typists } from "../keys/document-rows.js";
import type { UserStore } from "../keys/user-store.js";

export type Kind = "append" | "edit" | "file";

/** One stored item that no provider has confirmed. */
export interface Work {
  kind: Kind;
  /** A lane's id. A file may have a lane's name. It is empty if the item has no lane, or only a client can read it. */
  lane: string;
  /** The item is content that edits build on, so it is no change of the user. */
  isBase?: boolean;
}

/** An item that a client has listed. */
export interface StreamWork extends Work {
  /** The stream whose lane it names. */
  streamId: string;
  /** The unconfirmed page that holds it. */
  page: string | null | undefined;
}

/** All that a sign-out of one user deletes. */
export interface Account {
  store: UserStore;
  typists: Typists;
  /** Gives the lane of each unsent entry in the user's outboxes. A topic's send has an empty one. */
  outboxLanes(): Promise<string[]>;
}

/** The fate of held work. */
export interface Verdicts {
  /** The unconfirmed pages that have started on the client's stream. */
  pages: string[];
  actionOf(page: string): HeldAction;
  /** The endpoint has just given this client its keys, so a missing one will not come. */
  hasAllKeys?: boolean;
  /** By entry, the results of the searches for a copy that have ended. */
  found?: ReadonlyMap<bigint, SearchResult["found"]>;
  moved?: Moved | undefined;
}

/** What a client on a successor stream knows about the outbox entries of earlier streams. */
export interface Moved {
  /** The earlier streams for which these entries are still sealed. */
  formersOf(entries: HeldEntry[]): Promise<FormerStream[]>;
}

/** The storage of one kind of work. Each operation can be repeated, also by two tabs at once. */
export interface WorkStore<Item extends StreamWork> {
  /** Covers all of the user's tenants, and needs no client. */
  listOfUser(account: Account): Promise<Work[]>;
  /** With `isAboutHeld`, it may leave out the items that are neither held nor edits. */
  list(remuda: Remuda, isAboutHeld?: boolean): Promise<Item[]>;
  /** Releases or discards the held items of each page that has a verdict. */
  settle(remuda: Remuda, verdicts: Verdicts): Promise<void>;
  /** An item that is already on its way to the provider stays. */
  discard(remuda: Remuda, work: Item[]): Promise<void>;
}
