/** In the leader: creates, reads and updates groups. Reading is an extension of Remuda's provider. */

import type { Client } from "../../generated/client/remuda_client.js";
import { toId } from "../common/arguments.js";
import { Backoff } from "../common/backoff.js";
import { hasCode, isInterruption } from "../common/failure.js";
import { hexToBytes } from "../common/hex.js";
import { WorkerError } from "../common/worker-error.js";
import { DEFAULT_GROUP } from "./group-defaults.js";
import type { GroupMutation, GroupName, GroupSettings, GroupStatus, NewGroup } from "./group-types.js";
import type { Names } from "./names.js";
import { request, type StoreAccess } from "./store/http.js";

/** The provider's answer also has the settings of the group's creation, the digest of that receipt, and a name for the current settings. */
export type StoredGroup = GroupStatus & { created: NewGroup; receipt: string; revision?: bigint };

/** A null `deadLetterTtlMs` stands for the default, which depends on the stream's retention. */
type Asked<T> = Omit<T, "deadLetterTtlMs"> & { deadLetterTtlMs: bigint | null };

const PATIENCE_MS = 8_000;
const CONFLICT = "provider/idempotency-conflict";
const OLD_DEADLINE_MS = 86_400_000n;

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

  async function read({ lane, group }: GroupName): Promise<StoredGroup | null> {
    const bytes = await request(access, "group", hexToBytes(toId(lane, "lane") + toId(group, "group")));
    return JSON.parse(new TextDecoder().decode(bytes), (key, value) =>
      value && /Ms$|^start$|^revision$/.test(key) ? BigInt(value) : value,
    );
  }

  /** Release 0.7.0 gave jobs a deadline of a day by default. It is lifted for a caller who names none. */
  async function withoutOldDeadline(found: StoredGroup): Promise<GroupMutation> {
    const { config, created, revision, receipt } = found;
    const isOld = created.start === null && [created, config].every((it) => it.recordDeadlineMs === OLD_DEADLINE_MS);
    if (!isOld) return { config, receipt };
    const lifted = { ...config, recordDeadlineMs: DEFAULT_GROUP.recordDeadlineMs, revision };
    return retrying(() => client.updateGroup(lifted)).catch(async (thrown: unknown) => {
      // The group opens as it is if it was changed meanwhile, or if its settings no longer fit the stream.
      if (!hasCode(WorkerError.from(thrown), [CONFLICT, "provider/group-config-invalid"])) throw thrown;
      return { config: (await read(config))?.config ?? config, receipt };
    });
  }

  return {
    async createGroup(named: GroupName & Partial<NewGroup>): Promise<GroupMutation> {
      const given = names.resolve(named);
      const asked = { ...DEFAULT_GROUP, start: 0n, ...given };
      try {
        return await retrying(() => client.createGroup(asked));
      } catch (thrown) {
        if (WorkerError.from(thrown).code !== CONFLICT) throw thrown;
        // The conflict stands if the group cannot be read.
        const found = await read(asked).catch(() => null);
        const isAsked = (config: NewGroup): boolean =>
          (Object.keys(config) as (keyof NewGroup)[]).every(
            (key) => /^(lane|group)$/.test(key) || isAsStored(key, given) || `${config[key]}` === `${asked[key]}`,
          );
        if (!found || ![found.created, found.config].some(isAsked)) throw thrown;
        return "recordDeadlineMs" in given
          ? { config: found.config, receipt: found.receipt }
          : withoutOldDeadline(found);
      }
    },
    readGroup: (named: GroupName): Promise<StoredGroup | null> => read(names.resolve(named)),
    updateGroup: (group: Asked<GroupName & GroupSettings> & { revision: bigint | undefined }): Promise<GroupMutation> =>
      client.updateGroup(names.resolve(group)),
  };
}

/** These defaults depend on the stream's retention or on the release. An existing group therefore matches with any value. */
function isAsStored(key: keyof NewGroup, given: Partial<NewGroup>): boolean {
  if (key === "start") return given.start === undefined || `${given.start}` === "0";
  return (key === "deadLetterTtlMs" || key === "recordDeadlineMs") && (given[key] ?? null) === null;
}
