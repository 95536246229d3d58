/** Each release's queued files, held appends, backed-up state, uptime, wiki blocks and large documents open whole. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { offline } from "../release/cluster.js";
import { test } from "../release/deployment.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { DISPUTED, shared, UNSENT } from "../release/held-appends.js";
import { startAccessServer, stream, team } from "../release/host.js";
import { type LargeDocumentsExpected, SHAPE_NAMES } from "../release/large-documents.js";
import { interceptPolls } from "../release/network.js";
import { HELD, QUEUED, type QueuedFilesExpected } from "../release/queued-files.js";
import { joinWiki, startWikiServer } from "../release/team-wiki.js";
import { acme, globex, LARGE, ledger, startTenantsProvider } from "../release/tenants.js";
import { OLD_RECORD } from "../release/uptime.js";
import { contentOf, pressBefore, TITLE, type WikiBlocksExpected } from "../release/wiki-blocks.js";
import { DEMO_PAGES, PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import { Member } from "../support/wiki.js";

/** A stream first prunes one second after it opens, and then each minute. */
const FIRST_PRUNING_MS = 3_000;

for (const release of releasesWith("queued-files")) {
  test(`${release}: queued and held files are uploaded, and their appends keep their order`, async ({ deploy }) => {
    const from = join(FIXTURES, release, "queued-files");
    const { alice, carol } = readManifest<QueuedFilesExpected>(from).expected;
    const deployment = await deploy({ pages: PAGES, from, hasHost: true });
    await startAccessServer(deployment);
    const queued = await deployment.queued();
    const signed = await deployment.signed();
    expect(await queued.list(offline(team("alice")))).toEqual(alice);
    expect(await signed.download(offline(team("alice")), alice[0])).toBe(QUEUED[0]);

    await deployment.host();
    await queued.flushByCookie(team("carol"));
    await queued.flush(team("alice"));
    const other = await deployment.signed(await deployment.otherBrowser());
    expect(await other.chat(team("reader"), JSON.stringify(alice.at(-1)))).toEqual([
      ["alice", "sent"],
      ...carol.map((reference) => ["carol", JSON.stringify(reference)]),
      ...alice.map((reference) => ["alice", JSON.stringify(reference)]),
    ]);
    const texts = [];
    for (const reference of [...alice, ...carol]) texts.push(await other.download(team("reader"), reference));
    expect(texts).toEqual([...QUEUED, ...HELD]);
  });
}

for (const release of releasesWith("held-appends")) {
  test(`${release}: appends that were held or set aside arrive once and in order`, async ({ deploy }) => {
    const deployment = await deploy({ pages: PAGES, from: join(FIXTURES, release, "held-appends"), hasHost: true });
    await deployment.host();
    await startAccessServer(deployment);
    const polling = await deployment.polling();
    const [signed, kept] = [await deployment.signed(), await deployment.kept()];
    const network = await interceptPolls(deployment.page, "down");
    await polling.open(team("alice"));
    expect(await polling.unsent()).toEqual(UNSENT);
    await polling.close();
    await network.end();

    await signed.post(team("alice"), "new");
    const other = await deployment.signed(await deployment.otherBrowser());
    expect(await other.chat(team("reader"), "new")).toEqual(["sent", ...UNSENT, "new"].map((text) => ["alice", text]));

    expect(await kept.claimDisputed(shared("carol"), "notes")).toEqual([{ appends: 1, documents: 1 }]);
    await signed.post(shared("carol"), "new");
    expect(await other.chat(shared("reader"), "new")).toEqual([DISPUTED, "new"].map((text) => ["carol", text]));
    const runs = await other.runs(shared("reader"), "notes");
    expect(runs.map(([, text]) => text).join("")).toBe(`By Carol.${DISPUTED}`);
  });
}

