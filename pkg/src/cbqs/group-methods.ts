/** In the leader: creates, reads and updates groups. Reading is an extension of Remuda's provider. */

import type { Client } from "../../generated/client/remuda_client.js";
import { toId } from "../common/arguments.js";
import { Backoff } from "../common/backoff.js";
import { isInterruption } from "../common/failure.js";
import { hexToBytes } from "../common/hex.js";
import { WorkerError } from "../common/worker-error.js";
import type { GroupMutation, GroupName, GroupSettings, GroupStatus, NewGroup } from "./group-types.js";
import type { Names } from "./names.js";
import { request, type StoreAccess } from "./store/http.js";

/** The provider's answer also has the settings of the group's creation, and the digest of that receipt. */
type Answer = GroupStatus & { created: NewGroup; receipt: string };

/** A null `deadLetterTtlMs` stands for the default, which depends on the stream's retention. */
type Asked<T> = Omit<T, "deadLetterTtlMs"> & { deadLetterTtlMs: bigint | null };

const PATIENCE_MS = 8_000;

/** Repeats an idempotent call for eight seconds, while the client starts or reconnects. */
async function retrying<T>(call: () => Promise<T>): Promise<T> {
  const backoff = new Backoff({ firstMs: 60, totalMs: PATIENCE_MS });
  for (;;) {
    try {
      return await call();
    } catch (thrown) {
      if (backoff.isSpent || !isInterruption(WorkerError.from(thrown))) throw thrown;
      await backoff.wait();
    }
  }
}

export function groupMethods(client: Client, names: Names, given: Omit<StoreAccess, "grant">) {
  const access: StoreAccess = { ...given, grant: async () => (await retrying(() => client.permissions())).grant };

  async function read({ lane, group }: GroupName): Promise<Answer | null> {
    const bytes = await request(access, "group", hexToBytes(toId(lane, "lane") + toId(group, "group")));
    return JSON.parse(new TextDecoder().decode(bytes), (key, value) =>
      value && /Ms$|^start$/.test(key) ? BigInt(value) : value,
    );
  }

  return {
    async createGroup(named: Asked<NewGroup>): Promise<GroupMutation> {
      const asked = names.resolve(named);
      try {
        return await retrying(() => client.createGroup(asked));
      } catch (thrown) {
        if (WorkerError.from(thrown).code !== "provider/idempotency-conflict") throw thrown;
        // The conflict stands if the group cannot be read.
        const found = await read(asked).catch(() => null);
        // Any `deadLetterTtlMs` matches the default, because the retention may have changed since.
        const isAsked = (config: NewGroup): boolean =>
          Object.entries(config).every(
            ([key, value]) =>
              /^(lane|group)$/.test(key) ||
              `${value}` === `${asked[key as keyof NewGroup] ?? (key === "start" ? null : value)}`,
          );
        if (!found || ![found.created, found.config].some(isAsked)) throw thrown;
        return { config: found.config, receipt: found.receipt };
      }
    },
    async readGroup(named: GroupName): Promise<GroupStatus | null> {
      const found = await read(names.resolve(named));
      return found && { config: found.config, waiting: found.waiting, leased: found.leased, dead: found.dead };
    },
    updateGroup: (group: Asked<GroupName & GroupSettings>): Promise<GroupMutation> =>
      client.updateGroup(names.resolve(group)),
  };
}
