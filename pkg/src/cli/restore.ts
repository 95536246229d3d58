/// <reference types="node" />
/** `remuda stream restore`. Every check comes before the first change, and the command can be repeated. */
import { existsSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { randomHex } from "../admin/base/keys.js";
import { listTenants } from "../admin.js";
import { secureUrl } from "../common/http.js";
import { isDatabase, stateStore } from "../platform/node/state.js";
import { shownUrl } from "./address.js";
import { verifyBackup } from "./backup.js";
import { readOwner } from "./owner.js";
import { type RecoverFlags, recoverAll } from "./recover.js";
import { databaseStorage, folderStorage, giveTo, providerProgram, type Storage, withProvider } from "./restore-data.js";
import { openState, STATE_FILE } from "./sealed-state.js";

/** This entry of the state is "true" while the others are written. */
const IS_RESTORING = "restoring";
const PROBE_MS = 3_000;

type Flags = RecoverFlags & Partial<Record<"data" | "database" | "key-file", string | undefined>>;

/** Resolves to whether every tenant is usable. */
export async function restoreBackup(flags: Flags, backup: string): Promise<boolean> {
  const owner = await readOwner(flags);
  const { damaged, missing, unlisted } = await verifyBackup(backup);
  const [changed] = [...damaged, ...missing, ...unlisted];
  if (changed) throw new Error(`The backup's file ${JSON.stringify(changed)} has changed. Restore another backup.`);
  if (!existsSync(join(backup, "provider.redb"))) throw new Error(`${backup} is not from \`remuda stream backup\`.`);
  const file = join(backup, STATE_FILE);
  const entries = existsSync(file) ? await openState(await readFile(file), owner.keys) : undefined;
  const isStateLost =
    (await stateStore(flags.state).get(IS_RESTORING)) === "true" || (await listTenants(owner)).length === 0;
  if (isStateLost && !entries && existsSync(join(backup, "streams")))
    throw new Error("This backup has no state, and --state has no tenant of these keys. Put the state back first.");
  const storage = await storageOf(flags, backup);
  const stateUser = await stat(existsSync(flags.state) ? flags.state : flags.keys);

  let isUsable: boolean | undefined;
  await storage?.fill();
  try {
    if (isStateLost && entries) await writeState(flags.state, entries, stateUser);
    else console.error("The current state is kept, with its later removals and deletions.");
    // The provider has the backup's data, so a tenant that it lacks is younger than the backup.
    const temporary = { token: owner.token || randomHex(32), usualNode: flags.node, hasBackup: true };
    isUsable = await (storage
      ? withProvider(storage, temporary.token, (node) => recoverAll(flags, { ...temporary, node }))
      : recoverAll(flags));
  } finally {
    await storage?.finish(isUsable !== undefined);
    if (!isDatabase(flags.state)) await giveTo(stateUser, flags.state);
  }
  if (storage) console.error(`Start the provider${isUsable ? " and your servers" : ", and run the commands above"}.`);
  return isUsable;
}

/** Undefined if the operator has started the provider on the backup already. */
async function storageOf(flags: Flags, backup: string): Promise<Storage | undefined> {
  const { data, database, node } = flags;
  if (data && database) throw new Error("Pass --data or --database, not both.");
  const url = `${secureUrl(node, "--node").href.replace(/\/+$/, "")}/health`;
  const [probe] = await Promise.allSettled([
    fetch(url, { signal: AbortSignal.timeout(PROBE_MS) }).then((it) => it.json()),
  ]);
  const health = probe.status === "fulfilled" ? probe.value : undefined;
  const target = data || database;
  if (!target && health?.restored) return undefined;
  if (!target) throw new Error("Pass the provider's --data FOLDER, or its --database URL and --key-file FILE.");
  if (["ok", "degraded"].includes(health?.status) || health?.code === "storage-failed")
    throw new Error(`A provider is running at ${shownUrl(node)}. Stop it first, because two would fork every stream.`);
  providerProgram();
  return data
    ? folderStorage(backup, data, [flags.keys, flags.state])
    : databaseStorage(backup, target, flags["key-file"]);
}

/** An entry that exists stays, because other keys may share the state. */
async function writeState(
  location: string,
  entries: Map<string, string>,
  user: { uid: number; gid: number },
): Promise<void> {
  const store = stateStore(location);
  await store.compareAndSet(IS_RESTORING, (await store.get(IS_RESTORING)) ?? null, "true");
  if (!isDatabase(location)) await giveTo(user, location);
  for (const [key, value] of entries) await store.compareAndSet(key, null, value);
  await store.compareAndSet(IS_RESTORING, "true", "false");
  console.error("The state is restored from the backup. Repeat the removals, deletions and settings made since.");
}
