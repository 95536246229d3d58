/** Receives a CBQS stream, verifies it in WebAssembly, and stores it with its position. Node stores in memory, unless `storage` names a folder. */
import { client } from "#platform/client";

export { holderKey } from "#platform/client";
export * from "./client/exports.js";

export const { init, connect, signOut, countUnsent, memberKey, generateMemberKey } = client;
