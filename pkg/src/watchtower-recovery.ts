/** `remuda/watchtower/recovery`: the pairing, in an artefact of its own. */
import { recoveryApi } from "./watchtower/recovery-api.js";
import { withRecovery } from "./watchtower/recovery-load.js";

export { RemudaError } from "./common/error.js";
export type { Combined, CommitteeKeys, PartialSignature } from "./watchtower/partials.js";
export type { WrappedDek } from "./watchtower/recovery-api.js";

export const { combinePartials, unwrapContentKey } = recoveryApi(withRecovery);
