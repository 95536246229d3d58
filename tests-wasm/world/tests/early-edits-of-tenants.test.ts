/** Text that is typed before the client opens survives a reload, and goes to no other tenant. */
import { openDocument, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

async function start(world: World, urlOf: (tenant: string) => string, options = {}) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const other = await team.server.imports.admin.createStream({ ...team.owner, name: "other" });
  const [streams, device, questions] = [{ team: team.admin, other }, team.device("alice"), []];
  device.confirm = (question) => questions.push(question) > 0 && false;
  const open = (tenant: string) => {
    team.admin = streams[tenant];
    const tab = device.open();
    return Object.assign(openDocument(tab.imports, tab.imports.remuda.connect(urlOf(tenant), options)), { tab });
  };
  const visit = async (tenant: string, words = "") => {
    const page = open(tenant);
    await page.whenSynced;
    await page.type(words).whenDurable();
    await world.sleep(1_000);
    const shown = [page.text, page.error?.code];
    await page.tab.close();
    return shown;
  };
  await visit("other", "Other.");
  await visit("team", "Team.");
  team.delay = new Promise(() => null);
  const early = open("team").type("Early.");
  await world.sleep(1_000);
  early.tab.realm.scope.dispatchEvent(new Event("pagehide"));
  await early.tab.close();
  team.delay = null;
  return { device, questions, visit };
}

for (const options of [{}, { token: "alice" }]) {
  const kind = options.token ? "a token" : "a cookie";

  test(`with ${kind}, each tenant's endpoint gets its own early edits`, async (world) => {
    const { questions, visit } = await start(world, (tenant) => `/access?${tenant}`, options);
    expect(await visit("other")).toEqual(["Other.", undefined]);
    expect(await visit("team")).toEqual([expect.stringContaining("Early."), undefined]);
    expect(questions).toEqual([]);
  });

  test(`with ${kind}, the user says whose they are if one endpoint has served both tenants`, async (world) => {
    const { device, visit } = await start(world, () => "/access", options);
    expect(await visit("other")).toEqual(["Other.", "client/changes-disputed"]);
    device.confirm = () => true;
    expect(await visit("team")).toEqual([expect.stringContaining("Early."), undefined]);
  });
}
