/** `remuda/bps`. In Node a subscriber stores in memory by default, and a publisher needs the `storage` option. */
import { openSource, requireStorage } from "#platform/storage";
import { bpsApi } from "./bps/api.js";
import { Publisher, Subscriber } from "./bps/cohort.js";
import type { PublisherOptions } from "./bps/types.js";
import { load } from "./feeds/load.js";

export { RemudaError } from "./common/error.js";
export type * from "./bps/types.js";
export type { Publisher, Subscriber } from "./bps/cohort.js";
export type { SourceEvents } from "./runtime/source.js";
export type * from "./runtime/source-types.js";

async function startPublisher(options: PublisherOptions): Promise<Publisher> {
  // With `nextIndex`, the application records the used indexes itself.
  if (options?.nextIndex === undefined) requireStorage(options, "no later publisher uses this key and topic");
  return openSource(Publisher.open, options);
}

export const { openSubscriber, openPublisher, checkUpdate, evidence, checkEvidence, chunkAddress, socAddress, singleOwnerChunk, ownerOf } =
  bpsApi(load, (options) => openSource(Subscriber.open, options), startPublisher);
