/** Pages for benchmarks: a profile on the disk, and a client of this checkout or of the release. */
import { chromium, type Page } from "@playwright/test";
import type * as Package from "remuda";
import { LAUNCH_OPTIONS } from "../../support/machine.mjs";
import { Devtools, type DevtoolsPage } from "./devtools.js";
import { servePackage } from "./package.js";
import type { Provider } from "./provider.js";
import { test as base } from "./test.js";

declare global {
  const client: Package.Remuda;
}

export const LANE = "00".repeat(32);
export type Scripted = Pick<Page, "evaluate">;

export function print(name: string, value: number, unit: string): void {
  console.log(`bench: ${name} = ${value.toFixed(value < 100 ? 2 : 0)} ${unit}`);
}

export const median = (values: number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1] as number;

/** `openPage` opens an empty page with storage of its own, which serves the package of a checkout. */
export const test = base.extend<{ openPage(checkout?: string): Promise<Page> }>({
  openPage: async ({ provide: _ }, use, info) => {
    const context = await chromium.launchPersistentContext(info.outputPath("profile"), LAUNCH_OPTIONS);
    const sites: { close(): Promise<void> }[] = [];
    await use(async (checkout) => {
      const [site, page] = await Promise.all([servePackage(undefined, checkout), context.newPage()]);
      sites.push(site);
      await page.goto(site.url);
      return page;
    });
    await context.close();
    for (const site of sites) await site.close();
  },
});

/** Sets the page's `client`, and waits until it is connected. */
export function connectPage(
  page: Scripted,
  { url }: Provider,
  { node = url, socket = url, scheme = "ws" } = {},
): Promise<void> {
  const start = async ({ entry, url, node, socket, scheme }: Record<string, string>): Promise<void> => {
    const { connect, holderKey }: typeof Package = await import(entry);
    const [{ context, streamId }, holder] = [await (await fetch(`${url}/demo/info`)).json(), await holderKey()];
    const body = JSON.stringify({ holderKey: holder.publicKey.toHex(), verbs: ["APPEND", "CONSUME", "REPLAY"] });
    const answer = await fetch(`${url}/demo/grant`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
    });
    const grant = Uint8Array.fromHex((await answer.json()).grant);
    const endpoint = `${socket.replace("http", scheme)}/cbqs`;
    const options = { node, endpoint, context, streamId, grant, signer: holder.privateKey, allowLoopback: true };
    Object.assign(globalThis, { client: await connect(options) });
    client.addEventListener("failure", ({ detail }) => console.error(detail.failure.code));
    while (client.status.connection !== "open") await new Promise((resolve) => setTimeout(resolve, 10));
  };
  return page.evaluate(start, { entry: "/pkg/dist/index.js", url, node, socket, scheme });
}

/** Gives a page its position in a fast stream, and disconnects it. */
export async function takePosition(page: Scripted, provider: Provider): Promise<void> {
  await connectPage(page, provider);
  await page.evaluate(async (lane) => {
    const first = client.subscribe({ lanes: "all", verification: "full-stream" })[Symbol.asyncIterator]().next();
    while (client.status.subscriptions[0]?.state !== "live") await new Promise((resolve) => setTimeout(resolve, 10));
    await client.send({ lane, payload: new Uint8Array(1) });
    await first;
    await client.close();
  }, LANE);
}

/** The seconds from subscribing until the iterator has yielded `count` records of `bytes` bytes. */
export function timeCatchUp(page: Scripted, count: number, bytes: number): Promise<number> {
  const iterate = async ([left, length]: [number, number]): Promise<number> => {
    const startMs = performance.now();
    for await (const item of client.subscribe({ lanes: "all", verification: "full-stream" }))
      if (item.payload?.length === length && --left === 0) return (performance.now() - startMs) / 1e3;
    throw new Error(`${left} records did not arrive`);
  };
  return page.evaluate(iterate, [count, bytes]);
}

/** Playwright would copy every WebSocket message to this process, so this page runs under a bare DevTools pipe. */
export async function inBrowser<T>(task: (page: DevtoolsPage) => Promise<T>, checkout?: string): Promise<T> {
  // HTTP/2 needs TLS, and the benchmark signs its own certificate.
  const [browser, site] = [new Devtools(["--allow-insecure-localhost"]), await servePackage(undefined, checkout)];
  try {
    const page = await browser.newPage();
    await page.goto(site.url);
    return await task(page);
  } finally {
    await browser.kill();
    await site.close();
  }
}
