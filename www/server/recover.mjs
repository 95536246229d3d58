/** Moves the wiki to a new stream after a restore, or after the loss of its provider. */
import { listTenants, RemudaError, recoverStream } from "remuda/admin";
import { changeRights, revokeDevice } from "./admission.mjs";
import { mayNeedRescue } from "./deletions.mjs";
import { hasAccess, markPending } from "./roster.mjs";
import { shareStreamName } from "./shares.mjs";
import { admittedDevices, membersOf, ROLES, setSeat, streamNameOf } from "./spaces.mjs";
import { nullIfGone } from "./streams.mjs";

/**
 * @typedef {import("./roster.mjs").Roster} Roster
 * @typedef {import("remuda/admin").OwnerOptions & { name: string, state: import("./state.mjs").State }} Owner
 * @typedef {{ remove?: string[], revoke?: string[], role?: string[], leave?: string[], lost?: boolean, yes?: boolean }} Flags
 */

const KEY_DIGITS = 12;

/** @type {(team: import("./team.mjs").Team, owner: Owner, flags: Flags) => Promise<void>} */
export async function recover(team, owner, flags) {
  const { roster } = team;
  correct(roster, flags);
  const add = roster.devices.filter((device) => hasAccess(roster, device)).map(({ id }) => id);
  const remove = refusedDevices(roster);
  const confirm = () => {
    print(roster);
    if (!flags.yes)
      throw new Error(
        "Nothing was changed. Repeat the changes since the backup with --remove, --revoke and --role. Then add --yes.",
      );
    // The new stream starts with these members and new grants.
    delete roster.pending;
    storeRecovered(team, roster);
    return true;
  };
  const { documents = 0 } = await recoverStream({ ...owner, add, remove, lost: flags.lost ?? false, confirm });
  const inSpaces = await recoverOthers(team.roster, owner, flags.lost ?? false);
  console.log(`Recovered. Documents copied: ${documents + inSpaces}. Start the server, and make a backup.`);
  console.log("Members add their newer text when they open the wiki, and need new recovery codes.");
  console.log("People and devices that joined after the backup need a new link.");
}

/**
 * Recovers the streams of private spaces and guest links. Returns the number of documents that it has copied.
 * @type {(roster: Roster, owner: Owner, lost: boolean) => Promise<number>}
 */
async function recoverOthers(roster, owner, lost) {
  const { spaces = [], shares = [], deletedSpaces = [] } = roster;
  const streams = [
    ...spaces.map(({ id }) => ({ name: streamNameOf(id), add: admittedDevices(roster, id) })),
    ...shares.map((share) => ({ name: shareStreamName(share), add: ["guest"] })),
  ];
  const tenants = await listTenants({ keys: owner.keys, state: owner.state });
  let copied = 0;
  for (const stream of streams) {
    if (!tenants.some(({ name, status }) => name === stream.name && status !== "deleted")) continue;
    const options = { ...owner, ...stream, authors: true, confirm: () => true };
    const { documents = 0 } = await recoverStream(options).catch((error) => {
      // The provider's copy may be older than this stream.
      if (!lost && RemudaError.from(error).code !== "admin/stream-lost") throw error;
      return recoverStream({ ...options, lost: true });
    });
    copied += documents;
  }
  // The server deletes these spaces again, after it has copied the pages that had left them.
  for (const name of deletedSpaces.filter(mayNeedRescue).map(({ id }) => streamNameOf(id)))
    await recoverStream({ ...owner, name, authors: true, undelete: true, confirm: () => true }).catch(nullIfGone);
  return copied;
}

/** @type {(roster: Roster) => string[]} */
export function refusedDevices(roster) {
  return roster.devices.filter((device) => !hasAccess(roster, device)).map(({ id }) => id);
}

/** @type {(team: import("./team.mjs").Team, roster: Roster) => void} */
export function storeRecovered(team, roster) {
  // The backup may hold links and recovery codes that were used, cancelled or replaced since.
  for (const person of roster.people) delete person.recovery;
  for (const share of roster.shares ?? []) Object.assign(share, { isHeld: true, hasStream: true });
  for (const space of roster.spaces ?? []) {
    delete space.pending;
    markPending(space).admit = admittedDevices(roster, space.id);
  }
  team.update((stored) => {
    delete stored.pending;
    Object.assign(stored, roster, { links: {} });
  });
}

/** @type {(roster: Roster, flags: Flags) => void} */
export function correct(roster, { remove = [], revoke = [], role = [], leave = [] }) {
  for (const text of leave) {
    const [, name, space] = /^(.+?)=(.+)$/s.exec(text) ?? [];
    if (!name || !space) throw new Error("--leave takes NAME=SPACE.");
    setSeat(roster, findOne(roster.spaces ?? [], "--leave", space), findOne(roster.people, "--leave", name).id, null);
  }
  for (const text of remove)
    changeRights(roster, findOne(roster.people, "--remove", text), { removedAtMs: Date.now() });
  for (const text of revoke) revokeDevice(roster, findOne(roster.devices, "--revoke", text), true);
  for (const text of role) {
    const [, name = "", wanted] = /^(.+)=(\w+)$/s.exec(text) ?? [];
    const found = ROLES.find((it) => it === wanted);
    if (!found) throw new Error(`--role takes NAME=ROLE, where ROLE is one of: ${ROLES.join(", ")}.`);
    changeRights(roster, findOne(roster.people, "--role", name), { role: found });
  }
}

/** @type {(roster: Roster) => void} */
export function print(roster) {
  const { people, devices, spaces = [] } = roster;
  for (const { id, name, role, removedAtMs } of people) {
    const standing = removedAtMs !== null ? "removed" : role === "editor" ? "member" : role;
    console.log(`${standing.padEnd(8)}${id.slice(0, KEY_DIGITS)}  ${JSON.stringify(name)}`);
    for (const device of removedAtMs === null ? devices : []) {
      if (device.person !== id || device.revokedAtMs !== null) continue;
      const since = new Date(device.addedAtMs).toISOString().slice(0, 10);
      console.log(`  device  ${device.id.slice(0, KEY_DIGITS)}  ${device.label}, since ${since}`);
    }
  }
  for (const space of spaces) {
    const members = membersOf(roster, space);
    console.log(`space   ${space.id.slice(0, KEY_DIGITS)}  ${JSON.stringify(space.name)}`);
    for (const { id, name } of people)
      if (members[id]) console.log(`  ${members[id].padEnd(8)}${JSON.stringify(name)}`);
  }
}

/** @type {<T extends { id: string, name?: string }>(list: T[], flag: string, text: string) => T} By name, or by the start of a key. */
export function findOne(list, flag, text) {
  const found = list.filter(({ id, name }) => name === text || (text.length >= KEY_DIGITS && id.startsWith(text)));
  if (found[0] && found.length === 1) return found[0];
  const choices = (found.length > 0 ? found : list).map(
    ({ id, name }) => `\n  ${id.slice(0, KEY_DIGITS)}  ${name ? JSON.stringify(name) : ""}`,
  );
  throw new Error(
    `${flag} ${JSON.stringify(text)} matches ${found.length > 0 ? "several" : "none"} of these. Pass a key:${choices.join("")}`,
  );
}
