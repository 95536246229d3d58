/** Each release's stream sets, kept history, idle streams, feeds, proof marks, claims and disputed changes open whole. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { offline, startDatabase } from "../release/cluster.js";
import { type Deploy, test } from "../release/deployment.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { inStream, startAccessServer, stream } from "../release/host.js";
import {
  acme,
  auditRecording,
  DAY_MS,
  globex,
  LARGE,
  ledger,
  moved,
  retainedChat,
  type Store,
  samples,
  startTenantsProvider,
  type TenantsExpected,
} from "../release/tenants.js";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";

const LARGE_CHAT = [
  ["bob", LARGE],
  ["bob", "last"],
];
const texts = (rows: string[][]) => rows.map((row) => row.at(-1));

for (const release of releasesWith("tenants")) {
  async function restore(deploy: Deploy, store: Store, laterMs = 0) {
    const fixture = join(FIXTURES, release, store === "database" ? "tenants-cluster" : "tenants");
    const deployment = await deploy({ pages: PAGES, from: fixture, hasHost: true, laterMs });
    if (store === "database") await startDatabase(deployment, fixture);
    await startAccessServer(deployment);
    const [access, signed, kept] = [await deployment.access(), await deployment.signed(), await deployment.kept()];
    const { expected } = readManifest<TenantsExpected>(fixture);
    return { fixture, deployment, expected, access, signed, kept, operator: deployment.operator() };
  }

  for (const store of ["provider", "database"] as const) {
    test(`${release}: tenants, a feed and a shared browser continue from the ${store}`, async ({ deploy }) => {
      const { fixture, deployment, expected, access, signed, kept, operator } = await restore(deploy, store);

      await test.step("claimed records, proof states and recordings open without a provider", async () => {
        expect(await kept.latest(offline(acme("alice")), "quiet")).toEqual({ rows: expected.fast.rows });
        expect(await kept.latest(offline(ledger("alice")), "chat")).toEqual({ rows: expected.standard.rows });
        expect(await signed.chat(offline(acme("alice")), "last")).toEqual(LARGE_CHAT);
        expect(await kept.proof(offline(acme("reader-indexed")), "copied", "whenLoaded")).toEqual(expected.indexed);
        expect(await kept.proof(offline(acme("reader-proven")), "copied", "whenLoaded")).toEqual(expected.copied);
        expect(await operator.readFeed("subscriber", "second")).toEqual(["1 first", "2 second"]);
        for (const { name, report } of [expected.fast, expected.standard])
          expect(await auditRecording(deployment, readFileSync(join(fixture, name)), name)).toMatchObject(report);
      });

      await startTenantsProvider(deployment, store);
      await expect.poll(() => samples(deployment, "stream_used_bytes")).toEqual(expect.arrayContaining(expected.usage));

      // This comes before any access request, which would add its stream to the set again.
      await test.step("the set knows its streams and its removed user", async () => {
        expect(await operator.removeFromSet("bob")).toEqual(["acme", "globex"]);
        expect(await access.admission(inStream("tenants/new")("mallory"))).toBe("client/access-denied");
        expect(await access.admission(globex("mallory"))).toBe("client/access-denied");
        await operator.addToSet("mallory");
        expect(await access.admission(globex("mallory"))).toBe("admitted");
        const { facts } = await access.answer(ledger("alice"));
        expect(facts).toMatchObject({ ...expected.facts, nowMs: expect.any(Number) });
      });

      await test.step("a newcomer verifies signatures by digest, and reads the proof marks", async () => {
        expect(await signed.chat(acme("reader"), "last")).toEqual(LARGE_CHAT);
        expect(await signed.runs(acme("reader"), "large")).toEqual([["bob", LARGE]]);
        expect((await kept.proof(acme("reader"), "large", "whenProven")).completeness).toBe("proven");
        for (const name of ["copied", "merged"] as const)
          expect(await kept.proof(acme("reader"), name, "whenProven")).toEqual(expected[name]);
        expect(await kept.proof(acme("reader-indexed"), "copied", "whenProven")).toEqual(expected.copied);
      });

      await test.step("readers keep their item numbers across a recovery", async () => {
        expect(await kept.records(moved("alice"), "chat", "second")).toEqual(expected.moved);
        expect(await kept.records(moved("erin"), "chat", "second", expected.beforeMove)).toEqual(
          expected.moved.slice(-1),
        );
      });

      await test.step("disputed changes are sent once their user claims them", async () => {
        expect(await access.text(globex("reader"), "notes")).toBe("By Carol. By Dave.");
        expect(await kept.claimDisputed(globex("carol"), "notes")).toEqual([{ appends: 1, documents: 1 }]);
        expect(await signed.runs(globex("reader"), "notes")).toContainEqual([
          "carol",
          expect.stringMatching(/Disputed/),
        ]);
        expect((await signed.chat(globex("reader"), " Disputed.")).at(-1)).toEqual(["carol", " Disputed."]);
      });

      await test.step("the feed's publisher submits its stored message", async () => {
        await operator.publish("new");
        for (const user of ["subscriber", "newcomer"])
          expect(await operator.readFeed(user, "new")).toEqual(["1 first", "2 second", "2 unsubmitted", "2 new"]);
      });
    });
  }

  test(`${release}: backups verify, and kept history outlasts a year in them`, async ({ deploy }) => {
    const { deployment, kept, operator } = await restore(deploy, "backup", 365 * DAY_MS);
    // The first releases kept the state only in the owner's backup.
    const hasState = existsSync(join(FIXTURES, release, "tenants/backup/owner-state.gz"));
    for (const args of [hasState ? ["backup"] : ["backup", "--without-state"], ["owner-backup"]]) {
      const report = JSON.parse(await deployment.remuda("stream", "verify-backup", ...args));
      expect(report).toMatchObject({ damaged: [], missing: [], unlisted: [] });
    }
    await startTenantsProvider(deployment, "backup");

    expect(texts(await kept.records(acme("reader"), "quiet", "second"))).toEqual(["first", "second"]);
    expect(texts(await kept.records(ledger("reader"), "chat", "second"))).toEqual(["first", "second"]);
    for (const name of ["acme", "ledger"])
      expect(Number((await stream(deployment, `show ${name}`)).config.retentionMs)).toBe(Number.MAX_SAFE_INTEGER);
    expect(await operator.readFeed("newcomer", "second")).toEqual(["1 first", "2 second"]);
    expect(await retainedChat(deployment), "nothing expires before a recovery").toContain("for a day");
  });
}
