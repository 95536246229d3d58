/** Drives the pages of `tests-wasm/rust-app`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { BrowserContext, Page } from "@playwright/test";
import type { Remuda } from "remuda";
import type { startHosted } from "./hosted.js";
import { expect } from "./programs.js";
import { ROOT } from "./root.js";

export type Team = Awaited<ReturnType<typeof startHosted>>;

export const APP = join(ROOT, "tests-wasm/rust-app");
export const PRIVATE = { class: "standard", encrypted: true, authors: true };

export async function load(page: Page, url: string): Promise<Page> {
  await page.route("**/dist/*", (route) => route.fulfill({ path: join(APP, new URL(route.request().url()).pathname) }));
  await page.goto(url);
  await page.evaluate(async () => void (await rust.default()));
  return page;
}

export async function visit(context: BrowserContext, team: Team, user = "alice"): Promise<Page> {
  team.page = readFileSync(join(APP, "index.html"), "utf8");
  await context.addCookies([{ name: "user", value: user, url: team.url }]);
  return load(await context.newPage(), team.url);
}

/** Connects and shows the lane "chat". `ended` resolves to the code that ends the subscription. */
export async function start(page: Page, isPolling = false): Promise<Page> {
  await page.evaluate(async (isPolling) => {
    log.textContent = "";
    window.app = await rust.App.connect(isPolling);
    window.ended = app.follow("chat").catch((code: string) => code);
  }, isPolling);
  return page;
}

export function shows(page: Page, ...lines: string[]): Promise<void> {
  return expect(page.locator("pre")).toHaveText(lines.join("\n"));
}

/** Collects the keys of all access requests. */
export function devices(context: BrowserContext): Set<string> {
  const keys = new Set<string>();
  context.on("request", (request) => {
    if (!request.url().endsWith("/access")) return;
    const { holderKey, memberKey } = request.postDataJSON();
    keys.add(holderKey + memberKey);
  });
  return keys;
}

export async function records(remuda: Remuda, lane = "chat") {
  const subscription = remuda.subscribe({ lanes: [lane], from: "start" });
  await subscription.caughtUp();
  return (await subscription.read(0, 1 << 20)).filter(({ record }) => record === "application");
}

/** A lane as a newcomer of the package reads it. */
export async function history(team: Team, lane = "chat"): Promise<string[]> {
  const items = await records(await team.join("carol"), lane);
  return items.map(
    ({ author, authorship, payload }) => `${author ?? authorship}: ${new TextDecoder().decode(payload)}`,
  );
}

/** Messages pass while `up` or `down` is true. `dropped` counts the page's lost messages. */
export async function interceptSockets(page: Page): Promise<{ up: boolean; down: boolean; dropped: number }> {
  const network = { up: true, down: true, dropped: 0 };
  await page.routeWebSocket(/cbqs/, (socket) => {
    const server = socket.connectToServer();
    socket.onMessage((message) => (network.up ? server.send(message) : network.dropped++));
    server.onMessage((message) => network.down && socket.send(message));
  });
  return network;
}
