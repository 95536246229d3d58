/** The `host` fixture: the streams `team`, `jobs` and `closed`, with their owner, a browser and two watches. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { User } from "../pages/release/access.js";
import { PAGES } from "../support/pages.js";
import { expect, REMUDA } from "../support/programs.js";
import type { Deploy, Deployment } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { createFile } from "./folder.js";

export const inStream =
  (stream: string) =>
  (user: string): User => ({ path: `/access/${stream}`, user });
export const [team, jobs, closed] = [inStream("team"), inStream("jobs"), inStream("closed")];

/** The text of each document of `team`. */
export const DOCUMENTS = {
  snapshot: "Before the removal. After the removal.",
  archived: "Archived in one epoch. Archived in the next.",
  mixed: "In the snapshot. Archived. Retained.",
};
/** The longest lease that a stream allows. */
export const LONG_LEASE_MS = 900_000;
const SHORT_LEASE_MS = 1_000;
const SHORT_RETENTION_MS = 4_000;
const DAY_MS = 86_400_000;

export type HostExpected = Awaited<ReturnType<typeof captureHost>>;

export function startAccessServer(deployment: Deployment) {
  const { providerUrl, port, pages, state } = deployment;
  return deployment.start([
    process.execPath,
    join(import.meta.dirname, "access-server.mjs"),
    providerUrl,
    `${port}`,
    pages,
    state,
  ]);
}

/** Runs `remuda stream`, and returns the stream's record and members. */
export async function stream(deployment: Deployment, line: string) {
  const owner = ["--node", deployment.providerUrl, "--keys", "owner/keys.json", "--state", deployment.state];
  return JSON.parse(await deployment.remuda("stream", ...line.split(" "), ...owner));
}

/** Runs `remuda watch` until it has saved a recording after `write`. Returns its events. */
export async function watchDuring(deployment: Deployment, name: string, write: () => Promise<unknown>) {
  const url = `http://127.0.0.1:${deployment.port}/access/${name}`;
  const flags = ["--token", "reader-watch", "--data", `watch-${name}`, "--segment", "0.3", "--json"];
  const watch = await deployment.start([...REMUDA, "watch", url, ...flags], /"started"/);
  await write();
  await expect.poll(() => watch.output, { intervals: [100] }).toContain('"recording"');
  await watch.end("SIGTERM");
  // It has no trust root.
  expect(watch.child.exitCode, watch.output).toBe(4);
  return watch.output
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
}

/** Audits the folder of a watch. Each file's `covered` lists its ranges of records. */
export async function audit(deployment: Deployment, name: string) {
  const report = await deployment.audit(`watch-${name}`);
  return report.files.map(({ name, verdict, records, covered }) => ({ name, verdict, records, covered }));
}

