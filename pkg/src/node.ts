/** `remuda` in Node.js. Storage is in memory, unless the `storage` option names a folder. */
import { nodeApi } from "./client/node-api.js";

export * from "./client/exports.js";

export const { init, connect, signOut, holderKey, memberKey, generateMemberKey } = nodeApi;
