/** The owner's decisions to erase. The orders that a stream gets follow from them. */

export interface ErasedMessage {
  /** The same in every stream of the tenant. */
  position: string;
  /** Only its first digits, if a restore had lost the message before its erasure. */
  messageId: string;
  atMs: number;
  /** The hashes of its files, for a later call that erases those too. */
  attached?: string[];
  /** The message is a copy, and the place of its original is no longer known. Earlier streams have only its id. */
  lacksOrigin?: true;
  /** Release 0.8.0 stored none. */
  lane?: ErasedLane | undefined;
  /** The author that its edits and reactions name. A record that can have none lacks it, as do those of release 0.8.0. */
  author?: string | null | undefined;
  /** The user who has asked for the erasure. The owner's own has none. */
  askedBy?: string | undefined;
  /** For an edit, a reaction or a repeat: the position of its message. */
  belongsTo?: string | undefined;
  /** The files of a later edit go too. */
  erasesFiles?: true;
  /** No client could read the stream, so its successor erases the edits and reactions. */
  isLaneUnread?: true;
}

/** A message's lane, in a form from which a later stream can create it. */
export type ErasedLane = ({ nonce: string } | { id: string; streamId: string }) & {
  /** The record lies in the companion of that lane. */
  isCompanion?: true;
};

export interface ErasedFile {
  hash: string;
  /** Its lane in the stream that it was erased from. */
  lane: string;
  atMs: number;
  askedBy?: string | undefined;
}

/** Each list only grows, at its end. A stream's state has only the latest entries, and `readErasures` gives all. */
export interface Erasures {
  /** The lanes of deleted documents. A copy leaves them out. */
  deletedLanes?: string[];
  /** When each of `deletedLanes` was deleted. Release 0.7.0 stored no time. */
  deletedAtMs?: Record<string, number>;
  /** The names of deleted documents. */
  deletedDocuments?: string[];
  erasedMessages?: ErasedMessage[];
  erasedFiles?: ErasedFile[];
}

export const LISTS = {
  lanes: "deletedLanes",
  documents: "deletedDocuments",
  messages: "erasedMessages",
  files: "erasedFiles",
} as const satisfies Record<string, keyof Erasures>;

export type ErasureKind = keyof typeof LISTS;

export const KINDS = Object.keys(LISTS) as ErasureKind[];

/** How many entries each list had. Release 0.8.0 counted no `documents`. */
export type ErasureCounts = Partial<Record<ErasureKind, number>>;

/** The key of a list's last page, and how many entries that page and the earlier ones have. */
export interface ArchiveEnd {
  page: string;
  count: number;
}

export type Archived = Partial<Record<ErasureKind, ArchiveEnd>>;

export function countErasures(state: Erasures & { archived?: Archived }): Required<ErasureCounts> {
  const countOf = (kind: ErasureKind): number =>
    (state.archived?.[kind]?.count ?? 0) + (state[LISTS[kind]]?.length ?? 0);
  return {
    lanes: countOf("lanes"),
    documents: countOf("documents"),
    messages: countOf("messages"),
    files: countOf("files"),
  };
}

/** Whether the state has entries beyond these counts that need an order. A document needs only that of its lane. */
export function hasErasures(state: Erasures & { archived?: Archived }, after: ErasureCounts = {}): boolean {
  const counts = countErasures(state);
  return KINDS.some((kind) => kind !== "documents" && counts[kind] > (after[kind] ?? 0));
}

/** Appends the entries that the state's own lists lack. The lanes must be those of its stream. */
export function addErasures(state: Erasures, added: Erasures): void {
  const { erasedMessages = [], erasedFiles = [], deletedLanes = [], deletedDocuments = [], deletedAtMs } = added;
  if (erasedMessages.length > 0)
    state.erasedMessages = appendNew(state.erasedMessages, erasedMessages, ({ position }) => position);
  if (erasedFiles.length > 0) state.erasedFiles = appendNew(state.erasedFiles, erasedFiles, ({ hash }) => hash);
  if (deletedLanes.length > 0) state.deletedLanes = appendNew(state.deletedLanes, deletedLanes, String);
  if (deletedDocuments.length > 0) state.deletedDocuments = appendNew(state.deletedDocuments, deletedDocuments, String);
  if (deletedAtMs && deletedLanes.length > 0) state.deletedAtMs = { ...deletedAtMs, ...state.deletedAtMs };
}

function appendNew<T>(known: T[] | undefined, added: T[], keyOf: (entry: T) => string): T[] {
  const all = [...(known ?? [])];
  const keys = new Set(all.map(keyOf));
  for (const entry of added) {
    if (!keys.has(keyOf(entry))) all.push(entry);
    keys.add(keyOf(entry));
  }
  return all;
}

/** Gives a date to each deleted lane that has none. */
export function dateDeletions(state: Erasures, atMs: number): void {
  if (!state.deletedLanes?.length) return;
  state.deletedAtMs = { ...Object.fromEntries(state.deletedLanes.map((lane) => [lane, atMs])), ...state.deletedAtMs };
}
