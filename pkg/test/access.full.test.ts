import { once } from "node:events";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { decodeGrant } from "../dist/admin-node.js";
import type { Rights } from "../dist/node.js";
import { connect } from "../dist/node.js";
import { startProvider } from "../dist/testing/node.js";

const provider = await startProvider();
afterAll(() => provider.close());

test.each([false, true])("the client reports its user and each change of rights (encrypted: %s)", async (encrypted) => {
  const team = await provider.createStream({ name: `${encrypted}`, encrypted, users: { bob: { role: "viewer" } } });
  const remuda = await connect(team.url, { token: "bob" });
  onTestFinished(() => remuda.close());
  const access = await remuda.access();
  expect(await remuda.access()).toBe(access);
  const changes: Rights[] = [];
  access.addEventListener("change", ({ detail }) => changes.push(detail));
  expect({ ...access }).toMatchObject({ user: "bob", role: "viewer", verbs: ["CONSUME", "REPLAY"], lanes: "all" });

  const steps = [
    [{ role: "editor", lanes: ["a"] }, "editor", false],
    [{ role: "admin", lanes: ["a", "b", "c"] }, "admin", true],
    [{}, "editor", true],
  ] as const;
  for (const [rights, role, closeLanes] of steps) {
    team.users.set("bob", rights);
    await Promise.all([once(access, "change"), remuda.renew()]);
    const { verbs, laneScope } = await decodeGrant(remuda.setup.options.grant);
    expect(changes.at(-1)).toEqual({ user: "bob", role, closeLanes, verbs, lanes: laneScope });
    expect(access).toMatchObject(changes.at(-1));
  }
  await remuda.renew();

  await (await remuda.append({ lane: "a", payload: "" })).durable;
  await remuda
    .subscribe({ lanes: ["a"], from: "start" })
    [Symbol.asyncIterator]()
    .next();
  team.users.set("bob", { role: "viewer" });
  await Promise.all([once(access, "change"), team.admin.revokeGrants()]);
  await Promise.all([once(access, "change"), team.admin.removeMember("bob")]);
  expect(changes.map(({ role }) => role)).toEqual(["editor", "admin", "editor", "viewer", null]);
  expect(access.verbs).toEqual([]);
});
