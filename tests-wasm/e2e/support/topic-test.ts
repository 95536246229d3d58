/** Fixtures for topic tests: the package, a Connect server, and each kind of backend. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { FULL } from "../../support/machine.mjs";
import { ConnectBackend } from "./connect.js";
import { startNginx } from "./nginx.js";
import { servePackage } from "./package.js";
import { freePort } from "./ports.js";
import { test as base } from "./programs.js";
import { ROOT } from "./root.js";

export { expect } from "./test.js";

export const BACKENDS = ["our backend", "Connect", ...(FULL ? ["nginx"] : [])];

interface Fixtures {
  /** The URL of an empty page that can import the package. */
  site: string;
  connect: ConnectBackend;
  /** Starts one of `BACKENDS`. Pages use `endpoint`, and the test uses `url`, which bypasses any proxy. */
  startBackend(kind: string): Promise<{ url: string; endpoint: string }>;
}

export const test = base.extend<Fixtures>({
  // nginx has a self-signed certificate.
  ignoreHTTPSErrors: true,
  site: async ({ programs }, use) => use((await programs.own(servePackage())).url),
  connect: async ({ programs }, use) => use(await programs.own(new ConnectBackend().start())),
  startBackend: ({ provide, connect, programs, site }, use) =>
    use(async (kind) => {
      const { url } = kind === "Connect" ? connect : await provide({ writer: 0 });
      if (kind !== "nginx") return { url, endpoint: url };
      const [, block] = /```nginx\n(.*?)```/s.exec(readFileSync(join(ROOT, "pkg/docs/protocols/streaming.md"), "utf8"));
      const port = await freePort();
      await startNginx(
        programs,
        port,
        block.replace("http://127.0.0.1:8080", url).replace("https://app.example", site),
      );
      return { url, endpoint: `https://localhost:${port}` };
    }),
});
