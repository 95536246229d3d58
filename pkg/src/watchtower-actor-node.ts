/** `remuda/watchtower/actor` in Node.js. */
import { invalid } from "./common/arguments.js";
import { withFolder } from "./node/open.js";
import { actorApi } from "./watchtower/actor/api.js";
import { withRecovery } from "./watchtower/recovery-load-node.js";

export * from "./watchtower/actor/exports.js";

export const { feedActor, accountKey, decodeEvent, developmentWrap } = actorApi(withRecovery, async (storage, open) => {
  if (typeof storage !== "object")
    throw invalid("storage", "`{ path }` in Node, the folder that holds the key", storage);
  return withFolder(storage, ({ durable }) => open(durable.profile));
});
