/** `remuda/streaming`: topics of a backend over gRPC-Web, durably received, processed and delivered. */
export { RemudaError } from "./common/error.js";
export type * from "./streaming/types.js";
export { openTopics, SyncIncompleteError, topicOf } from "./streaming/topics.js";
export type { Topics, TopicsEvents } from "./streaming/topics.js";
