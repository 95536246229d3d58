/** Files that are too large for a record: encrypted in the client, stored by the provider, and verified when read. */
export { getFile, getFileBlob } from "./files/download.js";
export { type FileReference, MAX_FILE_BYTES } from "./files/format.js";
export { deleteFile, type ListFilesOptions, listFiles, type StoredFile } from "./files/manage.js";
export { type FileQueue, type FileQueueOptions, fileQueue, type QueuedFile } from "./files/queue.js";
export type { FileProgress, FileRequestOptions, TransferOptions } from "./files/transfer.js";
export { type PutFileOptions, putFile } from "./files/upload.js";
