/** What `remuda::connect` does with unsent appends after a recovery. */
import type { BrowserContext, Page } from "@playwright/test";
import { recoverStream } from "remuda/admin";
import { startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";
import { history, interceptSockets, load, PRIVATE, start, type Team, visit } from "../support/rust-app.js";

const RANGES = /\/range/;

async function recover(team: Team): Promise<void> {
  team.admin = (await recoverStream({ ...team.owner, confirm: () => true })).stream;
}

/** Leaves an append to "chat" that was sent without an answer. With `isStored`, the provider has it. */
async function leaveUnanswered(
  context: BrowserContext,
  team: Team,
  isStored: boolean,
  text = "unanswered",
): Promise<void> {
  const page = await visit(context, team);
  const network = await interceptSockets(page);
  await start(await load(page, team.url));
  await page.evaluate(() => app.put("chat", "first"));
  network[isStored ? "down" : "up"] = false;
  await page.evaluate((text) => app.queue("chat", text), text);
  if (isStored) await expect.poll(() => history(team)).toContain(`alice: ${text}`);
  else await expect.poll(() => network.dropped).toBeGreaterThan(0);
  await page.close();
}

/** Connects without a subscription, and collects the codes of failures in `codes`. */
function connect(page: Page): Promise<void> {
  return page.evaluate(async () => {
    window.codes = [];
    window.note = (event: string) => codes.push(...event.split(": ").slice(1));
    window.app = await rust.App.connect(false);
    app.listen();
  });
}

function changeAnswers(page: Page, change: (answer) => void): Promise<void> {
  return page.route("**/access", async (route) => {
    const json = await (await route.fetch()).json();
    change(json);
    await route.fulfill({ json });
  });
}

const failures = (page: Page): Promise<string[]> => page.evaluate(() => codes);
const unsent = (page: Page): Promise<number> => page.evaluate(() => app.unsent());

for (const kind of ["standard", "fast"]) {
  test(`${kind}: an erased copy keeps an unanswered append from returning`, async ({ context, programs }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    await leaveUnanswered(context, team, true, JSON.stringify("secret"));
    await recover(team);
    const owner = await programs.own(team.admin.connect());
    for await (const { data, position } of await owner.messages("chat", { from: "start", through: "now" }))
      if (data === "secret") await team.admin.erase(position);

    const page = await visit(context, team);
    await connect(page);
    await page.evaluate(() => app.put("chat", "last"));
    expect(await history(team)).toEqual(["alice: first", "alice: last"]);
    expect([await unsent(page), await failures(page)]).toEqual([0, []]);
  });

  test(`${kind}: a search reports refused and false answers, and holds only its lane`, async ({
    context,
    programs,
  }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    await leaveUnanswered(context, team, true);
    await recover(team);

    const page = await visit(context, team);
    const headers = { "access-control-allow-origin": team.url };
    await page.route(RANGES, (route) => route.fulfill({ status: 404, headers }));
    await connect(page);
    await page.evaluate(() => Promise.all([app.queue("chat", "behind"), app.queue("other", "beside")]));
    await expect.poll(() => failures(page)).toContain("client/range-read");
    await expect.poll(() => history(team, "other")).toEqual(["alice: beside"]);
    await page.route(RANGES, async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, body: (await response.body()).fill(0xff) });
    });
    await expect.poll(() => failures(page), { timeout: 10_000 }).toContainEqual(expect.stringMatching(/^decode\//));
    expect(await history(team)).toEqual(["alice: first", "alice: unanswered"]);

    await page.unroute(RANGES);
    await page.evaluate(() => app.put("chat", "last"));
    expect(await history(team)).toEqual(["alice: first", "alice: unanswered", "alice: behind", "alice: last"]);
  });
}

for (const [cause, change] of Object.entries({
  "may have expired": (answer) => (answer.facts.expiredBeforeMs = Date.now()),
  "may have expired before the recovery": (answer) => (answer.redirection.places.maps[0].floor = "0".repeat(32)),
  "cannot be looked for": () => undefined,
})) {
  test(`an unanswered append whose record ${cause} fails, and blocks no other`, async ({ context, programs }) => {
    const team = await startHosted(programs, PRIVATE);
    await leaveUnanswered(context, team, false);
    await recover(team);
    if (cause === "cannot be looked for") team.rights.alice = { verbs: ["APPEND", "CONSUME"] };

    const page = await visit(context, team);
    await changeAnswers(page, change);
    await connect(page);
    await page.evaluate(() => app.put("chat", "last"));
    expect(await history(team)).toEqual(["alice: first", "alice: last"]);
    expect([await unsent(page), await failures(page)]).toEqual([1, ["outbox/outcome-unknown"]]);
  });
}

test("appends that cannot move without the owner's signature are reported", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  await leaveUnanswered(context, team, false);
  await recover(team);

  const page = await visit(context, team);
  await changeAnswers(page, (answer) => (answer.redirection.issuedAtMs += 1));
  await connect(page);
  await page.evaluate(() => app.put("chat", "new"));
  expect(await failures(page)).toEqual(["client/stream-changed"]);
  expect(await history(team)).toEqual(["alice: first", "alice: new"]);
});

test("the appends of a tab that is still on the old stream go out in the successor", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const old = await visit(context, team);
  const network = await interceptSockets(old);
  await connect(await load(old, team.url));
  await old.evaluate(() => app.put("chat", "first"));
  Object.assign(network, { up: false, down: false });
  await old.route("**/access", (route) => route.abort());
  await recover(team);

  const fresh = await visit(context, team);
  await connect(fresh);
  await old.evaluate(() => app.queue("new", "from the old tab"));
  await fresh.evaluate(() => app.put("new", "from the new tab"));
  expect(await history(team, "new")).toEqual(["alice: from the old tab", "alice: from the new tab"]);
  expect(await unsent(fresh)).toBe(0);
});
