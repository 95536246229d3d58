/** The folders of each release's programs open whole with today's code, and work continues from them. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { FULL } from "../../support/machine.mjs";
import { type Deploy, type Deployment, test } from "../release/deployment.js";
import { type DevExpected, startDev, visitor } from "../release/dev.js";
import { FIXTURES, readManifest, releasesWith, WIKI_TEXT } from "../release/fixture.js";
import {
  audit,
  closed,
  DOCUMENTS,
  type HostExpected,
  jobs,
  LONG_LEASE_MS,
  startAccessServer,
  stream,
  team,
  watchDuring,
} from "../release/host.js";
import {
  DRAFT,
  FORMATTED,
  joinWiki,
  PLANS,
  PROPERTY,
  properties,
  readVersions,
  startWikiServer,
  type TeamWikiExpected,
} from "../release/team-wiki.js";
import { DEMO_PAGES, PAGES } from "../support/pages.js";
import { Postgres } from "../support/postgres.js";
import { expect, PROVIDER } from "../support/programs.js";
import { Member } from "../support/wiki.js";

/** Releases up to 0.5.0 did not record which settings `configure` had set. */
const WITHOUT_RECORD_OF_CONFIGURE = ["0a58f2b", "3782862", "5918e619", "76535123"];

const labels = (items: { label: string }[]) => items.map(({ label }) => label);
const attempts = (deliveries: { job: string; attempt: number }[]) =>
  deliveries.map(({ job, attempt }) => `${job} ${attempt}`);

/** The new recordings of a watch start at its stored position, and no event reports a gap or a rollback. */
async function expectWatchToResume(deployment: Deployment, name: string, saved, write: () => Promise<unknown>) {
  const events = await watchDuring(deployment, name, write);
  expect([...new Set(events.map(({ type }) => type))]).toEqual(["started", "recording", "ended"]);
  const files = await audit(deployment, name);
  expect(files.slice(0, saved.length)).toEqual(saved);
  const [before, after] = [saved.at(-1).covered.at(-1), files[saved.length].covered[0]];
  expect([after.epoch, after.first]).toEqual([before.epoch, before.last]);
}

/** Since 0.3.0, a wiki has devices, recovery codes, files, verified names and exports. */
async function expectDevicesAndExport(deployment: Deployment, fixture: string, expected: TeamWikiExpected) {
  const page = await deployment.otherBrowser();
  const ada = new Member(page.context(), page);
  await page.goto(deployment.origin);
  await ada.part("sign-in-code").fill(expected.recoveryCode);
  await page.keyboard.press("Enter");
  await ada.connected();
  await ada.manage();
  await expect(ada.part("device")).toHaveCount(3);
  await ada.closeDialogs();
  const expectMinutes = async () => {
    await expect(ada.editor.getByAltText("Logo")).toHaveJSProperty("naturalWidth", 20);
    await expect(ada.part("comment")).toContainText("From the phone.");
    if (expected.versions) await expect(properties(ada)).toHaveText(PROPERTY);
  };
  await ada.open("Minutes");
  await expectMinutes();
  await expect(page.locator(".byline")).toHaveText(["Ada verified"]);

  const top = ada.part("tree").locator("> li > a");
  await ada.part("more").click();
  await ada.choose(ada.part("import"), join(fixture, "export.zip"));
  await expect(top).toHaveText(["Plans", "Minutes", "Plans", "Minutes"]);
  await top.nth(2).click();
  await expect(ada.editor.locator("p")).toHaveText(PLANS.slice(0, -1));
  await top.nth(3).click();
  await expectMinutes();
}

