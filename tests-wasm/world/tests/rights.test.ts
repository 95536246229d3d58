/** `remuda.access()`: the user and their current rights. */
import { once } from "node:events";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const encrypted of [false, true]) {
  test(`the client reports its user and each change of rights (encrypted: ${encrypted})`, async (world) => {
    const team = await startTeam(world, { encrypted });
    team.rights.bob = { role: "viewer" };
    const remuda = await team.join("bob");
    const access = await remuda.access();
    expect(await remuda.access()).toBe(access);
    const changes = [];
    access.addEventListener("change", ({ detail }) => changes.push(detail));
    expect({ ...access }).toMatchObject({ user: "bob", role: "viewer", verbs: ["CONSUME", "REPLAY"], lanes: "all" });

    for (const [rights, role, closeLanes] of [
      [{ role: "editor", lanes: ["a"] }, "editor", false],
      [{ role: "admin", lanes: ["a", "b", "c"] }, "admin", true],
      [{}, "editor", false],
    ]) {
      team.rights.bob = rights;
      await Promise.all([once(access, "change"), remuda.renew()]);
      const { verbs, laneScope } = await team.server.imports.admin.decodeGrant(remuda.setup.options.grant);
      expect(changes.at(-1)).toEqual({ user: "bob", role, closeLanes, mayErase: false, verbs, lanes: laneScope });
      expect(access).toMatchObject(changes.at(-1));
    }
    await remuda.renew();

    await put(remuda, "", "a");
    await remuda
      .subscribe({ lanes: ["a"], from: "start" })
      [Symbol.asyncIterator]()
      .next();
    team.rights.bob = { role: "viewer" };
    await Promise.all([once(access, "change"), team.admin.revokeGrants()]);
    await Promise.all([once(access, "change"), team.admin.removeMember("bob")]);
    expect(changes.map(({ role }) => role)).toEqual(["editor", "admin", "editor", "viewer", null]);
    expect(access.verbs).toEqual([]);
  });
}

for (const role of ["viewer", "forbidden"])
  test(`a user who becomes ${role} while \`authorize\` runs gets no grant with the earlier rights`, async (world) => {
    const team = await startTeam(world, { encrypted: true });
    await put(await team.join("alice"), "first");
    let decide: (admission: object) => void;
    team.decisions.bob = new Promise((resolve) => {
      decide = resolve;
    });
    const writing = team.join("bob").then((bob) => put(bob, "late"));
    await world.sleep(500);
    team.decisions.bob = role === "viewer" ? { user: "bob", role } : role;
    await team.admin.revokeGrants();
    decide({ user: "bob", role: "editor" });
    const code = role === "viewer" ? expect.stringMatching(/verb/) : "client/access-denied";
    await expect(writing).rejects.toMatchObject({ code });
    expect(team.errors).toEqual([]);
  });
