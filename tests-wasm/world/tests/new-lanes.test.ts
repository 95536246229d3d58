/** Appends that create their lane meet the provider's limits on lanes. */
import { put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const kind of ["fast", "standard"] as const) {
  test(`a ticket at \`maxLanes\` names that limit, and the lane works once it is raised: ${kind}`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { maxLanes: 3 } });
    const ada = await team.join("ada");
    for (const lane of ["one", "two"]) await put(ada, "fits", lane);
    const outcomes = await Promise.all(["a", "b", "c"].map((text) => refusal(put(ada, text, "three"))));
    expect(outcomes).toEqual(Array(3).fill(expect.stringMatching(/^provider\/lane-limit-exceeded: .*maxLanes/)));
    await team.admin.configure({ maxLanes: 10 });
    await world.sleep(5_000);
    await put(ada, "fits now", "three");
  });

  test(`new lanes that wait for their rate delay no message to an existing lane: ${kind}`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const [lanes, rights] = process.env.REMUDA_FULL ? [300, {}] : [24, { maxLaneCreatesPerMin: 10 }];
    team.rights.ada = rights;
    const ada = await team.join("ada");
    await put(ada, "first");
    const startMs = world.now;
    const created = Promise.all(Array.from({ length: lanes }, (_, at) => put(ada, "new", `ticket ${at}`)));
    await world.sleep(5_000);
    for (let left = 5; left > 0; left--) {
      const sentAtMs = world.now;
      await put(ada, "urgent");
      expect(world.now - sentAtMs).toBeLessThan(1_000);
      await world.sleep(7_000);
    }
    await created;
    expect(world.now - startMs).toBeLessThan(130_000);
  });
}
