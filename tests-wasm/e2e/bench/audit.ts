/** An audit of the 100 MB test file in a page, beside the release. */
import { longFile } from "../support/long-file.js";
import { print, test } from "../support/measuring.js";
import { RELEASE, releaseCheckout } from "../support/release.js";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";

test("audit", async ({ openPage }, info) => {
  const measure = async (name: string, checkout: string, megabytes: number, options = {}): Promise<number> => {
    const [page, path] = [await openPage(checkout), info.outputPath("long.audit")];
    const { items } = await longFile(path, megabytes * 1e6);
    await page.setContent("<input type=file>");
    await page.setInputFiles("input", path);
    const run = async ([entry, options]: [string, object]) => {
      const [{ audit }, startMs] = [await import(entry), performance.now()];
      const { verdict, items } = await audit(document.querySelector("input").files[0], options);
      return { verdict, items, seconds: (performance.now() - startMs) / 1e3 };
    };
    const { seconds, ...report } = await page.evaluate(run, ["/pkg/dist/verify.js", options]);
    expect(report).toEqual({ verdict: "consistent", items });
    await page.close();
    print(`audit of ${megabytes} MB, ${name}`, seconds, "s");
    return seconds;
  };
  await measure("Remuda", ROOT, 10);
  const ours = await measure("Remuda", ROOT, 100);
  print(`audit of 100 MB, over ${RELEASE}`, (await measure(RELEASE, releaseCheckout(), 100)) / ours, "x");
  await measure("no workers", ROOT, 100, { workers: 0 });
});
