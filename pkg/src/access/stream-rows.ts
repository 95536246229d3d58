/** Small rows about a user's data of one stream. Signing out deletes them. */
import type { Remuda } from "../cbqs/remuda.js";
import { userPrefix, withVaultStore } from "../keys/member-vault.js";

export function streamRows({ setup }: Remuda, streamId = setup.options.streamId) {
  const prefix = `${userPrefix(setup.options.database, setup.options.user)}items:${streamId}:`;
  return {
    get: <T>(name: string) =>
      withVaultStore((store) => store.get(prefix + name), setup.profile) as Promise<T | undefined>,
    put: (name: string, row: object) =>
      withVaultStore((store) => store.put(prefix + name, { version: 1, ...row }), setup.profile),
  };
}
