import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as Package from "remuda";
import { ENGINES, Machine } from "../../support/machine.mjs";
import { documented } from "../support/engines.js";
import { servePackage } from "../support/package.js";
import { expect, test } from "../support/test.js";

/** What a page says of itself every moment. It is told to stay, or to go somewhere. */
interface Visit {
  place: string;
  /** How often this very page was shown, without being loaded again. */
  shown: number;
  role: string;
  last: number;
}

/** Sent to the browser as text. */
async function visit(node: string): Promise<void> {
  const state: Visit = { place: location.pathname, shown: 0, role: "", last: 0 };
  addEventListener("pageshow", () => (state.shown += 1));
  const entry = "/pkg/dist/index.js";
  const { connect, holderKey } = (await import(entry)) as typeof Package;
  const info = (await (await fetch(`${node}/demo/info`)).json()) as Record<"context" | "streamId" | "webSocket", string>;
  const holder = await holderKey();
  const holderKeyHex = [...holder.publicKey].map((byte) => byte.toString(16).padStart(2, "0")).join("");
  const headers = { "content-type": "application/json" };
  const answer = await fetch(`${node}/demo/grant`, { method: "POST", headers, body: JSON.stringify({ holderKey: holderKeyHex }) });
  const { grant } = (await answer.json()) as { grant: string };
  const remuda = await connect({
    node,
    context: info.context,
    streamId: info.streamId,
    grant: Uint8Array.from(grant.match(/../g)!, (pair) => parseInt(pair, 16)),
    signer: holder.privateKey,
    allowLoopback: true,
    endpoint: info.webSocket,
  });
  void (async () => {
    for await (const item of remuda.subscribe({ lanes: "all", verification: "full-stream" })) state.last = Number(item.item);
  })();
  for (;;) {
    const next = await (await fetch("/visit", { method: "POST", body: JSON.stringify({ ...state, role: remuda.role }) })).text();
    if (next === "stay") {
      await new Promise((resolve) => setTimeout(resolve, 50));
      continue;
    }
    // A page that still waits for an answer is kept by no browser.
    const returned = new Promise((resolve) => addEventListener("pageshow", resolve, { once: true }));
    if (next === "back") history.back();
    else location.href = next;
    await returned;
  }
}

for (const engine of ENGINES) {
  test(`a page of ${engine} that is left holds neither lock nor database, and goes on when it is returned to`, async ({ provide }) => {
    const provider = await provide();
    let seen: Visit | null = null;
    let next = "stay";
    const served = await servePackage(async (path, body) => {
      if (path === "/here" || path === "/there") {
        return { type: "text/html", text: `<!doctype html><title>a page</title><script type="module">(${visit})(${JSON.stringify(provider.url)})</script>` };
      }
      if (path !== "/visit") return null;
      seen = JSON.parse(body) as Visit;
      const text = next;
      next = "stay";
      return { type: "text/plain", text };
    });
    const profile = mkdtempSync(join(tmpdir(), "remuda-profile-"));
    const machine = await Machine.start(engine, profile);
    const kill = machine.open(`${served.url}/here`);
    const until = (place: string, more: number) => {
      const before = seen?.last ?? 0;
      return expect.poll(() => seen?.place === place && seen.role === "owner" && seen.last > before + more, { message: `${place} goes on`, timeout: 30_000 }).toBe(true);
    };
    try {
      // A browser's first start with a new profile must not count against the page.
      await expect.poll(() => seen, { message: "the page connects", timeout: 90_000 }).not.toBeNull();
      await until("/here", 10);
      next = "/there";
      await until("/there", 10);
      next = "back";
      await until("/here", 10);
      expect(seen!.shown === 2 ? "kept" : "loaded again").toBe(documented(engine)["pages"]);
    } finally {
      await kill();
      await machine.end();
      await served.close();
      rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
    }
  });
}