for (const release of releasesWith("host")) {
  const folder = (name: string) => join(FIXTURES, release, name);

  async function restoreHost(deploy: Deploy, laterMs = 0, isImported = false) {
    const deployment = await deploy({ pages: PAGES, from: folder("host"), laterMs, hasHost: true });
    const database = isImported ? (await Postgres.start(deployment.programs)).url : undefined;
    const [host] = await Promise.all([deployment.host(database), startAccessServer(deployment)]);
    const crash = () => host.end("SIGKILL").then(() => host.start());
    const { expected } = readManifest<HostExpected>(folder("host"));
    const access = await deployment.access();
    /** Acknowledges the jobs that are due. The job `leased` must be among them once its lease has expired. */
    const expectJobs = async (...others: string[]) => {
      const isLeased = Date.now() + deployment.offsetMs < expected.lease.leaseExpiresAtMs;
      const due = [...(isLeased ? [] : ["leased 2"]), ...others];
      const acks = due.map(() => "ack" as const);
      expect(attempts(await access.consume(jobs("bob"), "work", "workers", acks)).sort()).toEqual(due.sort());
    };
    return { deployment, crash, expected, access, expectJobs };
  }

  test(`${release}: host keeps an encrypted fast stream and its documents`, async ({ deploy }) => {
    const { deployment, crash, expected, access } = await restoreHost(deploy);
    expect(await access.stored(team("alice"), "chat")).toMatchObject(expected.stored.team);
    expect(await access.text({ ...team("alice"), offline: true }, "draft")).toBe("Sent. Unsent.");

    await test.step("stored positions resume", async () => {
      const last = "while Alice was away";
      expect(await access.read(team("alice"), ["chat"], last)).toMatchObject(expected.chat);
      expect(await access.floor(team("late"), "chat")).toMatchObject({ refusal: "provider/cursor-too-old" });
      expect(await access.lanes(team("alice"))).toMatchObject(expected.lanes.team);
    });

    await test.step("a newcomer gets every document from snapshots, archived and retained records", async () => {
      for (const [name, text] of Object.entries(DOCUMENTS)) {
        expect(await access.snapshot(team("reader"), name), name).toBe(expected.snapshots[name]);
        expect(await access.text(team("reader"), name), name).toBe(text);
      }
      const file = readFileSync(folder("host/document.snapshot"), "hex");
      expect(await access.textFromFile(team("reader-file"), "snapshot", file)).toBe(DOCUMENTS.snapshot);
    });

    await expectWatchToResume(deployment, "team", expected.audits.team, () =>
      access.append(team("alice"), "chat", "watched 3"),
    );

    await test.step("the owner rotates the key, and new writes survive a crash", async () => {
      expect(await stream(deployment, "remove-member team bob")).toMatchObject({ encryptionGeneration: "2" });
      await access.edit(team("alice"), "archived", " New.", "whenArchived");
      await access.edit(team("alice"), "draft", " New.", "whenArchived");
      await access.read(team("alice"), ["chat"], "watched 3");
      await crash();
      await access.append(team("alice"), "chat", "new");
      expect(labels(await access.read(team("alice"), ["chat"], "new")).slice(-3)).toEqual([
        "watched 3",
        "transition",
        "new",
      ]);
      expect(await access.text(team("reader-file"), "archived")).toBe(`${DOCUMENTS.archived} New.`);
      expect(await access.text(team("reader-file"), "draft")).toBe("Sent. Unsent. New.");
    });
  });

  test(`${release}: host's folder moves into PostgreSQL, and its clients continue`, async ({ deploy }) => {
    test.skip(!FULL, "runs with --full");
    const { expected, access, expectJobs } = await restoreHost(deploy, 0, true);
    expect(await access.read(team("alice"), ["chat"], "while Alice was away")).toMatchObject(expected.chat);
    for (const [name, text] of Object.entries(DOCUMENTS))
      expect(await access.text(team("reader"), name), name).toBe(text);
    expect(await access.read(jobs("reader"), "all", "retried")).toMatchObject(expected.records.items);
    expect(await access.flush(jobs("alice"))).toMatchObject(expected.retried);
    await access.append(jobs("alice"), "work", "new");
    await expectJobs("waiting 1", "new 1");
  });

  test(`${release}: host keeps a standard stream and its groups`, async ({ deploy }) => {
    const { deployment, crash, expected, access, expectJobs } = await restoreHost(deploy);
    expect(await access.stored(jobs("alice"), "log")).toMatchObject(expected.stored.jobs);

    await test.step("retained records, floors and lanes are unchanged", async () => {
      // The release refused a newcomer until it accepted the gap. The items are the same.
      expect(await access.read(jobs("reader"), "all", "retried")).toMatchObject(expected.records.items);
      expect(await access.readAfterGap(jobs("late"), ["log"], "retried")).toMatchObject(expected.lateLog);
      expect(await access.lanes(jobs("bob"))).toMatchObject(expected.lanes.jobs);
    });

    await test.step("floors are dated from now on, and a reader of several lanes joins the release's floors", async () => {
      const { facts } = await access.answer(jobs("reader"));
      // Since 0.5.0, a stream dates its floors from the start.
      const undatedFloor = expected.answers.closed.facts?.hasPredecessors ? undefined : expect.any(Number);
      expect([facts.hasPredecessors, facts.undatedFloor]).toEqual([true, undatedFloor]);
      const items = await access.read(jobs("reader-lanes"), ["log", "mail"], "retried");
      expect(labels(items)).toEqual(["gap", "kept", "lapsed", "retried"]);
    });

    await test.step("a retry gets the first answer and adds no record", async () => {
      expect(await access.flush(jobs("alice"))).toMatchObject(expected.retried);
      const { sequence } = await access.append(jobs("alice"), "work", "new");
      expect(Number(sequence)).toBe(Number(expected.retried.record.sequence) + 1);
    });

    await test.step("each job continues from its state", async () => {
      await expectJobs("waiting 1", "new 1");
      expect(await access.deadLetter(jobs("bob"), "work", "workers", "redrive")).toMatchObject(expected.deadLetter);
      await crash();
      expect(attempts(await access.consume(jobs("alice"), "work", "workers", ["ack"]))).toEqual(["dead 1"]);
      // This group's leases last a second, so the second one can lapse too.
      const mail = attempts(await access.consume(jobs("alice"), "mail", "senders", ["ack"]));
      expect(mail).toEqual([expect.stringMatching(/^lapsed [23]$/)]);
    });

    await expectWatchToResume(deployment, "jobs", expected.audits.jobs, () =>
      access.append(jobs("alice"), "log", "watched"),
    );
  });

  test(`${release}: host keeps owners, grants, a removal and a closed stream, and ends a lease`, async ({ deploy }) => {
    const { deployment, expected, access, expectJobs } = await restoreHost(deploy, LONG_LEASE_MS);
    await expectJobs("waiting 1");
    // The stream was configured with the earlier default. Without a record of that, the upgrade makes it keep its records.
    const kept = expected.streams.team;
    const upgraded = { ...kept, config: { ...kept.config, retentionMs: String(Number.MAX_SAFE_INTEGER) } };
    const streams = { ...expected.streams, ...(WITHOUT_RECORD_OF_CONFIGURE.includes(release) && { team: upgraded }) };
    for (const [name, record] of Object.entries(streams)) {
      expect(await stream(deployment, `show ${name}`), name).toMatchObject(record);
    }
    expect(await access.stored(team("mallory"), "chat")).toMatchObject(expected.stored.removed);
    expect(await access.stored(closed("alice"), "log")).toMatchObject(expected.stored.closed);

    expect(await access.admission(team("mallory"))).toBe("client/access-denied");
    const { answers } = expected;
    expect(await access.refusal(team("mallory"), answers.removed)).toBe("provider/authorization-generation-stale");
    expect(await access.refusal(closed("alice"), answers.closed)).toBe("provider/stream-not-active");

    // Without the endpoint, the client presents the grant that the release cached.
    await deployment.page.route("**/access/*", (route) => route.abort());
    expect(await access.append(team("alice"), "chat", "with a cached grant")).toMatchObject({ durable: true });

    const { providerSigningKey } = expected.streams.team;
    expect(await stream(deployment, "create new")).toMatchObject({ status: "active", providerSigningKey });
  });

  test(`${release}: remuda dev keeps its streams, and a browser stays their owner`, async ({ deploy }) => {
    const deployment = await deploy({ pages: PAGES, from: folder("dev") });
    const { page } = deployment;
    const { expected } = readManifest<DevExpected>(folder("dev"));
    await startDev(deployment);
    const access = await deployment.access();
    expect(await access.stored(visitor("alice"), "chat")).toMatchObject(expected.stored);
    expect(await access.read(visitor("bob"), ["chat"], "second")).toMatchObject(expected.records);
    await access.append(visitor("alice"), "chat", "new");
    expect(labels(await access.read(visitor("bob"), ["chat"], "new"))).toEqual(["first", "second", "unsent", "new"]);

    await page.evaluate(() => window.release.owner.add("bob"));
    const members = await page.evaluate(() => window.release.owner.members());
    expect(members).toMatchObject([...expected.members, { user: "bob" }]);
    await page.evaluate(() => window.release.owner.edit(" New."));
    expect(await page.evaluate(() => window.release.owner.text())).toBe("Written by the release. New.");
  });

  test(`${release}: the demo wiki shows its stored text and sends its offline edit`, async ({ deploy }) => {
    const deployment = await deploy({ pages: DEMO_PAGES, from: folder("wiki") });
    const { page, origin, port, pages, clockFlags } = deployment;
    const flags = ["--data", "provider", "--listen", `127.0.0.1:${port}`, "--pages", pages, "--lanes", "512"];
    await deployment.start([PROVIDER, "serve", ...flags, ...clockFlags]);
    // The second database is empty, so it shows what a new browser receives.
    for (const database of ["wiki", "empty"]) {
      const member = new Member(page.context(), page);
      await page.goto(`${origin}/wiki.html?name=Author&database=${database}`);
      await member.connected();
      for (const text of Object.values(WIKI_TEXT)) await member.sees(text);
      await member.verified();
    }
  });

  test(`${release}: a team wiki keeps its pages, members and invites`, async ({ deploy }) => {
    const deployment = await deploy({ pages: DEMO_PAGES, from: folder("team-wiki"), hasHost: true });
    const { page, origin } = deployment;
    const { expected } = readManifest<TeamWikiExpected>(folder("team-wiki"));
    await deployment.host();
    const server = await startWikiServer(deployment);
    const ada = new Member(page.context(), page);
    await page.goto(`${origin}/wiki.html`);
    await ada.connected();
    await expect(ada.editor.locator("p")).toHaveText(PLANS);
    await ada.part("members").click();
    await expect(ada.part("member").filter({ hasText: "Ben" })).toContainText("until");
    await page.keyboard.press("Escape");

    const joan = await joinWiki(await deployment.otherBrowser(), "Joan", expected.invite);
    await expect(joan.editor.locator("p")).toHaveText(PLANS);
    await joan.write("New.");
    await ada.sees("New.");
    await joan.open("Minutes");
    await joan.sees("Ben’s page.");
    // Since 0.4.0, a page has properties, more formats and comment drafts, and a version holds only its differences.
    if (expected.versions) {
      await ada.open("Minutes");
      await expect(ada.part("comment-text")).toHaveValue(DRAFT);
      for (const member of [ada, joan]) {
        await expect(properties(member)).toHaveText(PROPERTY);
        expect(await member.editor.innerHTML()).toContain(FORMATTED);
      }
      expect(await readVersions(ada)).toEqual(expected.versions);
      // A newcomer has the authors from a snapshot, so the credits also name its publisher.
      expect(await readVersions(joan)).toMatchObject(expected.versions.map(({ text }) => ({ text })));
    }
    if (expected.recoveryCode) return expectDevicesAndExport(deployment, folder("team-wiki"), expected);
    if (!FULL) return;

    await server.end();
    await startWikiServer(deployment);
    await joan.page.reload();
    await joan.comment("Signed.");
    await joan.verified();
    const phone = await deployment.otherBrowser();
    await page.reload();
    await phone.goto(await ada.deviceLink());
    const second = new Member(phone.context(), phone);
    await expect(second.editor.locator("p")).toHaveText([...PLANS, "New."]);
    await second.open("Minutes");
    await expect(phone.locator(".byline")).toHaveText(["Joan verified"]);
  });
}
