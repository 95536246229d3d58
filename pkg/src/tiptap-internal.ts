/** The parts of the binding on which the wiki builds its comments, history and search. Any release may change them. */
export { bookmarksAt, positionOf } from "./tiptap/bookmarks.js";
export { shownLayout } from "./tiptap/collaboration.js";
export { afterComposition, readSelection } from "./tiptap/input.js";
export { jsonOf } from "./tiptap/json.js";
export { type Box, blocksIn, Layout, layoutOf, runsIn } from "./tiptap/layout.js";
export { openPage, type Page } from "./tiptap/page.js";
export { patch, patchWords } from "./tiptap/patch.js";
export { discardPassages, type Passage, quoted, showPassages } from "./tiptap/recovery/passages.js";
export { recordTypist, typistOf } from "./tiptap/recovery/typists.js";
export { watchHiddenText } from "./tiptap/recovery/watch.js";
export { isRedraw, isUndo } from "./tiptap/redraw.js";
export { RESTORE } from "./tiptap/steps.js";
export { append, charsOf, keyOf, type Range, type Run } from "./tiptap/stored.js";
