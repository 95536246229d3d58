/** `remuda/watchtower`. Node stores in memory, unless the `storage` option names a folder. */
import { openFolder, openSource } from "#platform/storage";
import { load } from "./feeds/load.js";
import { watchtowerApi } from "./watchtower/api.js";
import { Feed } from "./watchtower/feed.js";
import { Journal } from "./watchtower/journal.js";

export { RemudaError } from "./common/error.js";
export type { Feed, FeedEvents } from "./watchtower/feed.js";
export type { SourceEvents } from "./runtime/source.js";
export type * from "./runtime/source-types.js";
export type { FeedPublisher } from "./watchtower/api.js";
export type * from "./watchtower/types.js";

export const { openFeed, feedPublisher, evidence, checkEvidence, deriveContentKey, contentKeyIdentity, wrappedDekAad } = watchtowerApi(
  load,
  (options) => openSource(Feed.open, options),
  (of) => openFolder(of.storage, (profile, release) => Journal.open(profile, of, release)),
);
export type { CustomFeedOptions, FeedQuery, FeedReader } from "./watchtower/reader.js";
