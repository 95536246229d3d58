/** A stream from a verified snapshot over long-poll, and a topic, through `tests-wasm/rust-app` and `remuda host`. */
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { linkPlatformPackage } from "../support/platform-package.js";
import { freePort } from "../support/ports.js";
import { expect, type Programs, REMUDA, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const APP = join(ROOT, "tests-wasm/rust-app");
const GREETING = "Hello from Rust";
const PERMISSION_DENIED = "7";

async function serve(programs: Programs) {
  const port = await freePort();
  const env = { REMUDA_TOPICS_SECRET: crypto.randomUUID(), ...linkPlatformPackage(programs) };
  expect((await programs.run([...REMUDA, "keygen"])).code).toBe(0);
  const flags = ["--topics", "--data", ".remuda-host", "--origin", `http://127.0.0.1:${port}`];
  const listen = ["--listen", `127.0.0.1:${await freePort()}`];
  const host = await programs.start([...REMUDA, "host", ...flags, ...listen], /listening on/, env);
  programs.cleanups.push(() => host.end("SIGTERM"));
  const command = [process.execPath, join(APP, "server.js")];
  return programs.start(command, /Open http/, { ...env, REMUDA_URL: host.url, PORT: port });
}

async function open(page: Page, url: string): Promise<void> {
  await page.goto(url);
  await page.evaluate(async () => {
    await rust.default();
    void rust.startSnapshot();
    void rust.startTopic("guest");
  });
}

/** Waits until the page's lines that match `kind` are `lines`. */
async function shows(page: Page, kind: RegExp, lines: unknown[]): Promise<void> {
  const read = async () => (await page.locator("pre").innerText()).split("\n").filter((line) => kind.test(line));
  await expect.poll(read).toEqual(lines);
}

const stopped = (code: string) => expect.stringContaining(`Stopped: ${code}`);

async function showsStream(page: Page, snapshot: string[], records: number): Promise<void> {
  const lines = [...snapshot.map((line) => `Snapshot: ${line}`), ...Array(records).fill(`Verified: ${GREETING}`)];
  await shows(page, /^(Snapshot|Verified|Stopped)/, lines);
}

async function showsTopic(page: Page, before: number, messages: number): Promise<void> {
  const lines = [`Messages shown before this page load: ${before}`, ...Array(messages).fill(`New: ${GREETING}`)];
  await shows(page, /^(Messages|New|Stopped)/, lines);
}

/** Runs in the page, because Chromium's network events can lack a body that the page has read as a stream. */
function recordDownloads(): void {
  const { fetch } = globalThis;
  globalThis.downloaded = "";
  globalThis.fetch = async (...request) => {
    const response = await fetch(...request);
    if (response.url.includes("/cbqs")) {
      const body = await response.clone().text();
      globalThis.downloaded += body;
    }
    return response;
  };
}

test("a stream from a snapshot and a topic both resume after a reload", async ({ browser, page, programs }) => {
  const server = await serve(programs);
  const started = "The server has started";
  const sockets: string[] = [];
  page.on("websocket", (socket) => sockets.push(socket.url()));

  await open(page, server.url);
  await showsStream(page, [started], 1);
  await showsTopic(page, 0, 1);
  const other = await programs.own(browser.newPage());
  await open(other, server.url);
  await showsStream(page, [started], 2);
  await showsTopic(page, 0, 2);

  // The other device writes while this one is away.
  await page.goto("about:blank");
  await open(other, server.url);
  await showsStream(other, [started], 3);
  await showsTopic(other, 2, 1);
  await page.addInitScript(recordDownloads);
  await open(page, server.url);
  await showsStream(page, [started], 4);
  await showsTopic(page, 2, 2);
  const downloaded = await page.evaluate<string>("downloaded");
  expect(downloaded.split(GREETING).length - 1, "only the new records are downloaded").toBe(2);

  await server.end();
  await server.start();
  await open(page, server.url);
  await showsStream(page, [started, ...Array(4).fill(GREETING), started], 1);
  expect(sockets).toEqual([]);

  await other.evaluate(() => rust.signOut("guest"));
  await shows(other, /^Stopped/, Array(2).fill(stopped("client/signed-out")));

  // A false snapshot is refused with a stored position, and without one.
  for (const reader of [page, other]) {
    await reader.route("**/snapshot/content", (route) => route.fulfill({ body: "False" }));
    await open(reader, server.url);
    await shows(reader, /^(Snapshot|Verified|Stopped)/, [stopped("verify/snapshot")]);
  }

  // A refused subscription ends the reader of the topic.
  const headers = {
    "access-control-allow-origin": "*",
    "access-control-expose-headers": "*",
    "content-type": "application/grpc-web+proto",
    "grpc-status": PERMISSION_DENIED,
  };
  await page.route("**/SubscribeStatic", (route) => route.fulfill({ headers }));
  await open(page, server.url);
  await shows(page, /^Stopped: backend/, [stopped("backend/status")]);
});
