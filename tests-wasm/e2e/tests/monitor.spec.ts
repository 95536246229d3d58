/** `remuda watch` and `remuda tail` as real processes. The world tests `watch` on both classes of stream. */
import { spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import type { WatchEvent } from "remuda/monitor";
import type { JointReport } from "remuda/verify";
import { BIN, remuda } from "../../../pkg/test/audit-support.js";
import { copyData, infoOf, quiet, write } from "../support/auditing.js";
import type { Provider } from "../support/provider.js";
import { test as base, expect } from "../support/test.js";

interface Watcher {
  events: WatchEvent[];
  exited: Promise<unknown[]>;
  saw(type: WatchEvent["type"], count?: number): Promise<void>;
  end(signal: NodeJS.Signals): Promise<unknown>;
}

const POLL = { intervals: [50], timeout: 30_000 };

/** Every watcher of a test uses one folder. */
const test = base.extend<{ folder: string; start(provider: Provider, ...flags: string[]): Watcher }>({
  folder: ({ provide: _ }, use, info) => use(info.outputPath("watch")),
  start: async ({ folder }, use) => {
    const started: Watcher[] = [];
    await use(({ url }, ...flags) => {
      const child = spawn(
        process.execPath,
        [BIN, "watch", url, "--data", folder, "--json", "--segment", "0.1", ...flags],
        { stdio: ["ignore", "pipe", "inherit"] },
      );
      const [events, exited] = [[] as WatchEvent[], once(child, "close")];
      createInterface(child.stdout).on("line", (line) => events.push(JSON.parse(line)));
      const watcher: Watcher = {
        events,
        exited,
        saw: (type, count = 1) =>
          expect(() =>
            expect(
              events.filter((event) => event.type === type).length,
              events.map(({ message }) => message).join("\n"),
            ).toBeGreaterThanOrEqual(count),
          ).toPass(POLL),
        async end(signal) {
          child.kill(signal);
          return (await exited)[0];
        },
      };
      started.push(watcher);
      return watcher;
    });
    await Promise.all(started.map(({ end }) => end("SIGKILL")));
  },
});

/** Writes until the watcher has saved three parts with records. */
async function feed(provider: Provider, { events }: Watcher): Promise<void> {
  await expect(async () => {
    await write(provider, "first history", 3);
    expect(
      events.filter((event) => event.type === "recording" && event.report.covered.length > 0).length,
    ).toBeGreaterThan(2);
  }).toPass(POLL);
}

/** The epoch of each range of records that the watcher has saved. */
function epochsOf({ events }: Watcher): (string | null)[] {
  const covered = events.flatMap((event) => (event.type === "recording" ? event.report.covered : []));
  return covered.map(({ epoch }) => epoch);
}

test("a fast watch survives its own kill and an outage without missing a record", async ({
  provide,
  start,
  folder,
}) => {
  const provider = await provide({ ...quiet("fast"), writer: 100 });
  const first = start(provider);
  await feed(provider, first);
  await first.end("SIGKILL");
  await write(provider, "while it was down", 20);
  const second = start(provider, "--stall", "1", "--node", provider.url);
  await second.saw("recording", 2);
  expect(second.events[0]).toMatchObject({ type: "started", isResumed: true });
  second.events.length = 0;
  await provider.end("SIGKILL");
  await second.saw("stall");
  await provider.start();
  await second.saw("recovered");
  second.events.length = 0;
  await feed(provider, second);
  // Those parts may hold only records from before the outage.
  const [oldEpoch] = epochsOf(first);
  await expect.poll(() => epochsOf(second).at(-1), POLL).not.toBe(oldEpoch);
  expect(await second.end("SIGINT")).toBe(0);
  expect(second.events.at(-1)).toMatchObject({ result: "verified" });

  const { code, out } = await remuda(["audit", folder, "--json", "--node", provider.url]);
  const { files }: JointReport = JSON.parse(out);
  expect(code, JSON.stringify(files.filter(({ result }) => result !== "verified"))).toBe(0);
  const ends = new Map<string | null, number>();
  for (const { epoch, first, last } of files.flatMap(({ covered }) => covered)) {
    if (ends.size > 0) expect(Number(first)).toBeLessThanOrEqual((ends.get(epoch) ?? -1) + 1);
    ends.set(epoch, Math.max(Number(last), ends.get(epoch) ?? 0));
  }
  expect(ends.size).toBe(2);
});

test("a fast watch reports a provider restored from a backup", async ({ provide, start, folder }) => {
  const [provider, backup] = [await provide(quiet("fast")), await provide(quiet("fast"))];
  await copyData(provider, backup);
  const watcher = start(provider, "--stall", "1");
  await feed(provider, watcher);
  await copyData(backup, provider);
  await watcher.saw("rollback");
  await write(provider, "second history", 1);
  expect((await watcher.exited)[0]).toBe(1);
  expect(watcher.events.at(-2)).toMatchObject({ isSigned: true });
  expect(await remuda(["audit", folder])).toMatchObject({ code: 1, out: expect.stringContaining("split view") });
});

test("a standard watch reports records that expired while it was down", async ({ provide, start }) => {
  const provider = await provide(quiet("standard"));
  const first = start(provider);
  await feed(provider, first);
  await first.end("SIGINT");
  await write(provider, "missed", 5);
  await provider.end("SIGTERM");
  await provider.start();
  await provider.control("collect", { keepMs: 0 });
  const second = start(provider);
  await second.saw("gap");
  await feed(provider, second);
  expect(await second.end("SIGINT")).toBe(4);
  expect((await remuda(["tail", provider.url, "--count", "2"])).out).toMatch(/^gap: .*\n.* receipt /);
});

test("tail takes a scoped grant with a DER key, and refuses another stream", async ({ provide }, info) => {
  const provider = await provide({ ...quiet("standard"), writer: 20 });
  const { endpoint, lanes } = await infoOf(provider);
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const body = JSON.stringify({
    holderKey: publicKey.export({ format: "der", type: "spki" }).subarray(-32).toString("hex"),
    lanes: [lanes[1].id],
  });
  const answer = await fetch(`${provider.url}/demo/grant`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  const [grant, key] = [info.outputPath("grant.txt"), info.outputPath("key.der")];
  writeFileSync(grant, `0x${(await answer.json()).grant}\r\n`);
  writeFileSync(key, privateKey.export({ format: "der", type: "pkcs8" }));
  const command = ["tail", provider.url, "--count", "1", "--json"];
  const { out } = await remuda([...command, "--grant", grant, "--key", key, "--endpoint", endpoint]);
  expect(JSON.parse(out)).toMatchObject({ lane: lanes[1].id, assurance: "receipt" });
  expect(await remuda([...command, "--stream", "11".repeat(32)])).toMatchObject({
    code: 3,
    out: "",
    err: expect.stringContaining("stream-mismatch"),
  });
});
