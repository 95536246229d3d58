import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as Package from "remuda";
import { ENGINES, Machine } from "../../support/machine.mjs";
import { documented } from "../support/engines.js";
import { servePackage } from "../support/package.js";
import { expect, test } from "../support/test.js";

/** Sent to the browser as text. What each row of the table says, by its first word. */
async function probe(): Promise<void> {
  const entry = "/pkg/dist/index.js";
  const { holderKey, memberKey, persistStorage } = (await import(entry)) as typeof Package;
  const failed = (thrown: unknown) => `\`${(thrown as Package.RemudaError).code}\``;
  const database = await new Promise<IDBDatabase>((resolve) => {
    const request = indexedDB.open("probe", 1);
    request.onupgradeneeded = () => request.result.createObjectStore("rows");
    request.onsuccess = () => resolve(request.result);
  });
  const found = {
    commits: database.transaction("rows", "readwrite", { durability: "strict" }).durability === "strict" ? "yes" : "no",
    holder: await holderKey().then(() => "yes", failed),
    member: await memberKey().then(({ privateKey }) => ("wrappingKey" in privateKey ? "wrapped" : "yes"), failed),
    persistence: await persistStorage().then((answer) => (answer === "unsupported" ? "`unsupported`" : "yes")),
    freezing: "onfreeze" in document ? "at once" : "within the lease",
  };
  await fetch("/found", { method: "POST", body: JSON.stringify(found) });
}

for (const engine of ENGINES) {
  test(`${engine} can do what the table says`, async () => {
    let told = (_: string) => {};
    const found = new Promise<string>((resolve) => (told = resolve));
    const served = await servePackage(async (path, body) => {
      if (path === "/found") told(body);
      return path === "/probe" ? { type: "text/html", text: `<!doctype html><title>a probe</title><script type="module">(${probe})()</script>` } : null;
    });
    const profile = mkdtempSync(join(tmpdir(), "remuda-profile-"));
    const machine = await Machine.start(engine, profile);
    const kill = machine.open(`${served.url}/probe`);
    try {
      // Whether a page is returned to, another test tries.
      const { pages: _, ...rest } = documented(engine);
      expect(JSON.parse(await found)).toEqual(rest);
    } finally {
      await kill();
      await machine.end();
      await served.close();
      rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
    }
  });
}
