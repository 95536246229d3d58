/** The owner's decisions to erase. The orders that a stream gets follow from them. */

export interface ErasedMessage {
  /** The same in every stream of the tenant. */
  position: string;
  messageId: string;
  atMs: number;
  /** The hashes of its files, for a later call that erases those too. */
  attached?: string[];
  /** The message is a copy, and the place of its original is no longer known. Earlier streams have only its id. */
  lacksOrigin?: true;
}

export interface ErasedFile {
  hash: string;
  /** Its lane in the stream that it was erased from. */
  lane: string;
  atMs: number;
}

/** Each list only grows, at its end. */
export interface Erasures {
  /** The lanes of deleted documents. A copy leaves them out. */
  deletedLanes?: string[];
  erasedMessages?: ErasedMessage[];
  erasedFiles?: ErasedFile[];
}

/** How many entries each list had. */
export interface ErasureCounts {
  lanes: number;
  messages: number;
  files: number;
}

export function countErasures({ deletedLanes = [], erasedMessages = [], erasedFiles = [] }: Erasures): ErasureCounts {
  return { lanes: deletedLanes.length, messages: erasedMessages.length, files: erasedFiles.length };
}

export function isEmpty(erasures: Erasures): boolean {
  return Object.values(countErasures(erasures)).every((count) => count === 0);
}

export function erasuresAfter(all: Erasures, counts: ErasureCounts | undefined): Erasures {
  return {
    deletedLanes: all.deletedLanes?.slice(counts?.lanes) ?? [],
    erasedMessages: all.erasedMessages?.slice(counts?.messages) ?? [],
    erasedFiles: all.erasedFiles?.slice(counts?.files) ?? [],
  };
}

/** Adds the messages and files that `state` lacks. Lanes have other ids in each stream, so they are left out. */
export function addErasures(state: Erasures, { erasedMessages = [], erasedFiles = [] }: Erasures): void {
  if (erasedMessages.length > 0)
    state.erasedMessages = appendNew(state.erasedMessages, erasedMessages, ({ position }) => position);
  if (erasedFiles.length > 0) state.erasedFiles = appendNew(state.erasedFiles, erasedFiles, ({ hash }) => hash);
}

function appendNew<T>(known: T[] | undefined, added: T[], keyOf: (entry: T) => string): T[] {
  const all = new Map<string, T>();
  for (const entry of [...(known ?? []), ...added]) if (!all.has(keyOf(entry))) all.set(keyOf(entry), entry);
  return [...all.values()];
}

/** Gives a date to each of these lanes that has none. */
export function dateDeletions(state: { deletedAtMs?: Record<string, number> }, lanes: string[], atMs: number): void {
  if (lanes.length === 0) return;
  state.deletedAtMs = { ...Object.fromEntries(lanes.map((lane) => [lane, atMs])), ...state.deletedAtMs };
}

/** The positions and hashes that are erased. */
export function erasedKeys({ erasedMessages = [], erasedFiles = [] }: Erasures): string[] {
  return [...erasedMessages.map(({ position }) => position), ...erasedFiles.map(({ hash }) => hash)];
}
