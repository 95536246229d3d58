/** `--backup` and `--restore`. They run `remuda stream` on the wiki's folder, and add only the roster. */
import { spawnSync } from "node:child_process";
import { existsSync, lchownSync, statSync } from "node:fs";
import { join } from "node:path";
import { addDeleted, mayNeedRescue } from "./deletions.mjs";
import { REMUDA } from "./provider.mjs";
import { correct, print, refusedDevices, storeRecovered } from "./recover.mjs";
import { hasAccess, joinRosters, markPending, ROSTER_KEY, readRoster } from "./roster.mjs";
import { markWhileRunning } from "./running-backups.mjs";
import { streamNameOf } from "./spaces.mjs";

/**
 * @typedef {object} Site
 * @property {string} data
 * @property {string} node The provider's URL.
 * @property {string | undefined} token
 * @property {string | undefined} program
 * @property {boolean} hasOwnProvider
 *
 * @typedef {import("./recover.mjs").Flags & { "prefer-backup"?: boolean, force?: boolean, "dry-run"?: boolean }} Flags
 */

/** @type {(site: Site) => number} Returns the exit code. */
export function backUp(site) {
  return markWhileRunning(site.data, () => runCommand(site, ["backup"]).code);
}

/** @type {(site: Site, team: import("./team.mjs").Team, backup: string, flags: Flags) => number} Returns the exit code. */
export function restore(site, team, backup, flags) {
  const { output, code: verdict } = runCommand(site, ["verify-backup", backup, "--entry", ROSTER_KEY], "pipe");
  const { entry = null } = JSON.parse(output || "{}");
  if (!entry && team.roster.people.length === 0)
    throw new Error(
      verdict ? "Nothing was changed." : `${backup} has no members. Name a folder that --backup has written.`,
    );
  const backedUp = readRoster({ get: () => entry });
  const roster = joinRosters(team.roster, backedUp);
  for (const other of [team.roster, backedUp]) addDeleted(roster, other);
  const forgotten = { deletedSpaces: findForgottenDeletions(site, roster) };
  addDeleted(roster, forgotten);
  correct(roster, flags);
  print(roster);
  const isConfirmed = flags.yes && !flags["dry-run"];
  // The restore takes those deletions out of the owner's state, and may be interrupted.
  if (isConfirmed && forgotten.deletedSpaces.length > 0) team.update((stored) => addDeleted(stored, forgotten));
  // The server deletes these spaces again, after it has copied the pages that had left them.
  const kept = roster.deletedSpaces?.filter(mayNeedRescue) ?? [];
  const { code } = runCommand(site, [
    ...["restore", backup, isConfirmed ? "--yes" : "--dry-run"],
    ...(site.hasOwnProvider ? ["--data", join(site.data, "provider")] : []),
    ...(flags["prefer-backup"] ? ["--prefer-backup"] : []),
    ...(flags.force ? ["--force"] : []),
    ...refusedDevices(roster).flatMap((id) => ["--remove", id]),
    ...kept.flatMap(({ id }) => ["--undelete", streamNameOf(id)]),
  ]);
  // With 1, the command has restored the state, and has named the steps that remain.
  if (code > 1 || flags["dry-run"]) return code;
  if (!isConfirmed)
    throw new Error("Repeat the changes since the backup with --remove, --revoke and --role. Then add --yes.");
  // The stream's state may lack a device that only one of the rosters had.
  delete roster.pending;
  markPending(roster).admit = roster.devices.filter((device) => hasAccess(roster, device)).map(({ id }) => id);
  storeRecovered(team, roster);
  if (code === 0) console.log("Restored. Start the wiki, and make a backup. Members need new recovery codes.");
  return code;
}

/**
 * The deleted spaces that only the owner's state knows of, because the later roster is lost.
 * @type {(site: Site, roster: import("./roster.mjs").Roster) => import("./deletions.mjs").DeletedSpace[]}
 */
function findForgottenDeletions(site, { spaces = [] }) {
  if (spaces.length === 0) return [];
  // The restore reports a state that cannot be listed.
  /** @type {import("remuda/admin").Tenant[]} */
  const tenants = JSON.parse(runCommand(site, ["list"], "pipe").output || "[]");
  const names = tenants.filter(({ status }) => status === "deleted").map(({ name }) => name);
  const deleted = spaces.filter(({ id }) => names.includes(streamNameOf(id)));
  return deleted.map(({ id, seats }) => ({ id, people: Object.keys(seats), forwardings: null }));
}

/** @type {(data: string) => void} The server's user could not read the files that root has written in a restore. */
export function returnFiles(data) {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = statSync(data);
  const paths = [ROSTER_KEY, "operator-token"].map((key) => join(data, `${key}.json`));
  for (const path of paths.filter(existsSync)) lchownSync(path, uid, gid);
}

/** @type {(site: Site, args: string[], stdout?: "pipe" | "inherit") => { code: number, output: string | null }} */
function runCommand({ data, node, token, program }, args, stdout = "inherit") {
  const owner = ["--node", node, "--keys", join(data, "owner-keys.json"), "--state", data];
  const result = spawnSync(process.execPath, [REMUDA, "stream", ...args, ...owner], {
    env: { ...process.env, REMUDA_OPERATOR_TOKEN: token, ...(program && { REMUDA_PROVIDER: program }) },
    stdio: ["ignore", stdout, "inherit"],
    encoding: "utf8",
    maxBuffer: Infinity,
  });
  if (result.status === null)
    throw new Error(`\`remuda stream\` did not finish (${result.error ?? result.signal}). Run this command again.`);
  return { code: result.status, output: result.stdout };
}
