/** The exports that both builds of `remuda/admin` share. */
export { RemudaError } from "../common/error.js";
export type { AccessHandlerOptions } from "./access-handler.js";
export { accessHandler } from "./access-handler.js";
export type { ChainOptions, Submit } from "./chain.js";
export type { ConfigChanges } from "./config.js";
export { defaultConfig } from "./config.js";
export type { GrantRequest, Issuer, Permissions } from "./grants.js";
export type { OwnerKeys } from "./keys.js";
export { generateOwnerKeys } from "./keys.js";
export type { MigrateOptions } from "./migrate.js";
export { cancelMigration, migrateStream } from "./migrate.js";
export type { CreateStreamOptions, OpenStreamOptions, OwnerOptions } from "./open.js";
export type { Member, MigrationResult, StateStore } from "./state.js";
export type { Admission } from "./stream.js";
export { StreamAdmin } from "./stream.js";
export type * from "./types.js";
