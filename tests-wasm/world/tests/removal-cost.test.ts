/** The bytes that the owner writes to its state for one decision. */
import { MemoryState, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

class MeteredState extends MemoryState {
  written = 0;

  override compareAndSet(key: string, expected: string | null, value: string): boolean {
    this.written += value.length;
    return super.compareAndSet(key, expected, value);
  }
}

/** Three removals share a page. */
const SAMPLES = 3;

test("a removal and an erasure cost as much after 1,000 removals as after one", async (world) => {
  const costs = [];
  const state = new MeteredState();
  const team = await startTeam(world, { state, authors: true, encrypted: true });
  for (const count of [1, 60, 1_000]) {
    const admin = await team.server.imports.admin.createStream({
      ...team.owner,
      state,
      name: `${count}`,
      authors: true,
      encrypted: true,
    });
    const remove = async (user: string) => {
      await admin.addMember({ user });
      return costOf(() => admin.removeMember(user));
    };
    const costOf = async (decide: () => Promise<unknown>) => {
      state.written = 0;
      await decide();
      return state.written;
    };
    await remove("user 0");
    // The others are copies of the first, in the one entry that release 0.8.0 has.
    const entry = JSON.parse(state.get(admin.streamId));
    for (const list of [entry.members, entry.authors.removals, entry.authors.revocations])
      for (let number = 1; number < count; number++)
        list.push({ ...list[0], ...(list[0].user && { user: `user ${number}` }) });
    state.rows.set(admin.streamId, JSON.stringify(entry));
    await remove("first");

    await using remuda = await admin.connect();
    const cost = { count, removal: 0, erasure: 0 };
    for (let sample = 0; sample < SAMPLES; sample++) {
      const { position } = await put(remuda, "text");
      cost.erasure += (await costOf(() => admin.erase(position))) / SAMPLES;
      cost.removal += (await remove(`sample ${sample}`)) / SAMPLES;
    }
    costs.push(cost);
    expect(await admin.members()).toHaveLength(count + 1 + SAMPLES);
    await expect(admin.access({ user: "user 0", holderKey: "00".repeat(32) })).rejects.toThrow("admin/member-removed");
  }
  for (const { removal, erasure } of costs) {
    expect(removal).toBeLessThan(Math.min(25_000, 1.25 * costs[0].removal));
    expect(erasure).toBeLessThan(Math.min(8_000, 1.25 * costs[0].erasure));
  }
});
