/** The `tenants` fixtures: a stream set with kept history, idle streams and a hosted feed, in a folder or on PostgreSQL. */
import { randomUUID } from "node:crypto";
import { mkdirSync, readdirSync, renameSync } from "node:fs";
import { join, resolve } from "node:path";
import { gzipSync } from "node:zlib";
import { outline } from "remuda/inspect";
import type { User } from "../pages/release/access.js";
import { PAGES } from "../support/pages.js";
import { expect, type Program, TOKEN } from "../support/programs.js";
import { inDatabase, startDatabase, startProvider } from "./cluster.js";
import type { Deploy, Deployment } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { createFile } from "./folder.js";
import { holdsIn } from "./holds.js";
import { inStream, startAccessServer, stream } from "./host.js";

export const [acme, globex] = [inStream("tenants/acme"), inStream("tenants/globex")];
export const [ledger, expiring, moved] = [inStream("ledger"), inStream("expiring"), inStream("moved")];

/** Content above 60 KiB is signed by its digest. */
export const LARGE = "0123456789abcdef".repeat(3_900);
/** A reader takes a snapshot when it is over 256 records behind, and claims for a stretch of over 128 batches. */
export const FILLER_RECORDS = 260;
const SHORT_RETENTION_MS = 4_000;
export const DAY_MS = 86_400_000;

/** The folder of the provider's data, or PostgreSQL for the provider and the owner. */
export type Store = "provider" | "backup" | "database";
export type TenantsExpected = Awaited<ReturnType<typeof captureTenants>>;

export function startTenantsProvider(deployment: Deployment, store: Store, ...flags: string[]): Promise<Program> {
  const storage = store === "database" ? inDatabase(deployment) : ["--data", store];
  return startProvider(deployment, ...storage, "--feeds", ...flags);
}

/** The samples of one metric, as sorted lines. Reading them opens no stream. */
export async function samples({ providerUrl }: Deployment, name: string): Promise<string[]> {
  const response = await fetch(`${providerUrl}/metrics`, { headers: { authorization: `Bearer ${TOKEN}` } });
  return ((await response.text()).match(new RegExp(`^remuda_${name}\\b.*`, "gm")) ?? []).sort();
}

/** The auditor's report of a recording, and the number of its claims and pages. */
export async function auditRecording(deployment: Deployment, file: Uint8Array, name: string) {
  createFile(join(deployment.programs.folder, name), file);
  const { verdict, records, assurance } = await deployment.audit(name);
  const { claim = 0, page = 0 } = (await outline(file)).kinds;
  return { verdict, records, assurance, claim, page };
}

/** The retained texts of the lane `chat` of `expiring`. A new user appends one, and reads through it. */
export async function retainedChat(deployment: Deployment): Promise<string[]> {
  const [signed, name] = [await deployment.signed(await deployment.otherBrowser()), randomUUID()];
  await signed.post(expiring(name), name);
  return (await signed.chat(expiring(name), name)).map(([, text]) => text);
}

