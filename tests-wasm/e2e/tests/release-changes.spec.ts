/** Each release's tenant names, log of changes, rights, stamps, held changes, evidence and merge notes open whole. */
import { join } from "node:path";
import { audit } from "remuda/verify";
import { type ChangesExpected, deleted, HELD, STAMPED } from "../release/changes.js";
import { offline, startDatabase } from "../release/cluster.js";
import { test } from "../release/deployment.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { startAccessServer } from "../release/host.js";
import { readVersions, startWikiServer } from "../release/team-wiki.js";
import { acme, globex, startTenantsProvider } from "../release/tenants.js";
import { MERGE } from "../release/wiki-merge.js";
import { DEMO_PAGES, PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import { Member } from "../support/wiki.js";

for (const release of releasesWith("changes")) {
  for (const store of ["provider", "database"] as const) {
    test(`${release}: names, changes, rights and evidence continue from the ${store}`, async ({ deploy }) => {
      const fixture = join(FIXTURES, release, store === "database" ? "changes-cluster" : "changes");
      const { expected } = readManifest<ChangesExpected>(fixture);
      const deployment = await deploy({ pages: PAGES, from: fixture, hasHost: true });
      if (store === "database") await startDatabase(deployment, fixture);
      await startAccessServer(deployment);
      const [access, signed, kept] = [await deployment.access(), await deployment.signed(), await deployment.kept()];
      const [checked, operator] = [await deployment.checked(), deployment.operator()];

      await test.step("names, successors and evidence open without a provider", async () => {
        expect(await operator.tenants()).toMatchObject(expected.tenants);
        const failures = await checked.evidence(offline(acme("reader-misled")));
        expect(failures).toMatchObject(expected.failures);
        const { findings } = await audit(Buffer.from(failures[0].evidence, "hex"));
        expect(findings.map(({ code }) => code)).toContain(failures[0].code);
      });

      await startTenantsProvider(deployment, store);

      await test.step("stored cursors continue in the log of changes", async () => {
        const unlisted = expect.objectContaining({ type: "lane", tenant: "acme", name: "chat" });
        expect((await operator.changes(expected.later.cursor)).changes).toEqual([unlisted]);
        const { changes } = await operator.changes(expected.cursor);
        expect(new Set(changes)).toEqual(new Set([...expected.later.changes, unlisted]));
        expect(await access.admission(deleted("bob"))).toBe("client/stream-deleted");
      });

      await test.step("a former writer's records and compressed snapshot still count", async () => {
        expect((await access.answer(acme("bob:reader"))).authors.certificates).toEqual([expected.certificate]);
        expect(await signed.chat(acme("reader"), "genuine")).toEqual([["bob", "genuine"]]);
        const author = { user: "mallory", vouchedBy: ["mallory"] };
        expect(await checked.authored(acme("reader"), "stamped")).toEqual({ text: STAMPED, author });
      });

      await test.step("held changes are sent when their user returns", async () => {
        for (const [index, tenant] of [acme, globex].entries()) {
          expect(await access.text(tenant("reader"), "notes")).toBe(expected.notes[index]);
          await kept.flushByCookie(tenant("carol"), "notes");
          expect(await access.text(tenant("reader"), "notes")).toBe(`By Carol.${HELD}`);
          expect((await signed.chat(tenant("reader"), HELD)).at(-1)).toEqual(["carol", HELD]);
        }
      });
    });
  }
}

const merges = ["wiki-merge", "wiki-strays"].flatMap((name) => releasesWith(name).map((it) => `${it}/${name}`));
for (const folder of merges) {
  test(`${folder}: a wiki offers back the text that a merge removed`, async ({ deploy }) => {
    const deployment = await deploy({ pages: DEMO_PAGES, from: join(FIXTURES, folder), hasHost: true });
    const { page, origin } = deployment;
    await deployment.host();
    await startWikiServer(deployment);
    const ada = new Member(page.context(), page);
    for (const visit of ["the first visit", "a reload"]) {
      await page.goto(`${origin}/wiki.html`);
      await ada.connected();
      await ada.sees("Welcome.");
      await expect(ada.part("displaced"), visit).toContainText(MERGE.displaced);
    }
    await ada.part("put-back").click();
    await expect(ada.part("displaced")).toBeHidden();
    await expect(ada.editor.locator("p")).toContainText([MERGE.kept, MERGE.displaced]);
    await ada.verified();
    const versions = (await readVersions(ada)).map(({ text }) => text);
    expect(versions).toContainEqual(expect.stringContaining(`A merge removed this text: ${MERGE.displaced}`));
  });
}
