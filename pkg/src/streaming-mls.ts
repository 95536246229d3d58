/** `remuda/streaming/mls`: end-to-end encrypted groups (MLS, RFC 9420) over gRPC-Web topics. */
export { RemudaError } from "./common/error.js";
export type { MlsClient } from "./streaming/mls/client.js";
export { openMls } from "./streaming/mls/client.js";
export type * from "./streaming/mls/types.js";
