import { once } from "node:events";
import { createWriteStream, readFileSync } from "node:fs";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { outline } from "remuda/inspect";
import { ROOT } from "./root.js";

/** Writes an honest recording that repeats the items of one sample. */
export async function longFile(path: string, leastBytes: number): Promise<{ items: number }> {
  const story = readFileSync(join(ROOT, "www/public/samples/honest-fast.audit"));
  const { head, items } = await outline(story);
  const body = story.subarray(head?.bytes);
  const times = Math.ceil(leastBytes / body.length);
  const start = Buffer.from(story.subarray(0, head?.bytes));
  start.writeUInt32BE(items * times, start.length - 4);
  const out = createWriteStream(path);
  out.write(start);
  for (let left = times; left > 0; left--) {
    if (!out.write(body)) await once(out, "drain");
  }
  out.end();
  await finished(out);
  return { items: items * times };
}
