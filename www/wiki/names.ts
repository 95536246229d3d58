/** What things are called in the documents. */

/** Where the text of a page is in its document. */
export const TEXT = "text";
/** Where its comments are. */
export const COMMENTS = "comments";
/** The document name of a team wiki's tree. */
export const TREE = "wiki/tree";
