/** The exports that both builds of `remuda/admin` share. */
export { RemudaError } from "../common/error.js";
export type { ConfigChanges } from "./base/config.js";
export { defaultConfig } from "./base/config.js";
export type { OwnerKeys } from "./base/keys.js";
export { generateOwnerKeys, withNewAdminKey } from "./base/keys.js";
export type * from "./base/types.js";
export type { MigrateOptions } from "./copies/migrate.js";
export { cancelMigration, migrateStream } from "./copies/migrate.js";
export type { MoveDocumentOptions, MovedDocument } from "./copies/move-document.js";
export { moveDocument } from "./copies/move-document.js";
export type { AccessHandlerOptions } from "./endpoint/access-handler.js";
export { accessHandler } from "./endpoint/access-handler.js";
export type { TopicsTokenOptions } from "./endpoint/topics-token.js";
export { issueTopicsToken } from "./endpoint/topics-token.js";
export type { UnreadHandlerOptions } from "./endpoint/unread.js";
export type { Admission, AuthorLookup } from "./members/access.js";
export type { AdminKeyRotation } from "./members/admin-key.js";
export type { RemovalOptions } from "./members/revocation.js";
export type { DeletedDocument, DocumentName } from "./owner/documents.js";
export type { Erased } from "./owner/erase.js";
export type { ErasedAuthor } from "./owner/erase-author.js";
export type { MovedOriginals } from "./owner/erase-moved.js";
export type { ChainOptions, Submit } from "./provider/chain.js";
export type { GrantRequest, Issuer, Permissions } from "./provider/grants.js";
export type { Backup, StreamUsage } from "./provider/operator.js";
export type { CopyOptions, CopyProgress } from "./records/copy-progress.js";
export type { PostgresPool } from "./state/postgres-store.js";
export { postgresStore } from "./state/postgres-store.js";
export type { Member, MigrationResult, StateStore } from "./state/state.js";
export type {
  CreateStreamOptions,
  LocateOptions,
  OpenStreamOptions,
  OwnerOptions,
  WithDefaults,
} from "./streams/open.js";
export { StreamAdmin } from "./streams/stream.js";
export type { ChangesOptions, TenantChange } from "./tenants/changes.js";
export type { TenantMessage } from "./tenants/message-visit.js";
export type { TenantMessages, TenantMessagesOptions } from "./tenants/messages.js";
export type { DryRunOptions, RecoverOptions, Recovery, RecoveryForecast, RecoveryPlan } from "./tenants/recover.js";
export type { RecoverTenantsOptions, TenantRecovery } from "./tenants/recover-tenants.js";
export type { StreamSet, StreamSetOptions } from "./tenants/stream-set.js";
export type { ListTenantsOptions, Tenant } from "./tenants/tenants.js";
