/** A document on a provider that was restored from a backup, and has since used the lost places again. */
import { errorsOf } from "../support/author-and-reader.js";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

// More than 256 later records make a reader use the lane index instead of a replay.
for (const [edits, records, reader] of [
  [1, 300, "uses the lane index"],
  [3, 0, "replays the stream"],
] as const)
  test(`lost text returns after new edits, to a reader that ${reader}`, async (world) => {
    const team = await startTeam(world);
    const author = team.open(await team.join("author"), "plan", { presence: false });
    await author.whenSynced;
    await author.type("old ").whenArchived();
    await team.provider.stop();
    const backup = team.provider.folder.copy();
    team.provider.start();
    await author.type("lost ").whenArchived();
    author.disconnect();
    await team.provider.stop();
    team.provider.restart(backup);

    const remuda = await team.join("colleague");
    const colleague = team.open(remuda, "plan", { presence: false });
    await colleague.whenSynced;
    for (let edit = 0; edit < edits; edit++) await colleague.type("new ").whenArchived();
    await put(remuda, "first");
    await Promise.all(Array.from({ length: records }, () => put(remuda, "more")));

    const errors = errorsOf(author);
    const firstSynced = new Promise((resolve) =>
      author.once("sync", () => resolve(author.durableDoc.getText().toJSON())),
    );
    author.connect();
    expect(await firstSynced).toMatch(/lost .*new |new .*lost /);
    expect(errors).toContain("client/stream-rolled-back");
    await world.eventually(() => expect(colleague.text).toBe(author.text));
  });

test("a restored provider refuses a late snapshot that ends at a lost checkpoint", async (world) => {
  const team = await startTeam(world);
  const author = team.open(await team.join("author"), "plan", { presence: false });
  await author.whenSynced;
  await author.type("old ").whenArchived();
  const backup = team.provider.folder.copy();
  let upload: Request;
  world.network.wrap(team.provider.url, (server) => ({
    socket: (...args) => server.socket(...args),
    fetch(request, from) {
      if (request.url.endsWith("/put")) upload = request.clone();
      return server.fetch(request, from);
    },
  }));
  await author.type("lost ").whenArchived();
  author.disconnect();
  team.provider.restart(backup);

  const answer = await team.provider.fetch(upload);
  expect([answer.status, await answer.text()]).toEqual([
    409,
    expect.stringContaining("lacks the snapshot's checkpoint"),
  ]);
  const colleague = team.open(await team.join("colleague"), "plan", { presence: false });
  await colleague.whenProven();
  expect(colleague.text).toBe("old ");
});
