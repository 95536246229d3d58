// Pages of the projects: served under a policy, and shown by a browser that they tell what they found.
import { createReadStream, existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { extname, join } from "node:path";
import { text } from "node:stream/consumers";
import { chromium } from "playwright-core";
import { SHELL_OPTIONS, Machine } from "../support/machine.mjs";

/** What the package promises to work under; a provider on another port may be asked. */
export const POLICY = "script-src 'self' 'wasm-unsafe-eval'; worker-src 'self'";

const TYPES = { ".html": "text/html", ".js": "text/javascript", ".mjs": "text/javascript", ".wasm": "application/wasm", ".css": "text/css" };
const PATIENCE_MS = 60_000;

export function expect(result, holds) {
  if (!holds(result)) throw new Error(`it says ${JSON.stringify(result)}`);
}

/** Serves a folder, and has a browser of each engine show it. */
export async function showFolder(folder, node, holds, { policy = POLICY, engines = ["chromium"] } = {}) {
  const server = createServer((request, response) => {
    const path = decodeURIComponent(new URL(request.url, "http://localhost").pathname);
    const file = join(folder, path.endsWith("/") ? `${path}index.html` : path);
    const isThere = file.startsWith(folder) && existsSync(file) && statSync(file).isFile();
    response.writeHead(isThere ? 200 : 404, {
      "content-type": TYPES[extname(file)] ?? "application/octet-stream",
      "content-security-policy": policy,
    });
    if (isThere) createReadStream(file).pipe(response);
    else response.end();
  });
  const address = await listen(server);
  try {
    for (const engine of engines) await show(address, node, holds, engine);
  } finally {
    close(server);
  }
}

/** Has a browser show a page that follows the provider at `node`, until it has told its result. */
export async function show(address, node, holds, engine = "chromium") {
  let told;
  const result = new Promise((resolve) => (told = resolve));
  const listener = createServer(async (request, response) => {
    told(await text(request));
    response.end();
  });
  const url = `${address}?${new URLSearchParams({ node, tell: await listen(listener) })}`;
  const { said, end } = await (engine === "chromium" ? openChromium(url) : openMachine(engine, url));
  const late = new Promise((_, reject) => setTimeout(reject, PATIENCE_MS, new Error("it says nothing")).unref());
  try {
    expect(JSON.parse(await Promise.race([result, late])), holds);
  } catch (error) {
    throw new Error([`${engine}: ${error.message}`, ...said].join("\n"));
  } finally {
    await end();
    close(listener);
  }
}

/** The one that says what went wrong in it. */
async function openChromium(url) {
  const browser = await chromium.launch(SHELL_OPTIONS);
  const said = [];
  const page = await browser.newPage();
  page.on("console", (message) => said.push(message.text()));
  page.on("pageerror", (error) => said.push(String(error)));
  page.on("requestfailed", (request) => said.push(`failed: ${request.url()}`));
  page.on("response", (response) => response.ok() || said.push(`${response.status()}: ${response.url()}`));
  await page.goto(url);
  return { said, end: () => browser.close() };
}

async function openMachine(engine, url) {
  const profile = mkdtempSync(join(tmpdir(), "remuda-pack-"));
  const machine = await Machine.start(engine, profile);
  const kill = machine.open(url);
  const end = async () => {
    await kill();
    await machine.end();
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
  };
  return { said: [], end };
}

async function listen(server) {
  await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
  return `http://127.0.0.1:${server.address().port}/`;
}

function close(server) {
  server.closeAllConnections();
  server.close();
}
