/** The features that walk lanes or records treat a companion as a part of its lane. */
import { runCommand } from "../support/command.js";
import { collect } from "../support/demo-user.js";
import { CLASSES, changeOf, openList, say, startDesk } from "../support/desk.js";
import { startPortal } from "../support/portal.js";
import { expect, test } from "../support/test.js";

for (const kind of CLASSES) {
  test(`${kind}: a watch of a lane verifies its changes, and resumes from its position`, async (world) => {
    const { team } = await startDesk(world, kind);
    team.rights.auditor = { lanes: ["chat"] };
    const ada = await team.join("ada");
    const [position] = await say(ada, "chat", "helo");
    const change = await changeOf(ada, "chat", position);
    const state = new Map<string, string>();
    const watch = async (lanes: string[] | undefined, edits: number) => {
      const end = new AbortController();
      const summary = team.node.imports.monitor.watch(team.url, { token: "auditor", lanes, state, signal: end.signal });
      await world.sleep(1_000);
      for (let index = 0; index < edits; index++) await change.edit(`hello ${index}`);
      await world.sleep(1_000);
      end.abort();
      return summary;
    };
    for (const lanes of [["chat"], undefined]) {
      const { result, records } = await watch(lanes, 3);
      expect(result).toBe("unconfirmed");
      expect(records).toBeGreaterThanOrEqual(3);
    }
  });

  test(`${kind}: a stream set gives no companion as a lane, and no change as a message`, async (world) => {
    const portal = startPortal(world, { class: kind, encrypted: true, authors: true });
    await portal.say("a", "first");
    const owner = await (await portal.streams.get("a")).connect();
    const [position] = await say(owner, "chat", "helo");
    const names = () => ["chat"];
    const { cursor } = (await collect(portal.streams.changes({ names }))).at(-1);
    await (await changeOf(owner, "chat", position)).edit("hello");
    await world.sleep(5_000);
    const changes = async (options: object) =>
      (await collect(portal.streams.changes({ names, ...options }))).flatMap((page) => page.changes);
    expect(await changes({ cursor })).toEqual([]);
    expect((await changes({})).map(({ name }) => name)).toEqual(["chat"]);
    expect((await collect(portal.streams.messages())).map(({ data }) => data)).toEqual(["first", "helo"]);
    expect(await collect(owner.lanes())).not.toContainEqual(
      expect.objectContaining({ lane: expect.stringMatching(/72656d7564612f63$/) }),
    );
  });

  test(`${kind}: the application's own copy keeps the changes of the messages that it leaves unchanged`, async (world) => {
    const { team } = await startDesk(world, kind);
    const { admin } = team.server.imports;
    const [ada, ben] = [await team.join("ada"), await team.join("ben")];
    const positions = await say(ada, "chat", "same", "same", "dropped");
    await (await changeOf(ada, "chat", positions[1])).edit("second");
    await (await changeOf(ada, "chat", positions[2])).edit("gone");
    await (await changeOf(ben, "chat", positions[1])).react("👍");
    await Promise.all([ada.close(), ben.close()]);

    const other = kind === "fast" ? "standard" : "fast";
    await admin.migrateStream({
      from: team.admin,
      to: await admin.createStream({ ...team.owner, name: "next", class: other, encrypted: true, authors: true }),
      async copy(source, target) {
        for await (const { data } of await source.messages("chat", { through: "now" }))
          if (data !== "dropped") await say(target, "chat", data);
      },
      redirect: (it) => Object.assign(team, { admin: it }),
    });
    await (await openList(world, await team.join("cy"), "chat")).shows(["same", "second (edited) 👍ben"]);
  });
}

test("`remuda tail` of all lanes prints a change, and goes on", async (world) => {
  const { team } = await startDesk(world, "standard");
  const ada = await team.join("ada");
  const [position] = await say(ada, "chat", "helo");
  await (await changeOf(ada, "chat", position)).edit("hello");
  await say(ada, "chat", "bye");
  const args = ["tail", team.url, "--token", "auditor"];
  const named = await runCommand(world, [...args, "--lanes", "chat", "--count", "2"]);
  expect(named.stdout).toMatch(/helo.*\n.*bye/);
  const all = await runCommand(world, [...args, "--count", "4"]);
  expect(all.stdout).toMatch(/helo.*\n.*edit.*hello.*\n.*bye/);
});
