/** Files. Another device downloads them, so that no cache helps. */
import { type Run, scenario } from "../../support/breadth/scenario.js";
import { NODE, PAGE } from "../../support/breadth/sides.js";

const SMALL_BYTES = 20_000;

async function transfer(run: Run, what: string, count: number, bytes: number): Promise<void> {
  const stream = await run.site.stream(run.unique("files"));
  const sender = await run.device("files", stream);
  await sender.do.choose(count, bytes);
  let references: unknown[] = [];
  await run.measure(`Upload ${what}`, sender, async () => {
    references = await sender.do.upload();
  });
  await sender.close();
  const receiver = await run.device("files", stream);
  await run.measure(`Download ${what}`, receiver, () => receiver.do.download(references, bytes));
}

scenario("files, large", 10, [PAGE, NODE], (run) => transfer(run, "a file of N MB", 1, run.size * 1e6));
scenario("files, small", 4, [PAGE, NODE], (run) => transfer(run, "N files of 20 kB", run.size, SMALL_BYTES));
