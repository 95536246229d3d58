/** In the leader: creates, reads and updates groups. Reading is an extension of Remuda's provider. */

import type { Client } from "../../../generated/client/remuda_client.js";
import { toId } from "../../common/arguments.js";
import { Backoff } from "../../common/backoff.js";
import { hasCode, isInterruption } from "../../common/failure.js";
import { hexToBytes } from "../../common/hex.js";
import { WorkerError } from "../../common/worker-error.js";
import { DEFAULT_GROUP } from "../group-defaults.js";
import type { GroupMutation, GroupName, GroupSettings, GroupStatus, NewGroup } from "../group-types.js";
import { request, type StoreAccess } from "../store/http.js";
import type { Names } from "./names.js";

/** The provider's answer also has the settings of the group's creation, the digest of that receipt, and a name for the current settings. */
export type StoredGroup = GroupStatus & { created: NewGroup; receipt: string; revision?: bigint };

/** A null `deadLetterTtlMs` stands for the default, which is the stream's retention. */
type Asked<T> = Omit<T, "deadLetterTtlMs"> & { deadLetterTtlMs: bigint | null };

const PATIENCE_MS = 8_000;
const CONFLICT = "provider/idempotency-conflict";
const INVALID = "provider/group-config-invalid";
/** Release 0.7.0 dropped jobs and dead letters after a day by default. */
const OLD_LIMIT_MS = 86_400_000n;
const OLD_LIMITS = ["recordDeadlineMs", "deadLetterTtlMs"] as const;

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

  /** Lifts each limit of release 0.7.0 that the caller does not name. */
  async function withoutOldLimits(found: StoredGroup, given: Partial<NewGroup>): Promise<GroupMutation> {
    const { config, created, revision, receipt } = found;
    const old = OLD_LIMITS.filter(
      (key) => !(key in given) && [created, config].every((it) => it[key] === OLD_LIMIT_MS),
    );
    if (created.start !== null || old.length === 0) return { config, receipt };
    const lifted = { ...config, ...Object.fromEntries(old.map((key) => [key, DEFAULT_GROUP[key]])), revision };
    return retrying(() => client.updateGroup(lifted)).catch(async (thrown: unknown) => {
      // The group opens as it is if it was changed meanwhile, or if its settings no longer fit the stream.
      if (!hasCode(WorkerError.from(thrown), [CONFLICT, INVALID])) throw thrown;
      return { config: (await read(config))?.config ?? config, receipt };
    });
  }

  return {
    async createGroup(named: GroupName & Partial<NewGroup>): Promise<GroupMutation> {
      const given = names.resolve(named);
      const asked = { ...DEFAULT_GROUP, start: 0n, ...given };
      const condition = given.start === undefined && { refusesRepeats: true };
      try {
        return await retrying(() => client.createGroup({ ...asked, ...condition }));
      } catch (thrown) {
        if (WorkerError.from(thrown).code !== CONFLICT) throw thrown;
        // The conflict stands if the group cannot be read.
        const found = await read(asked).catch(() => null);
        const isAsked = (config: NewGroup): boolean =>
          (Object.keys(config) as (keyof NewGroup)[]).every(
            (key) => /^(lane|group)$/.test(key) || isAsStored(key, given) || `${config[key]}` === `${asked[key]}`,
          );
        if (!found || ![found.created, found.config].some(isAsked)) throw thrown;
        return withoutOldLimits(found, given);
      }
    },
    readGroup: (named: GroupName): Promise<StoredGroup | null> => read(names.resolve(named)),
    /** With `hasStoredTtl`, the caller has not chosen `deadLetterTtlMs`, so it yields to a retention that has shrunk. */
    async updateGroup(
      named: Asked<GroupName & GroupSettings> & { revision: bigint | undefined; hasStoredTtl: boolean },
    ): Promise<GroupMutation> {
      const group = names.resolve(named);
      return client.updateGroup(group).catch((thrown: unknown) => {
        if (!group.hasStoredTtl || !hasCode(WorkerError.from(thrown), [INVALID])) throw thrown;
        return client.updateGroup({ ...group, deadLetterTtlMs: null });
      });
    },
  };
}

/** These defaults depend on the stream's retention or on the release. An existing group therefore matches with any value. */
function isAsStored(key: keyof NewGroup, given: Partial<NewGroup>): boolean {
  if (key === "start") return given.start === undefined || `${given.start}` === "0";
  return (key === "deadLetterTtlMs" || key === "recordDeadlineMs") && (given[key] ?? null) === null;
}
