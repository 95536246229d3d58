/** The outbox has a copy of small offline edits, which a page without documents sends. */
import { openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

test("an offline edit is not sent ahead of another tab's large paste", async (world) => {
  const team = await startTeam(world, { class: "fast" });
  const device = team.device("ada");
  const open = (tab) => openDocument(tab.imports, tab.imports.remuda.connect("/access"));
  const tabs = [device.open(), device.open()];
  const [first, second] = tabs.map(open);
  await first.type("Start.").whenDurable();
  const reader = team.open(team.join("ben"));
  const errors = [];
  reader.on("connection-error", ({ code }) => errors.push(code));
  await world.eventually(() => expect([second.text, reader.text]).toEqual(["Start.", "Start."]));

  device.setOnline(false);
  await first.type("x".repeat(70_000)).whenStored();
  await world.sleep(1_000);
  await second.type("End.").whenStored();
  const { text } = second;
  await world.sleep(1_000);
  for (const tab of tabs) await tab.close();
  device.setOnline(true);
  await put(await device.open().imports.remuda.connect("/access"), "1");
  await world.sleep(10_000);
  open(device.open());
  await world.eventually(() => expect(reader.text).toBe(text));
  expect(errors).toEqual([]);
});
