/**
 * The peak memory of a process that recovers a stream of 100 MB, and one of 1 GB. `REMUDA_MEGABYTES` sets the smaller size.
 * Streams of small records have a twentieth of those sizes, counted with the provider's overhead.
 */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { promisify } from "node:util";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { TOKEN, test } from "../support/programs.js";

const RECOVER = `import { recoverStream } from "remuda/admin";
  await recoverStream({ ...JSON.parse(process.argv[1]), confirm: () => true });
  process.stdout.write(String(process.resourceUsage().maxRSS / 1024));`;

const MEGABYTES = Number(process.env.REMUDA_MEGABYTES ?? 100);
const SHAPES = [
  { streamClass: "standard", size: "large", bytes: 50_000, perMegabyte: 20 },
  { streamClass: "fast", size: "large", bytes: 50_000, perMegabyte: 20 },
  { streamClass: "standard", size: "small", bytes: 150, perMegabyte: 1_000 },
  { streamClass: "fast", size: "small", bytes: 150, perMegabyte: 3_000 },
] as const;

for (const { streamClass, size, bytes, perMegabyte } of SHAPES) {
  test(`recovery of a ${streamClass} stream with ${size} records`, async ({ programs }) => {
    const host = await programs.host([]);
    const owner = {
      node: host.url,
      token: TOKEN,
      keys: generateOwnerKeys(),
      state: join(programs.folder, "state"),
    };
    const title = `bench: recovery, ${streamClass}, ${size} records`;

    async function measure(megabytes: number): Promise<number> {
      const options = { ...owner, name: `${megabytes} MB` };
      const config = { retainedBytesLimit: 2e9, maxAppendBytesPerSec: 64e6 };
      const writer = await programs.own((await createStream({ ...options, class: streamClass, config })).connect());
      const add = async () =>
        (await writer.append({ lane: "log", payload: randomBytes(bytes), ordered: false })).durable;
      const count = Math.min(perMegabyte, 500);
      for (let done = 0; done < megabytes * perMegabyte; done += count)
        await Promise.all(Array.from({ length: count }, add));
      await writer.close();
      const startMs = performance.now();
      const args = ["--input-type=module", "-e", RECOVER, JSON.stringify(options)];
      const peak = Number((await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })).stdout);
      console.log(`${title}, ${megabytes} MB, time = ${((performance.now() - startMs) / 1_000).toFixed(0)} s`);
      console.log(`${title}, ${megabytes} MB, peak memory = ${peak.toFixed(0)} MB`);
      return peak;
    }
    const megabytes = size === "small" ? Math.ceil(MEGABYTES / 20) : MEGABYTES;
    const small = await measure(megabytes);
    console.log(
      `${title}, peak memory of ten times the size = ${((await measure(10 * megabytes)) / small).toFixed(2)} x`,
    );
  });
}
