/** `remuda/bps` in Node.js: what needs no worker. */
import { bpsApi } from "./bps/api.js";
import { load } from "./feeds/load-node.js";

export { RemudaError } from "./common/error.js";
export type * from "./bps/types.js";
export type { Publisher, Subscriber } from "./bps/cohort.js";
export type { SourceEvents } from "./runtime/source.js";
export type * from "./runtime/source-types.js";

export const { openSubscriber, openPublisher, checkUpdate, evidence, checkEvidence, chunkAddress, socAddress, singleOwnerChunk, ownerOf } =
  bpsApi(load);
