/** An edit never reaches readers before the edit of another tab that it builds on. */
import { openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const open = (tab) => openDocument(tab.imports, tab.imports.remuda.connect("/access"));

/** Ada has one document in two tabs, and goes offline. Ben keeps reading it. */
async function start(world) {
  const team = await startTeam(world, { class: "fast" });
  const device = team.device("ada");
  const tabs = [device.open(), device.open()];
  const [first, second] = tabs.map(open);
  await first.type("Start.").whenDurable();
  const reader = team.open(team.join("ben"));
  const errors = [];
  reader.on("connection-error", ({ code }) => errors.push(code));
  await world.eventually(() => expect([second.text, reader.text]).toEqual(["Start.", "Start."]));
  device.setOnline(false);
  return { device, tabs, first, second, reader, errors };
}

test("the outbox has no copy of an edit that builds on another tab's large paste", async (world) => {
  const { device, tabs, first, second, reader, errors } = await start(world);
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

test("the outbox's copy of an edit includes the small edit of a tab that crashed", async (world) => {
  const { device, tabs, first, second, reader, errors } = await start(world);
  await second.type("Middle.").whenStored();
  await world.sleep(50);
  tabs[1].crash();
  await first.type("End.").whenStored();
  await world.sleep(1_000);
  await tabs[0].close();
  device.setOnline(true);
  await device.open().imports.remuda.connect("/access");
  await world.eventually(() => expect(reader.text).toBe("Start.Middle.End."));
  expect(errors).toEqual([]);
});

for (const typist of ["the same", "another"]) {
  test(`a crashed tab's large paste is sent with the next edit of ${typist} tab`, async (world) => {
    const { device, tabs, first, second, reader, errors } = await start(world);
    // The other tab would wait for a time that grows with this size.
    await second.type("x".repeat(1_500_000)).whenStored();
    await world.sleep(50);
    await (typist === "another" ? first : second).type("End.").whenStored();
    await world.sleep(50);
    tabs[1].crash();
    device.setOnline(true);
    await world.eventually(() => expect(reader.text.slice(-5)).toBe("xEnd."));
    expect(errors).toEqual([]);
  });
}