for (const release of releasesWith("tenants/backup/owner-state.gz")) {
  test(`${release}: a backup and the key file restore the tenants and their owner's state`, async ({ deploy }) => {
    const deployment = await deploy({ pages: PAGES, from: join(FIXTURES, release, "tenants"), hasHost: true });
    const { programs, providerUrl, state } = deployment;
    for (const lost of ["provider", state]) rmSync(join(programs.folder, lost), { recursive: true });
    // With `--data`, the command would start a provider on the real clock.
    cpSync(join(programs.folder, "backup"), join(programs.folder, "provider"), { recursive: true });
    await startTenantsProvider(deployment, "provider");
    const owner = ["--node", providerUrl, "--keys", "owner/keys.json", "--state", state];
    await deployment.remuda("stream", "restore", "backup", "--yes", ...owner);

    await startAccessServer(deployment);
    const access = await deployment.access();
    const signed = await deployment.signed();
    expect(await access.admission(globex("mallory"))).toBe("client/access-denied");
    expect(await signed.runs(acme("reader"), "large")).toEqual([["bob", LARGE]]);
    expect((await signed.chat(ledger("reader"), "second")).map(([, text]) => text)).toEqual(["first", "second"]);
    expect(await deployment.operator().removeFromSet("bob")).toEqual(["acme", "globex"]);
  });
}

for (const release of releasesWith("uptime")) {
  test(`${release}: a provider's recorded downtime expires no record`, async ({ deploy }) => {
    const deployment = await deploy({ pages: PAGES, from: join(FIXTURES, release, "uptime"), hasHost: true });
    const operator = deployment.operator();
    const readAfterPruning = async (offsetMs: number): Promise<string[]> => {
      deployment.offsetMs = offsetMs;
      const host = await deployment.host();
      // This opens the stream without a grant. A new grant confirms the clock, so the next pruning counts the downtime.
      await stream(deployment, "show team");
      await sleep(FIRST_PRUNING_MS);
      const texts = await operator.appendAndRead("team", `pruned ${offsetMs}`);
      await host.end("SIGTERM");
      return texts;
    };
    expect(await readAfterPruning(0)).toContain(OLD_RECORD);
    expect(await readAfterPruning(1), "a provider with a shifted clock ignores its uptime").not.toContain(OLD_RECORD);
  });
}

for (const release of releasesWith("wiki-blocks")) {
  test(`${release}: a wiki page keeps its changed blocks and title, and sends an offline split`, async ({ deploy }) => {
    const from = join(FIXTURES, release, "wiki-blocks");
    const { expected } = readManifest<WikiBlocksExpected>(from);
    const deployment = await deploy({ pages: DEMO_PAGES, from, hasHost: true });
    const { page, origin } = deployment;
    await deployment.host();
    await startWikiServer(deployment);
    const joan = await joinWiki(await deployment.otherBrowser(), "Joan", expected.invite);
    await expect.poll(() => contentOf(joan)).toMatchObject(expected.sent);

    const ada = new Member(page.context(), page);
    await page.goto(`${origin}/wiki.html`);
    await ada.connected();
    for (const member of [ada, joan]) {
      await expect(member.part("title")).toHaveValue(TITLE);
      await expect.poll(() => contentOf(member)).toMatchObject(expected.stored);
    }
    await pressBefore(joan, "Half.", "Backspace");
    await expect.poll(() => contentOf(ada)).toMatchObject(expected.sent);
  });
}

for (const release of releasesWith("large-documents")) {
  for (const name of SHAPE_NAMES) {
    test(`${release}: the large document "${name}" opens whole, and grows`, async ({ deploy }) => {
      const from = join(FIXTURES, release, "large-documents");
      const expected = readManifest<LargeDocumentsExpected>(from).expected[name];
      const deployment = await deploy({ pages: PAGES, from, hasHost: true });
      await deployment.host();
      await startAccessServer(deployment);
      const large = await deployment.large();
      expect(await deployment.operator().readLarge("team", name)).toEqual(expected);
      expect(await large.read(team("bob"), name)).toEqual(expected);

      const grown = await large.write(team("bob"), name, expected.parts, expected.parts + 1);
      expect(await large.read(team("reader"), name)).toEqual({ ...grown, parts: expected.parts + 1 });
    });
  }
}
