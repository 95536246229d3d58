/** Looks after Yjs documents on a server: snapshots for absent authors, and recovery. `yjs` is a peer dependency. */

export { type RestoredDocument, readDocumentAt, restoreDocument, type Unreadable } from "./admin/restore-document.js";
export { type KeeperOptions, keepDocuments } from "./yjs/keeper.js";
