/** `remuda/bps`. Node stores in memory, unless the `storage` option names a folder. */
import { openSource } from "#platform/storage";
import { bpsApi } from "./bps/api.js";
import { Publisher, Subscriber } from "./bps/cohort.js";
import { load } from "./feeds/load.js";

export { RemudaError } from "./common/error.js";
export type * from "./bps/types.js";
export type { Publisher, Subscriber } from "./bps/cohort.js";
export type { SourceEvents } from "./runtime/source.js";
export type * from "./runtime/source-types.js";

export const { openSubscriber, openPublisher, checkUpdate, evidence, checkEvidence, chunkAddress, socAddress, singleOwnerChunk, ownerOf } =
  bpsApi(load, (options) => openSource(Subscriber.open, options), (options) => openSource(Publisher.open, options));
