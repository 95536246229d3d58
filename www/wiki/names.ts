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
/** The fields of a page's blocks, lists, rows and columns. */
export const NODES = "nodes";
/** The origins of a page's moved and restored text. */
export const COPIES = "copies";
/** The characters that members have deleted without moving them. */
export const ERASED = "erased";
/** The characters that members have cut or dragged away. */
export const CUT = "cut";
/** The marks that members have set or cleared. */
export const FORMATS = "formats";
/** How much of their teammates' work the members had received when they edited. */
export const SEEN = "seen";
/** Maps each Yjs client that has typed in a document to its member. */
export const TYPISTS = "typists";
