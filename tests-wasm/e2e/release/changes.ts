/** The `changes` fixtures: tenant names, the log of changes, rights, a stamped snapshot, held changes and evidence. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { gzipSync, inflateRawSync } from "node:zlib";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import { startDatabase } from "./cluster.js";
import type { Deploy } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { createFile } from "./folder.js";
import { holdsIn } from "./holds.js";
import { inStream, startAccessServer, stream } from "./host.js";
import { acme, FILLER_RECORDS, globex, type Store, startTenantsProvider } from "./tenants.js";

export const deleted = inStream("tenants/deleted");
export const STAMPED = "By Mallory. ".repeat(100);
export const HELD = " Held.";

/** In hexadecimal: the start of compressed content through its gzip header, and the start of a stamp's entry. */
const COMPRESSED = /f{8}.{8}1f8b08.{14}/;
const STAMP = "000000410000000000000000fc";

export type ChangesExpected = Awaited<ReturnType<typeof captureChanges>>;

export async function captureChanges(fixture: string, deploy: Deploy, store: Exclude<Store, "backup">) {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const { page, programs, origin } = deployment;
  const postgres = store === "database" ? await startDatabase(deployment) : null;
  mkdirSync(join(programs.folder, "owner"));
  if (postgres) createFile(join(programs.folder, "owner/provider.key"), `${"42".repeat(32)}\n`);
  const provider = await startTenantsProvider(deployment, store);
  await deployment.remuda("keygen", "--out", "owner/keys.json");
  await startAccessServer(deployment);
  const operator = deployment.operator();
  const other = await deployment.access(await deployment.otherBrowser());
  const [access, kept, checked] = [await deployment.access(), await deployment.kept(), await deployment.checked()];

  // After the removal, Mallory's snapshot counts only because of its stamp. Bob returns as a reader, so his right ends too.
  await kept.fill(acme("bob"), "busy", FILLER_RECORDS);
  await other.edit(acme("mallory"), "stamped", STAMPED, "whenArchived");
  for (const tenant of [acme, globex, deleted]) await access.append(tenant("bob"), "chat", "genuine");
  await operator.removeFromSet("mallory");

  const { cursor } = await operator.changes(null);
  await stream(deployment, "recover globex --yes");
  await stream(deployment, "delete deleted --yes");

  await page.context().route(/\/range\b/, async (route) => {
    const response = await route.fetch();
    const altered = (await response.body()).toString("latin1").replace("genuine", "altered");
    await route.fulfill({ response, body: Buffer.from(altered, "latin1") });
  });
  await expect(kept.records(acme("reader-misled"), "chat", "genuine")).rejects.toThrow("verify/");
  await page.context().unrouteAll({ behavior: "wait" });

  // Carol changes both tenants while the endpoint fails. Another cookie keeps changing, and she returns only to `globex`.
  const countVisit = (value: string) => page.context().addCookies([{ name: "visit", value, url: origin }]);
  await countVisit("1");
  for (const tenant of [acme, globex]) await kept.editByCookie(tenant("carol"), "notes", "By Carol.");
  await page.route("**/access/**", (route) => route.fulfill({ status: 503 }));
  await kept.changeUnconfirmed(acme("carol"), "notes", HELD);
  await countVisit("2");
  await kept.changeUnconfirmed(globex("carol"), "notes", HELD);
  await page.unroute("**/access/**");
  await countVisit("3");
  await kept.editByCookie(globex("carol"), "other", "");

  const expected = {
    cursor,
    later: await operator.changes(cursor),
    tenants: await operator.tenants(),
    certificate: (await access.answer(acme("bob:reader"))).authors.certificates[0],
    failures: await checked.evidence(acme("reader-misled")),
    notes: [await other.text(acme("reader"), "notes"), await other.text(globex("reader"), "notes")],
  };
  expect(expected.certificate).toMatchObject({ user: "bob", rights: expect.stringMatching(/^.{104}/) });
  expect(expected.failures).toHaveLength(1);
  const [, content] = (await other.snapshot(acme("reader"), "stamped")).split(COMPRESSED);
  expect(inflateRawSync(Buffer.from(content, "hex")).toString("hex")).toContain(STAMP);
  // No reader of the log has seen this change.
  await other.append(acme("dave"), "chat", "unlisted");

  await saveBrowser(fixture, page, origin);
  await provider.end("SIGTERM");
  if (postgres) createFile(join(fixture, "database.sql.gz"), gzipSync(await postgres.dump()));
  deployment.save(fixture, postgres ? ["owner"] : ["owner", "provider"], expected);
  expect(holdsIn(fixture)).toContain("unconfirmed");
  return expected;
}
