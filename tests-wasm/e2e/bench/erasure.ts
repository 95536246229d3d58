/** Erasing one message of a large stream beside one of a small stream, and the longest wait of a writer meanwhile. */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { put } from "../support/hosted.js";
import { expect, TOKEN, test } from "../support/programs.js";

const RECORDS = Number(process.env.REMUDA_RECORDS ?? 1_000_000);
const SECRET = "the password is hunter2";
const report = (name: string, value: number, unit: string) =>
  console.log(`bench: erasure, ${name} = ${value.toFixed(2)} ${unit}`);

function hasSecret(folder: string): boolean {
  const files = readdirSync(folder).filter((name) => !name.endsWith(".new"));
  return files.some((name) => readFileSync(join(folder, name)).includes(SECRET));
}

test("one message of many", async ({ programs }) => {
  test.setTimeout(3_600_000);
  const host = await programs.host(["--requests-per-second", "1000000"]);
  const owner = { node: host.url, token: TOKEN, keys: generateOwnerKeys(), state: join(programs.folder, "state") };

  async function measure(count: number): Promise<number> {
    // Only an unencrypted message can be searched for on the disk.
    const stream = await createStream({ ...owner, encrypted: false, name: `log ${count}` });
    const writer = await programs.own(stream.connect());
    await put(writer, JSON.stringify(SECRET));
    let position: string;
    for await (const message of await writer.messages("chat", { through: "now" })) position = message.position;
    const add = async () => (await writer.append({ lane: "log", payload: randomBytes(50), ordered: false })).durable;
    for (let sent = 0; sent < count; sent += 1_000) await Promise.all(Array.from({ length: 1_000 }, add));

    const folder = join(programs.folder, "data/streams", stream.streamId);
    const { ino } = statSync(join(folder, "provider.redb"));
    let [isErased, longestMs] = [false, 0];
    const write = async () => {
      while (!isErased) {
        const startMs = performance.now();
        await add();
        longestMs = Math.max(longestMs, performance.now() - startMs);
      }
    };
    const [writing, startMs] = [write(), performance.now()];
    await stream.erase(position);
    const callMs = performance.now() - startMs;
    // A search of the file would stop this process, and so the writer.
    while (statSync(join(folder, "provider.redb")).ino === ino) await sleep(100);
    const goneMs = performance.now() - startMs;
    await sleep(1_000);
    isErased = true;
    await writing;
    expect(hasSecret(folder)).toBe(false);
    report(`the call, among ${count} records`, callMs, "ms");
    report(`the longest append until the disk is clean, among ${count} records`, longestMs, "ms");
    report(`until the disk is clean, among ${count} records`, goneMs / 1_000, "s");
    return callMs;
  }
  const small = await measure(1_000);
  report(`the call among ${RECORDS} records over 1000`, (await measure(RECORDS)) / small, "x");
});
