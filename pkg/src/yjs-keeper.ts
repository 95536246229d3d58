/** Yjs documents on a server: reading, editing, snapshots for absent authors, and recovery. `yjs` is a peer dependency. */

export { editDocument, readDocument } from "./admin/keeper/edit-document.js";
export { type KeeperOptions, keepDocuments } from "./admin/keeper/keep-documents.js";
export {
  type RestoredDocument,
  readDocumentAt,
  restoreDocument,
  type Unreadable,
} from "./admin/keeper/restore-document.js";