export async function captureTenants(fixture: string, deploy: Deploy, store: Exclude<Store, "backup">) {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const { page, programs, providerUrl } = deployment;
  const postgres = store === "database" ? await startDatabase(deployment) : null;
  mkdirSync(join(programs.folder, "owner"));
  if (postgres) createFile(join(programs.folder, "owner/provider.key"), `${"42".repeat(32)}\n`);
  const provider = await startTenantsProvider(deployment, store, "--idle-ms", "1000");
  await deployment.remuda("keygen", "--out", "owner/keys.json");
  await stream(deployment, "create ledger --class standard --no-authors");
  // Only the pinned facts remember a replaced admin key.
  await deployment.remuda("stream", "new-admin-key", "--keys", "owner/keys.json");
  await stream(deployment, "rotate-admin-key ledger");
  await stream(deployment, `create expiring --no-encrypted --set retentionMs=${SHORT_RETENTION_MS}`);
  await stream(deployment, "create moved --class standard --no-encrypted --no-authors");
  await startAccessServer(deployment);
  const operator = deployment.operator();
  const otherPage = await deployment.otherBrowser();
  const other = { access: await deployment.access(otherPage), kept: await deployment.kept(otherPage) };
  const [access, kept] = [await deployment.access(), await deployment.kept()];

  for (const name of ["copied", "merged"]) await other.access.edit(expiring("bob"), name, "Expired.", "whenArchived");
  await other.access.append(expiring("bob"), "chat", "expired");

  await other.access.append(acme("bob"), "quiet", "first");
  await other.kept.fill(acme("bob"), "busy", FILLER_RECORDS);
  await other.access.append(acme("bob"), "quiet", "second");
  await other.access.append(acme("bob"), "chat", LARGE, "last");
  await other.access.edit(acme("bob"), "large", LARGE, "whenArchived");
  await other.access.edit(acme("bob"), "merged", "Kept.", "whenArchived");
  await other.access.append(globex("bob"), "chat", "from Bob");
  await other.access.append(globex("mallory"), "chat", "from Mallory");
  expect(await operator.removeFromSet("mallory")).toEqual(["globex"]);
  await other.access.append(ledger("bob"), "chat", "first", "second");

  // The copy of a document whose records have expired gets proof marks, although its new stream keeps every record.
  await expect.poll(() => retainedChat(deployment)).not.toContain("expired");
  await stream(deployment, `configure expiring --set retentionMs=${DAY_MS}`);
  for (const name of ["copied", "merged"]) await operator.moveToTenant("expiring", "acme", name);
  await other.access.append(expiring("bob"), "chat", "for a day");

  // Alice follows the redirection with her stored position. Erin has not connected since.
  await other.access.append(moved("bob"), "chat", "first");
  await kept.records(moved("alice"), "chat", "first");
  const [[beforeMove]] = await kept.records(moved("erin"), "chat", "first");
  await stream(deployment, "recover moved --yes");
  await other.access.append(moved("bob"), "chat", "second");

  await operator.createFeed();
  await operator.publish("first");
  await operator.rotateFeedKey();
  await operator.publish("second");
  await operator.readFeed("subscriber", "second");
  await operator.publish("unsubmitted", { submit: false });

  // The endpoint cannot confirm Carol while somebody changes her copy, and its next answer names Dave.
  // With Carol's own cookie, the page would know that the changes are hers.
  await kept.editByCookie(globex("carol"), "notes", "By Carol.");
  await page.route("**/access/**", (route) => route.fulfill({ status: 503 }));
  await kept.changeUnconfirmed(globex("somebody"), "notes", " Disputed.");
  await page.unroute("**/access/**");
  await kept.editByCookie(globex("dave"), "notes", " By Dave.");

  const record = async (user: User, lane: string, name: string) => {
    const { rows, recording } = await kept.latest(user, lane);
    const file = Buffer.from(recording, "hex");
    createFile(join(fixture, name), file);
    return { rows, name, report: await auditRecording(deployment, file, name) };
  };
  await (await deployment.signed()).chat(acme("alice"), "last");
  const expected = {
    beforeMove,
    moved: await kept.records(moved("alice"), "chat", "second"),
    fast: await record(acme("alice"), "quiet", "fast.audit"),
    standard: await record(ledger("alice"), "chat", "standard.audit"),
    // These users cannot write, so they replace no snapshot.
    indexed: await kept.proof(acme("reader-indexed"), "copied", "whenSynced"),
    copied: await kept.proof(acme("reader-proven"), "copied", "whenProven"),
    merged: await kept.proof(acme("reader-proven"), "merged", "whenProven"),
    facts: (await access.answer(ledger("alice"))).facts,
    usage: [] as string[],
  };
  expect(expected).toMatchObject({
    fast: { rows: [expect.arrayContaining(["claimed", "first"]), expect.anything()] },
    indexed: { completeness: "indexed" },
    copied: { completeness: "expired" },
    merged: { completeness: "expired" },
  });
  expect(expected.fast.report.page).toBeGreaterThan(0);
  expect(expected.standard.report.claim).toBeGreaterThan(0);
  await saveBrowser(fixture, page, deployment.origin);

  const folders = ["owner", "ticker", "subscriber"];
  if (!postgres) {
    const owner = ["--keys", "owner/keys.json", "--state", deployment.state];
    const commands = {
      backup: ["backup", "--node", providerUrl, ...owner],
      "owner-backup": ["backup-owner", "copies", ...owner],
    };
    for (const [name, command] of Object.entries(commands)) {
      const { folder } = JSON.parse(await deployment.remuda("stream", ...command));
      renameSync(resolve(programs.folder, folder), join(programs.folder, name));
    }
    expect(readdirSync(join(programs.folder, "backup"))).toContain("owner-state");
    folders.push("provider", ...Object.keys(commands));
  }
  await expect.poll(() => samples(deployment, "open_streams")).toEqual(["remuda_open_streams 0"]);
  expected.usage = await samples(deployment, "stream_used_bytes");
  await provider.end("SIGTERM");
  if (postgres) createFile(join(fixture, "database.sql.gz"), gzipSync(await postgres.dump()));
  deployment.save(fixture, folders, expected);
  expect(holdsIn(fixture)).toEqual(["unconfirmed"]);
  return expected;
}
