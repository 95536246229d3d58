/** What things are called in the documents. */

/** Where the text of a page is in its document. */
export const TEXT = "text";
/** Where its comments are. */
export const COMMENTS = "comments";
/** The document name of a team wiki's tree. */
export const TREE = "wiki/tree";
/** Erasing a title replaces the tree by its next generation. */
export const treeName = (generation: number): string => (generation === 0 ? TREE : `${TREE}/${generation}`);
/** The map in which a tree announces its next generation. */
export const SUCCESSOR = "successor";
/** One lane holds all files of a space, because its members may read all its pages. */
export const FILES = "wiki/files";
