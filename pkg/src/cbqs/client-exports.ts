/** What every entry of the client exports, beside what depends on what it brings along. */
export type { AuthorCertificate, AuthorFields, AuthorsAnswer, Authorship } from "../authors/types.js";
export type { MemberKey, WrappedMemberKey } from "../keys/agreement.js";
export { DeadLetter } from "./dead-letter.js";
export { RemudaError } from "../common/error.js";
export type { ClientCode, ErrorCode, KnownError, RemedyOf } from "../common/error.js";
export type { ConsumeOptions } from "./consume.js";
export { Delivery, GroupIterator, UNDECRYPTABLE } from "./group.js";
export type * from "./group-types.js";
export { generateHolderKey, holderKey } from "../keys/holder-key.js";
export type { HolderKey } from "../keys/holder-key.js";
/** The fixed limits of the protocol, such as the largest payload in bytes. A stream or grant may set lower ones. */
export * as limits from "./limits.js";
export { LiveIterator } from "./live.js";
export type { LiveItem, WithdrawnRecord } from "./live.js";
export type { HistoryOptions } from "./pager.js";
export { persistStorage } from "../runtime/page-life.js";
export type { Persistence } from "../runtime/page-life.js";
export { Remuda } from "./remuda.js";
export type { GroupOptions, RemudaEvents, SubscribeOptions } from "./remuda.js";
export type {
  ExpectedGeneration,
  Hydrated,
  Place,
  Snapshot,
  SnapshotGeneration,
  SnapshotPart,
  SnapshotSigner,
} from "./snapshots.js";
export { Subscription } from "./subscription.js";
export { TailIterator } from "./tail.js";
export { AppendTicket } from "./ticket.js";
export type * from "./types.js";
export type { VoidHandler } from "./void.js";
export type { StoragePath } from "../common/profile.js";
export type { WasmSource } from "../common/wasm.js";
export type { PruneOptions } from "../runtime/retention.js";
export type { AccessAnswer, AccessOptions } from "../access/types.js";
export type { ChainQuery, ChainReader } from "./chain-reader.js";
