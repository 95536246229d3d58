/** `remuda/watchtower/recovery` in Node.js. */
import { recoveryApi } from "./watchtower/recovery-api.js";
import { withRecovery } from "./watchtower/recovery-load-node.js";

export { RemudaError } from "./common/error.js";
export type { Combined, CommitteeKeys, PartialSignature } from "./watchtower/partials.js";
export type { WrappedDek } from "./watchtower/recovery-api.js";

export const { combinePartials, unwrapContentKey } = recoveryApi(withRecovery);
