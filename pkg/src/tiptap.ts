/** Binds Tiptap to a Yjs document. `@tiptap/core`, `@tiptap/pm` and `yjs` are peer dependencies. */
export { type CaretUser, CollaborationCaret, type CollaborationCaretOptions } from "./tiptap/carets.js";
export { Collaboration, type CollaborationOptions } from "./tiptap/collaboration.js";
export { documentJSON } from "./tiptap/document-json.js";
export type { HiddenText } from "./tiptap/recovery/offer.js";
