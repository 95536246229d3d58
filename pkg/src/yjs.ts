/** A Yjs document in a lane of a stream: what `y-websocket` does, verified, durable and offline. `yjs` and `y-protocols` are peer dependencies. */
export { RemudaProvider } from "./yjs/provider.js";
export type { ProviderEvents } from "./yjs/provider.js";
export { Joiner as UpdateReader } from "./documents/message.js";
export { documentHeads } from "./yjs/heads.js";
export type { DocumentHead } from "./yjs/heads.js";
export { lanesOf } from "./yjs/lanes.js";
export type { Lanes } from "./yjs/lanes.js";
export { unsentDocuments } from "./yjs/unsent-documents.js";
export type { Completeness, DocumentAuthor, DurablePlace, ProviderOptions, PublishedSnapshot, Room } from "./yjs/types.js";
export { httpSnapshotStore } from "./cbqs/page/store/store.js";
export type { SnapshotStore } from "./cbqs/store/types.js";
