/** What every entry of the client exports, beside what depends on what it brings along. */
export type { Access, Rights } from "../cbqs/page/access.js";
export type { AuthorCertificate, AuthorFields, AuthorsAnswer, Authorship } from "../cbqs/author-types.js";
export type { MemberKey, WrappedMemberKey } from "../keys/agreement.js";
export { DeadLetter } from "../cbqs/page/dead-letter.js";
export { RemudaError } from "../common/error.js";
export type { DenialReason } from "../common/failure.js";
export type { ClientCode, ErrorCode, KnownError, RemedyOf } from "../common/error.js";
export type { ConsumeOptions } from "../cbqs/page/consume.js";
export type { ErasedItem, Erasure, ErasureOrderItem } from "../cbqs/erasure-types.js";
export { Delivery, GroupIterator, UNDECRYPTABLE } from "../cbqs/page/group.js";
export type * from "../cbqs/group-types.js";
export { generateHolderKey } from "../keys/holder-key.js";
export { holderKey } from "./stored-keys.js";
export type { HolderKey } from "../keys/holder-key.js";
/** The fixed limits of the protocol, such as the largest payload in bytes. A stream or grant may set lower ones. */
export * as limits from "../cbqs/limits.js";
export { LiveIterator } from "../cbqs/page/live.js";
export type { LiveItem, WithdrawnRecord } from "../cbqs/page/live.js";
export type { Message, Skipped } from "../cbqs/messages/message.js";
export type { Messages, MessagesOptions } from "../cbqs/messages/messages.js";
export type { ListedMessages } from "../cbqs/messages/listed-messages.js";
export type { MessageChange } from "../cbqs/messages/conversation/change-loop.js";
export type { ListedMessage } from "../cbqs/messages/listed-message.js";
export type { Reaction } from "../cbqs/list-types.js";
export type { HistoryOptions } from "../cbqs/page/pager.js";
export { persistStorage } from "../runtime/page-life.js";
export type { Persistence } from "../runtime/page-life.js";
export { Remuda } from "../cbqs/page/remuda.js";
export type { CloseOptions } from "../runtime/unsent-work.js";
export type { GroupOptions, RemudaEvents, SubscribeOptions } from "../cbqs/page/remuda.js";
export type {
  ExpectedGeneration,
  Hydrated,
  Place,
  Snapshot,
  SnapshotGeneration,
  SnapshotPart,
  SnapshotSigner,
} from "../cbqs/snapshots.js";
export { Subscription } from "../cbqs/page/subscription.js";
export { TailIterator } from "../cbqs/page/tail.js";
export { AppendTicket } from "../cbqs/page/ticket.js";
export type * from "../cbqs/types.js";
export type { VoidHandler } from "../cbqs/page/void.js";
export type { StoragePath } from "../common/profile.js";
export type { WasmSource } from "../common/wasm.js";
export type { PruneOptions } from "../runtime/retention.js";
export type { ReadMark, UnreadState } from "../access/read-marks.js";
export type { UnsentCounts } from "../unsent/index.js";
export { fetchUnread } from "../access/unread.js";
export type { AccessAnswer, AccessOptions } from "../access/types.js";
export type { ChainQuery, ChainReader } from "../cbqs/page/chain-reader.js";
