/** An append that can no longer be sent safely fails with its reason, and its lane goes on. */
import { outboxOf } from "../support/browser-user.js";
import { outcome, textOf } from "../support/demo-user.js";
import { deleteDatabase } from "../support/storage-faults.js";
import { follow, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const DAY_MS = 86_400_000;

const visit = async (device) => {
  const tab = device.open();
  return { tab, remuda: await tab.imports.remuda.connect("/access") };
};
const failuresOf = async (remuda) =>
  (await outboxOf(remuda)).flatMap(({ failure, payload }) =>
    failure ? [[failure.code, payload && textOf(payload)]] : [],
  );

for (const streamClass of ["fast", "standard"])
  test(`appends under a key that the device has lost fail on a ${streamClass} stream`, async (world) => {
    const team = await startTeam(world, { class: streamClass, encrypted: true, authors: true });
    team.rights.bob = { history: false };
    const device = team.device("bob");
    const first = await visit(device);
    await put(first.remuda, "sent");
    device.setOnline(false);
    await world.sleep(1_000);
    for (const payload of ['"one"', '"two"']) await first.remuda.append({ lane: "chat", payload });
    await first.tab.close();
    device.setOnline(true);

    // In release 0.7.0 her sign-out deleted the device's keys, so Bob returns as a new device.
    device.cookie = team.signIn("ann");
    const ann = await visit(device);
    await world.sleep(5_000);
    await ann.tab.imports.remuda.signOut();
    for (const name of ["remuda-holder-keys", "remuda-member-keys"]) await deleteDatabase(ann.tab, name);
    await ann.tab.close();
    device.cookie = team.signIn("bob");
    await team.admin.revokeGrants();

    const { remuda } = await visit(device);
    await put(remuda, "later");
    expect(await failuresOf(remuda)).toEqual(Array(2).fill(["encryption/no-key", null]));
    const { texts } = follow(await team.join("carol"), "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(["sent", "later"]));

    const reported = [];
    remuda.addEventListener("failure", ({ detail }) => reported.push(detail.failure.code));
    const lists = (await remuda.messages("chat")).list();
    while (lists.unreadable.length === 0) await lists.next();
    expect(lists.unreadable.map(({ failure }) => failure.code)).toEqual(Array(2).fill("encryption/no-key"));
    expect(reported).toEqual(["encryption/no-key"]);
    for (const { entry } of lists.unreadable) await remuda.dismiss(entry);
    while (lists.unreadable.length > 0) await lists.next();
    await lists.return();
  });

for (const [name, retentionMs, rights, way, failures] of [
  ["fails after the retention", DAY_MS, {}, "down", 2],
  ["fails for a writer who cannot look for it", Infinity, { verbs: ["APPEND"] }, "down", 2],
  ["finds its record in a stream that keeps it", Infinity, {}, "down", 0],
  ["is sent if a stream that keeps everything lacks it", Infinity, {}, "up", 0],
])
  for (const reloads of [false, true])
    test(`a late retry ${name}${reloads ? ", after a reload" : ""}`, async (world) => {
      const team = await startTeam(world, { encrypted: true, config: { retentionMs } });
      const bob = await team.join("bob");
      const { texts } = follow(bob, "chat", { from: "start", onGap: "accept" });
      await put(bob, "0");
      team.rights.alice = rights;
      const device = team.device("alice");
      let { tab, remuda } = await visit(device);
      await (await remuda.append({ lane: "chat", payload: "1" })).provisional;
      await world.sleep(2_000);
      device.link.stall(5_000, [way]);
      for (const payload of ["2", "3"]) await remuda.append({ lane: "chat", payload, ordered: false });
      await world.sleep(2_000);
      device.setOnline(false);
      device.link.cut();
      if (reloads) await tab.close();
      for (let day = 0; day < 3; day++) {
        await world.skip(DAY_MS);
        await put(bob, "other", "other");
        await world.sleep(120_000);
      }
      device.link.restore();
      device.setOnline(true);
      if (reloads) ({ remuda } = await visit(device));
      expect(await outcome((await remuda.append({ lane: "chat", payload: "4" })).provisional)).toBe("ok");
      await world.eventually(() => expect(texts).toEqual(["0", "1", "2", "3", "4"]));
      const unknown = ["2", "3"].slice(0, failures).map((text) => ["outbox/outcome-unknown", text]);
      expect(await failuresOf(remuda)).toEqual(unknown);
    });

for (const streamClass of ["fast", "standard"])
  for (const [name, retentionMs, rights, way, days, failures] of [
    ["fails if its copy has expired", DAY_MS, {}, "down", [0, 3], 1],
    ["fails if its record had expired before", DAY_MS, {}, "down", [3, 0], 1],
    ["fails for a writer who cannot look for it", Infinity, { verbs: ["APPEND"] }, "down", [0, 0], 1],
    ["finds its copy in a stream that keeps it", Infinity, {}, "down", [3, 3], 0],
    ["is sent if a stream that keeps everything lacks it", Infinity, {}, "up", [3, 3], 0],
    ["is sent if it is too young to have expired", DAY_MS, {}, "up", [0, 0], 0],
  ])
    test(`a retry after the recovery of a ${streamClass} stream ${name}`, async (world) => {
      const team = await startTeam(world, { class: streamClass, encrypted: true, config: { retentionMs } });
      const wait = async (count) => {
        for (let day = 0; day < count; day++) {
          await world.skip(DAY_MS);
          const bob = await team.join("bob");
          await put(bob, "other", "other");
          await bob.close();
          await world.sleep(120_000);
        }
      };
      const bob = await team.join("bob");
      await put(bob, "0");
      await bob.close();
      team.rights.alice = rights;
      const device = team.device("alice");
      const first = await visit(device);
      await (await first.remuda.append({ lane: "chat", payload: "1" })).provisional;
      await world.sleep(2_000);
      device.link.stall(5_000, [way]);
      await first.remuda.append({ lane: "chat", payload: "2", ordered: false });
      await world.sleep(2_000);
      device.link.cut();
      await first.tab.close();
      await wait(days[0]);
      team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
      await wait(days[1]);
      device.link.restore();

      const { remuda } = await visit(device);
      expect(await outcome((await remuda.append({ lane: "chat", payload: "3" })).provisional)).toBe("ok");
      const { texts } = follow(await team.join("carol"), "chat", { from: "start", onGap: "accept" });
      const hasExpired = retentionMs === DAY_MS && failures > 0;
      await world.eventually(() => expect(texts).toEqual(hasExpired ? ["3"] : ["0", "1", "2", "3"]));
      const failed = (await failuresOf(remuda)).filter(([, text]) => text === "2");
      expect(failed).toEqual(Array(failures).fill(["outbox/outcome-unknown", "2"]));
    });
