/** A tab stays open while a deploy removes the scripts that it has not loaded yet. */
import { errorsOf, fill } from "../support/author-and-reader.js";
import { follow, openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

async function start(world: World) {
  const team = await startTeam(world, { encrypted: true });
  const [author, device] = [await team.join("author"), team.device("reader")];
  const [tab, loaded] = [device.open(), new Set<string>()];
  tab.realm.scope.refuseImport = (file: string) => void loaded.add(file);
  const deploy = (): void => {
    tab.realm.scope.refuseImport = (file: string) => (loaded.has(file) ? null : Promise.reject(new TypeError(file)));
  };
  return { team, author, device, tab, deploy, reader: await tab.imports.remuda.connect("/access") };
}

test("a document is proven after its first long absence", async (world) => {
  const { team, author, device, tab, deploy, reader } = await start(world);
  const source = team.open(author);
  const page = openDocument(tab.imports, reader);
  await page.type("Before.").whenDurable();
  await world.sleep(5_000);
  deploy();
  device.setOnline(false);
  await source.type(" After.").whenDurable();
  await fill(author);
  device.setOnline(true);
  const errors = errorsOf(page);
  await world.sleep(20_000);
  expect([page.text, page.completeness, errors]).toEqual(["Before. After.", "proven", []]);
});

test("a subscription passes its first gap", async (world) => {
  const { author, device, deploy, reader } = await start(world);
  await put(author, "before");
  const { texts } = follow(reader, "chat", { from: "start", onGap: "accept" });
  await world.eventually(() => expect(texts).toEqual(["before"]));
  deploy();
  device.setOnline(false);
  await put(author, "expired");
  await world.skip(3 * 86_400_000);
  await put(author, "after");
  await world.sleep(120_000);
  device.setOnline(true);
  await world.eventually(() => expect(texts).toEqual(["before", "after"]));
});
