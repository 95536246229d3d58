/** `remuda/watchtower/actor`: the calls of a paid feed's actor. */
import { withProfile } from "#platform/storage";
import { actorApi } from "./watchtower/actor/api.js";
import { withRecovery } from "./watchtower/recovery-load.js";

export * from "./watchtower/actor/exports.js";

export const { feedActor, accountKey, decodeEvent, developmentWrap } = actorApi(withRecovery, withProfile);
