/// <reference types="node" />
/** `remuda stream backup` and `verify-backup`. Both report a backup that `restore` could not use by itself. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { checkOwnerKeys } from "../admin/base/keys.js";
import { coverageOf, type OpenStream } from "../admin/restore/coverage.js";
import { backUpProvider, listTenants } from "../admin.js";
import { storedFile } from "../node/file-names.js";
import { stateEntries } from "../platform/node/state.js";
import { requireState } from "../platform/node/state-record.js";
import { needsState, readProblems, verifyBackup } from "./backup-files.js";
import { hasKeyFile, isDefaultPlace, type OwnerValues, providerOf, readOwner, report, tenantsById } from "./owner.js";
import { readStreams } from "./provider-streams.js";
import { readBackupState, STATE_FILE, sealState } from "./sealed-state.js";

interface Flags extends OwnerValues {
  json?: boolean | undefined;
  entry?: string | undefined;
  "without-state"?: boolean | undefined;
}

interface OwnerPart {
  sealedState?: Uint8Array;
  withoutState?: number;
  /** The provider has no open stream, and the state has no tenant. */
  isEmpty?: boolean;
  /** Why the backup cannot be restored by itself. */
  failure?: string;
}

const PASS_STATE = "Pass your servers' --keys and --state, or set REMUDA_KEYS_FILE and REMUDA_STATE.";
/** Starts the provider's line about the state. A backup of an earlier release lacks that line. */
const LACKS_STATE = "The backup lacks the owner's current state";
const NOT_THE_OWNER = "If the owner backs the state up elsewhere, pass --without-state.";

/** Resolves to whether the backup is complete. A state that cannot be read or sent does not prevent the backup of the streams. */
export async function backUp(flags: Flags): Promise<boolean> {
  const provider = providerOf(flags);
  const part = await readOwnerPart(flags).catch(({ message }: Error): OwnerPart => ({ failure: message }));
  const { sealedState, withoutState } = part;
  const backup = await backUpProvider({ ...provider, sealedState, withoutState }).catch((thrown: Error) => {
    if (!thrown.message.includes("HTTP 413")) throw thrown;
    part.failure = thrown.message;
    return backUpProvider(provider);
  });
  report(flags, backup, `The provider wrote a backup to ${JSON.stringify(backup.folder)}.`);
  if (part.failure)
    console.error(
      `The backup ${backup.hasState ? "may lack part of" : "lacks"} the owner's state, which a restore needs. ${part.failure}`,
    );
  else if (backup.hasState) console.error("The backup has the owner's state.");
  else if (part.isEmpty) console.error("The backup lacks the owner's state, because there is no tenant yet.");
  else console.error("The backup lacks the owner's state. A restore needs that state from another copy.");
  console.error(
    `The key file ${JSON.stringify(flags.keys)} is not in it. Keep a copy apart, because a restore needs it.`,
  );
  if (backup.skipped.length === 0) return !part.failure;
  const tenants = await tenantsById(flags);
  for (const streamId of backup.skipped) {
    const tenant = tenants.get(streamId);
    console.error(`Skipped: ${streamId}${tenant ? ` of ${JSON.stringify(tenant.name)}` : ""}`);
  }
  console.error("The backup lacks the skipped streams. `remuda stream usage` shows their problems.");
  return false;
}

async function readOwnerPart(flags: Flags): Promise<OwnerPart> {
  if (flags["without-state"]) return {};
  if (!(await hasKeyFile(flags)))
    return { failure: `There is no key file ${flags.keys}. ${PASS_STATE} ${NOT_THE_OWNER}` };
  const keys = checkOwnerKeys((await readOwner(flags)).keys);
  requireState({ keys, state: flags.state });
  // The state is read after the streams, so it has every creation and revocation that they show.
  const [streams] = await Promise.allSettled([readStreams({ ...providerOf(flags), generationsOf: keys.owner })]);
  const open = streams.status === "fulfilled" ? streams.value.open : undefined;
  const entries = await stateEntries(flags.state);
  // The key file may be in the state's folder.
  for (const key of entries.keys())
    if (resolve(flags.state, `${key}.json`) === resolve(flags.keys)) entries.delete(key);
  if ((await listTenants({ keys, state: entries })).length === 0)
    return open?.length !== 0 ? { failure: `--state has no tenant of these keys. ${PASS_STATE}` } : { isEmpty: true };
  const sealedState = await sealState(entries, keys);
  if (streams.status === "rejected")
    return { sealedState, failure: `Its state could not be compared with the streams: ${streams.reason.message}` };
  const lacking = await findLacking(entries, keys.owner, streams.value.open);
  if (lacking.length === 0) return { sealedState };
  const failure = `--state is missing or outdated for ${lacking.length} of the streams, such as ${lacking[0]}. ${PASS_STATE}`;
  return { sealedState, withoutState: lacking.length, failure };
}

async function findLacking(entries: Map<string, string>, owner: string, open: OpenStream[]): Promise<string[]> {
  const { isForeign, unknown, outdated } = await coverageOf(entries, owner, open);
  return isForeign ? open.map(({ streamId }) => streamId) : [...unknown, ...outdated];
}

/** Resolves to whether the backup is unchanged and complete. With a named, readable key file, its state must also decrypt. */
export async function verify(flags: Flags, folder: string): Promise<boolean> {
  const result = await verifyBackup(folder);
  const faults = (["damaged", "missing", "unlisted"] as const).flatMap((fault) =>
    result[fault].map((file) => `\n${JSON.stringify(file)} is ${fault}.`),
  );
  const hasState = existsSync(storedFile(folder, STATE_FILE));
  const problems = (await readProblems(folder)).filter((line) => hasState || !line.startsWith(LACKS_STATE));
  if (!hasState && !flags["without-state"] && (await needsState(folder)))
    problems.push(`It has no owner's state. ${NOT_THE_OWNER}`);
  let entry: string | undefined;
  if (hasState && faults.length === 0 && (flags.entry || !isDefaultPlace(flags.keys) || (await hasKeyFile(flags)))) {
    try {
      const entries = await readBackupState(folder, (await readOwner(flags)).keys);
      entry = flags.entry && entries.get(flags.entry);
    } catch (thrown) {
      // The key file that happens to be in this folder may be another system's.
      const isNamed = !isDefaultPlace(flags.keys);
      // The machine that keeps the backups should not have the keys.
      const [owner] = await Promise.allSettled([readOwner(flags)]);
      if (flags.entry || (isNamed && owner.status === "fulfilled")) problems.push((thrown as Error).message);
      else console.error(`The backup's state was not decrypted. ${(thrown as Error).message}`);
    }
  }
  const text = `Files checked: ${result.files}.${faults.join("")}${entry ? `\n${entry}` : ""}`;
  report(flags, { ...result, ...(problems.length > 0 && { problems }), entry }, text);
  console.error(
    faults.length === 0 ? "Every file is as it was written." : "The backup has changed. Restore another one.",
  );
  if (problems.length > 0) console.error(`It cannot be restored whole:\n  ${problems.join("\n  ")}`);
  return faults.length + problems.length === 0;
}
