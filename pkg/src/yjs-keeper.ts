/** Looks after Yjs documents on a server: snapshots for absent authors, and recovery. `yjs` is a peer dependency. */
export { type KeeperOptions, keepDocuments } from "./yjs/keeper.js";
export { type RestoredDocument, readDocumentAt, restoreDocument, type Unreadable } from "./yjs/restore.js";
