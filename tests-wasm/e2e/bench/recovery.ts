/** The peak memory of a process that recovers a standard stream of 100 MB, and one of 1 GB. Each record has 50 kB. */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { promisify } from "node:util";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { TOKEN, test } from "../support/programs.js";

const RECOVER = `import { recoverStream } from "remuda/admin";
  await recoverStream({ ...JSON.parse(process.argv[1]), confirm: () => true });
  process.stdout.write(String(process.resourceUsage().maxRSS / 1024));`;

test("recovery", async ({ programs }) => {
  const host = await programs.host([]);
  const owner = { node: host.url, token: TOKEN, keys: generateOwnerKeys(), state: join(programs.folder, "state") };

  async function measure(megabytes: number): Promise<number> {
    const options = { ...owner, name: `${megabytes} MB` };
    const config = { retainedBytesLimit: 2e9, maxAppendBytesPerSec: 64e6 };
    const writer = await programs.own((await createStream({ ...options, class: "standard", config })).connect());
    const add = async () => (await writer.append({ lane: "log", payload: randomBytes(50_000) })).durable;
    for (let done = 0; done < megabytes; done++) await Promise.all(Array.from({ length: 20 }, add));
    await writer.close();
    const startMs = performance.now();
    const args = ["--input-type=module", "-e", RECOVER, JSON.stringify(options)];
    const peak = Number((await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })).stdout);
    console.log(`bench: recovery of ${megabytes} MB, time = ${((performance.now() - startMs) / 1_000).toFixed(0)} s`);
    console.log(`bench: recovery of ${megabytes} MB, peak memory = ${peak.toFixed(0)} MB`);
    return peak;
  }
  const small = await measure(100);
  console.log(`bench: recovery, peak memory of 1 GB over 100 MB = ${((await measure(1_000)) / small).toFixed(2)} x`);
});
