/** `remuda/streaming/mls/worker`: the MLS processor, for the application's worker. */
export { serveMls } from "./streaming/mls/serve.js";
export type { Member, MembershipChange, MlsPolicy } from "./streaming/mls/types.js";
