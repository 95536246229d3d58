/** Moves the wiki to a new stream after a restore, or after the loss of its provider. */
import { recoverStream } from "remuda/admin";

/**
 * @typedef {import("./team.mjs").Team} Team
 * @typedef {import("remuda/admin").OwnerOptions & { name: string }} Owner
 * @typedef {{ remove?: string[] | undefined, lost?: boolean | undefined, yes?: boolean | undefined }} Flags
 */

const KEY_DIGITS = 12;

/** @type {(team: Team, owner: Owner, flags: Flags) => Promise<void>} */
export async function recover(team, owner, { remove: given = [], lost = false, yes = false }) {
  const leaving = given.map((text) => findMember(team, text));
  const isStaying = (/** @type {import("./team.mjs").Member} */ member) =>
    member.removedAtMs === null && !leaving.includes(member.holderKey);
  const add = team.members.filter(isStaying).map(({ holderKey }) => holderKey);
  const remove = team.members.map(({ holderKey }) => holderKey).filter((key) => !add.includes(key));
  const confirm = () => {
    for (const member of team.members) {
      const role = isStaying(member) ? (member.isOwner ? "owner" : "member") : "removed";
      console.log(`${role.padEnd(8)}${member.holderKey.slice(0, KEY_DIGITS)}  ${JSON.stringify(member.name)}`);
    }
    if (!yes)
      throw new Error(
        "Nothing was changed. Add --remove for each person who was removed after the backup, then --yes.",
      );
    for (const key of leaving) team.setRemoved(key, true);
    // The backup may hold invites that were used or cancelled since.
    team.cancelInvites();
    return true;
  };
  const { documents = 0 } = await recoverStream({ ...owner, add, remove, lost, confirm });
  console.log(`Recovered. Documents copied: ${documents}. Start the server, and make a backup.`);
  console.log(
    "Members add their newer text when they open the wiki. People who joined after the backup need a new invite.",
  );
}

/** @type {(team: Team, text: string) => string} Returns the holder key. */
function findMember(team, text) {
  const [first, second] = team.members.filter(
    ({ name, holderKey }) => name === text || (text.length >= KEY_DIGITS && holderKey.startsWith(text)),
  );
  if (first && !second) return first.holderKey;
  const count = first ? "several members" : "no member";
  throw new Error(
    `--remove ${JSON.stringify(text)} matches ${count}. Run --recover alone, and pass a key from its list.`,
  );
}
