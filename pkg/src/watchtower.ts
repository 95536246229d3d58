/** `remuda/watchtower` in browsers. */
import { load } from "./feeds/load.js";
import { watchtowerApi } from "./watchtower/api.js";

export { RemudaError } from "./common/error.js";
export type { Feed, FeedEvents } from "./watchtower/feed.js";
export type { SourceEvents } from "./runtime/source.js";
export type * from "./runtime/source-types.js";
export type { FeedPublisher } from "./watchtower/api.js";
export type * from "./watchtower/types.js";

export const { openFeed, feedPublisher, evidence, checkEvidence, deriveContentKey, contentKeyIdentity, wrappedDekAad } = watchtowerApi(load);
export type { CustomFeedOptions, FeedQuery, FeedReader } from "./watchtower/reader.js";
