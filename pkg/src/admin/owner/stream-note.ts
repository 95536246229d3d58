/**
 * An encrypted note at Remuda's provider about a stream's options, which an application need not pass again.
 * After a loss of the state, it shows that clients must go on signing, or that the owner has chosen no encryption.
 */
import { describe } from "../../common/common-error.js";
import type { StreamRecord } from "../base/types.js";
import { isClosed } from "../state/generation.js";
import type { Owner } from "./owner.js";
import { SealedCopies } from "./sealed-copies.js";

export interface StreamNote {
  encrypted: boolean;
  authors?: { isStrict: boolean };
}

/** No certificate has this id. */
const NOTE_ID = "c".repeat(32);

/** Stores the note unless the provider has it. A provider that cannot store it must still serve its readers. */
export async function storeNote(owner: Owner): Promise<void> {
  const { facts, authors, hasStoredNote } = await owner.state.load();
  if (hasStoredNote || !facts || !owner.state.isDurable) return;
  // Without a note, a stream must be encrypted and has no authors.
  if (facts.encrypted && !authors) return;
  const note: StreamNote = { encrypted: facts.encrypted };
  // The provider may lack the certificates of format 1. After a loss, a strict reader would skip their records.
  if (authors) note.authors = { isStrict: authors.isStrict && authors.format2After === 0 };
  const isStored = await new SealedCopies<StreamNote>(owner).store(NOTE_ID, note).catch((thrown: unknown) => {
    console.warn(`remuda: Only \`state\` knows the options of ${owner.streamId} for now: ${describe(thrown)}`);
  });
  if (!isStored) return;
  await owner.state.change((state) => {
    // Another process may have added authors meanwhile.
    if (Boolean(state.authors) === Boolean(authors)) state.hasStoredNote = true;
  });
}

export async function findNote(owner: Owner, stream: StreamRecord): Promise<StreamNote | null> {
  if (isClosed(stream)) return null;
  const [note = null] = await new SealedCopies<StreamNote>(owner).find([NOTE_ID]);
  return note;
}

/** Gives a state the `authors` option that it has lost. */
export async function recallAuthors(owner: Owner, stream: StreamRecord): Promise<void> {
  if ((await owner.state.load()).authors) return;
  const authors = (await findNote(owner, stream))?.authors;
  if (!authors) return;
  await owner.state.change((state) => {
    state.authors ??= { isStrict: authors.isStrict, removals: [], format2After: 0 };
  });
}