export async function captureHost(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const host = await deployment.host();
  const restart = async (signal: NodeJS.Signals) => {
    await host.end(signal);
    await host.start();
  };
  mkdirSync(join(deployment.programs.folder, "owner"));
  await deployment.remuda("keygen", "--out", "owner/keys.json");
  await stream(deployment, "create team --no-authors");
  await stream(deployment, "create jobs --class standard --no-encrypted --no-authors --set retentionMs=604800000");
  await stream(deployment, "create closed --class standard --no-encrypted --no-authors");
  await startAccessServer(deployment);
  const saved = await deployment.access();
  const otherPage = await deployment.otherBrowser();
  const other = await deployment.access(otherPage);
  const withoutSnapshots = async (write: () => Promise<unknown>) => {
    await otherPage.context().route("**/put", (route) => route.abort());
    await write();
    await otherPage.context().unroute("**/put");
  };

  const watchAppends = (name: string, lane: string, ...payloads: string[]) =>
    watchDuring(deployment, name, async () => {
      await other.append(inStream(name)("bob"), lane, ...payloads);
      // The watch has no event for a single record.
      await sleep(1_000);
    });

  // Broker epoch 0. Everything of this epoch expires.
  await other.append(team("bob"), "chat", "expired");
  await saved.join(team("mallory"), "chat", "from Mallory");
  await other.edit(team("bob"), "snapshot", "Before the removal.", "whenArchived");
  const removedAnswer = await saved.answer(team("mallory"));
  await stream(deployment, "remove-member team mallory");
  await other.edit(team("bob"), "snapshot", " After the removal.", "whenArchived");
  await other.edit(team("bob"), "mixed", "In the snapshot.", "whenArchived");
  const firstSnapshot = await other.snapshot(team("bob"), "mixed");
  await withoutSnapshots(() => other.edit(team("bob"), "archived", "Archived in one epoch.", "whenDurable"));
  await other.append(jobs("bob"), "log", "pruned 1");
  await saved.read(jobs("late"), ["log"], "pruned 1");
  await other.append(jobs("bob"), "log", "pruned 2");
  await other.append(closed("bob"), "log", "before closing");
  await saved.read(closed("alice"), ["log"], "before closing");
  const closedAnswer = await saved.answer(closed("alice"));
  await stream(deployment, "close closed --yes");
  await restart("SIGKILL");

  // Epoch 1 expires too. `late` stops reading before its last record.
  await saved.join(team("late"), "chat", "seen by late");
  await withoutSnapshots(async () => {
    await other.edit(team("bob"), "archived", " Archived in the next.", "whenDurable");
    await other.edit(team("bob"), "mixed", " Archived.", "whenDurable");
  });
  await other.append(team("bob"), "chat", "missed by late");
  for (const name of ["team", "jobs"])
    await stream(deployment, `configure ${name} --set retentionMs=${SHORT_RETENTION_MS}`);
  // A restart makes the provider prune at the pace of the new retention.
  await restart("SIGTERM");
  await sleep(1.5 * SHORT_RETENTION_MS);
  for (const name of ["team", "jobs"]) await stream(deployment, `configure ${name} --set retentionMs=${DAY_MS}`);
  expect(await saved.floor(team("late"), "chat")).toMatchObject({ floor: expect.stringMatching(/^[1-9]/) });

  // Epochs 2 and 3 are retained.
  await saved.join(team("alice"), "chat", "from Alice");
  await withoutSnapshots(() => other.edit(team("bob"), "mixed", " Retained.", "whenDurable"));
  await restart("SIGKILL");
  await watchAppends("team", "chat", "watched 1", "watched 2");
  await saved.read(team("alice"), ["chat"], "watched 2");
  await other.append(team("bob"), "chat", "while Alice was away");

  await other.append(jobs("bob"), "log", "kept");
  await other.append(jobs("bob"), "old", "in a closed lane");
  await other.closeLane(jobs("bob"), "old");
  await saved.createGroup(jobs("alice"), "work", "workers", LONG_LEASE_MS);
  await watchAppends("jobs", "work", "acknowledged", "dead", "leased");
  const [, , lease] = await saved.consume(jobs("alice"), "work", "workers", ["ack", "reject", "hold"]);
  await other.append(jobs("bob"), "work", "waiting");
  await other.createGroup(jobs("bob"), "mail", "senders", SHORT_LEASE_MS);
  await other.append(jobs("bob"), "mail", "lapsed");
  await other.consume(jobs("bob"), "mail", "senders", ["hold"]);

  await saved.edit(team("alice"), "draft", "Sent.", "whenArchived");
  await saved.edit({ ...team("alice"), offline: true }, "draft", " Unsent.", "whenStored");
  await saved.queue(jobs("alice"), "log", "retried");
  const stored = {
    team: await saved.stored(team("alice"), "chat"),
    removed: await saved.stored(team("mallory"), "chat"),
    jobs: await saved.stored(jobs("alice"), "log"),
    closed: await saved.stored(closed("alice"), "log"),
  };
  await saveBrowser(fixture, deployment.page, deployment.origin);
  // The saved browser never learns the outcome of this append, so it will send the same bytes again.
  await deployment.access();
  const retried = await saved.flush(jobs("alice"));
  expect(retried.state).toBe("durable");

  const snapshots = {} as Record<string, string | null>;
  for (const name of Object.keys(DOCUMENTS)) snapshots[name] = await other.snapshot(team("reader"), name);
  expect(snapshots).toMatchObject({ archived: null, mixed: firstSnapshot });
  createFile(join(fixture, "document.snapshot"), Buffer.from(snapshots.snapshot, "hex"));
  const expected = {
    stored,
    answers: { removed: removedAnswer, closed: closedAnswer },
    lease,
    retried,
    snapshots,
    chat: await saved.read(team("alice"), ["chat"], "while Alice was away"),
    lateLog: await saved.readAfterGap(jobs("late"), ["log"], "retried"),
    records: { items: await other.read(jobs("reader"), "all", "retried") },
    deadLetter: await other.deadLetter(jobs("reader"), "work", "workers", "read"),
    lanes: { team: await other.lanes(team("bob")), jobs: await other.lanes(jobs("bob")) },
    audits: { team: await audit(deployment, "team"), jobs: await audit(deployment, "jobs") },
    streams: {
      team: await stream(deployment, "show team"),
      jobs: await stream(deployment, "show jobs"),
      closed: await stream(deployment, "show closed"),
    },
  };
  await host.end("SIGTERM");
  deployment.save(fixture, ["provider", "owner", "watch-team", "watch-jobs"], expected);
  return expected;
}
