/** `remuda/watchtower/actor` in browsers. */
import { actorApi } from "./watchtower/actor/api.js";
import { withRecovery } from "./watchtower/recovery-load.js";

export * from "./watchtower/actor/exports.js";

export const { feedActor, accountKey, decodeEvent, developmentWrap } = actorApi(withRecovery, async (_, open) =>
  open(),
);
