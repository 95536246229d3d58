/** Random removals, lost rows, restores and sleeps. `REMUDA_SEED=N` starts at seed N. */
import { FULL } from "../../support/machine.mjs";
import type { BrowserMember } from "../support/mls.js";
import { expect, idsOf, messagesOf, test } from "../support/mls-group.js";
import { randomness } from "../support/random.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
const [SEEDS, STEPS] = FULL ? [20, 30] : [2, 12];

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
  test(`seed ${seed}: every member shares one state or is told why not, and invitations repair the group`, async ({
    startGroup,
    connect,
  }) => {
    const random = randomness(seed);
    const pick = <T>(items: T[]): T => items[Math.floor(random() * items.length)];
    const [group, ...members] = await startGroup("alice", "bob", "carol");
    const [owner] = members;
    const asleep = new Set<BrowserMember>();
    const info = (member: BrowserMember) => member.call("groupInfo", group);
    /** Waits until a member has nothing left that it can send. */
    const settle = async (member: BrowserMember): Promise<void> => {
      const isSettled = async (): Promise<boolean> =>
        (await info(member)).state !== "active" ||
        (await member.call("outbox", group)).every(({ state }) => state === "refused");
      await expect.poll(isSettled, { timeout: 60_000, intervals: [20, 50, 100] }).toBe(true);
    };
    const act = async (member: BrowserMember, method: Parameters<BrowserMember["call"]>[0], ...args: unknown[]) => {
      await member.call(method, group, ...args).catch((error: Error) => {
        expect(error.message).toMatch(/processor.(not-a-member|no-key-package)|backend.unreachable/);
      });
      await settle(member);
    };

    let restore = connect.backup();
    for (let step = 0; step < STEPS; step++) {
      const member = pick(members);
      const other = pick(members.filter((it) => it !== member && it !== owner));
      const actions: Record<string, () => unknown> = {
        send: () => act(member, "send", `step ${step}`),
        update: () => act(member, "updateKeys"),
        remove: () => act(member, "removeMembers", idsOf([other])),
        invite: () => act(member, "addMembers", idsOf([other])),
        sleep: () => member.sleep().then(() => asleep.add(member)),
        lose: () => {
          const lost = pick(messagesOf(connect, group).slice(-3))?.row;
          connect.lose((row) => row === lost);
        },
        backup: () => {
          restore = connect.backup();
        },
        restore: () => restore(),
      };
      const name = pick([...Object.keys(actions), "send", "update", "sleep"]);
      if (asleep.delete(member)) await member.wake();
      await test.step(`${name} by member ${members.indexOf(member)}`, async () => actions[name]());
    }
    for (const member of asleep) await member.wake();

    /** Each member speaks. Returns the members who did not get a message and show no reason. */
    const silentlySplit = async (text: string): Promise<string[]> => {
      for (const member of members) await member.sync();
      for (const [index, member] of members.entries()) await act(member, "send", `${text} ${index}`);
      for (const member of members) await member.sync();
      const infos = await Promise.all(members.map(info));
      const texts = await Promise.all(members.map((member) => member.texts()));
      const isTold = (one: number, about: number): boolean =>
        infos[one].state !== "active" ||
        (infos[one].problem && infos[one].unheard.includes(members[about].installation)) ||
        !idsOf(infos[one].members).includes(members[about].installation);
      return members.flatMap((_, reader) =>
        members.flatMap((_, writer) =>
          texts[reader].includes(`${text} ${writer}`) || isTold(reader, writer) || isTold(writer, reader)
            ? []
            : [`${reader} lacks the message of ${writer}`],
        ),
      );
    };
    let round = 0;
    await expect.poll(() => silentlySplit(`round ${round++}`), { timeout: 30_000 }).toEqual([]);

    // The documented repair: the others forget the group, and one member invites them.
    for (const member of members.slice(1)) await member.call("forget", group);
    for (const { number } of await owner.call("outbox", group)) await owner.call("cancel", group, number);
    await owner.confirm("addMembers", group, idsOf(members.slice(1)));
    for (const member of members) await member.sync();
    for (const [index, member] of members.entries()) await member.confirm("send", group, `repaired ${index}`);
    for (const member of members) {
      await expect
        .poll(() => member.texts())
        .toEqual(expect.arrayContaining(["repaired 0", "repaired 1", "repaired 2"]));
      expect(await info(member)).toMatchObject({ state: "active", problem: null });
    }
  });
}
