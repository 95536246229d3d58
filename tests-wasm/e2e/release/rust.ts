/** The `rust` fixture: the database of a page that is built on the crate, with records, keys and unsent appends. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import type { JSHandle, Page } from "@playwright/test";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import type { Deploy, Deployment } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { startAccessServer, stream, team } from "./host.js";
import { interceptPolls } from "./network.js";
import { createTeam } from "./team-stream.js";

/** One connection of `tests-wasm/rust-app`. */
interface App {
  follow(lane: string): Promise<void>;
  put(lane: string, text: string): Promise<void>;
  queue(lane: string, text: string): Promise<void>;
  unsent(): Promise<number>;
  chat(lane: string, last?: number): Promise<Chat>;
}

/** A list of that connection. */
export interface Chat {
  lines(): string[];
  skipped(): string[];
  earlier(count: number): Promise<number>;
  say(text: string): Promise<void>;
}

declare const rust: { default(): Promise<unknown>; App: { connect(isPolling: boolean): Promise<App> } };
declare function show(line: string): void;

type Transport = "long-poll" | "default";

export const STORED = ["before the removal", "after the removal", "sent"];

export interface RustExpected {
  holderKey: string;
  memberKey: string;
}

export async function startRustServer(deployment: Deployment): Promise<void> {
  for (const name of ["index.html", "dist"])
    cpSync(join(ROOT, "tests-wasm/rust-app", name), join(deployment.pages, "rust", name), { recursive: true });
  await startAccessServer(deployment);
}

/** A user's page, which shows the lane `chat`. */
export class RustPage {
  /** The device's public keys, from its access request. */
  keys: RustExpected;
  #app: JSHandle<App>;

  constructor(
    private readonly page: Page,
    private readonly origin: string,
    private readonly user = "alice",
  ) {}

  async connect(transport: Transport): Promise<void> {
    await this.#open(transport);
    await this.#app.evaluate((app) => {
      app.follow("chat").catch((code: string) => show(`Stopped: ${code}`));
    });
  }

  /** Connects, and opens the lane `chat` as a list of its latest messages. */
  async list(transport: Transport, last: number): Promise<JSHandle<Chat>> {
    await this.#open(transport);
    return this.#app.evaluateHandle((app, last) => app.chat("chat", last), last);
  }

  async #open(transport: Transport): Promise<void> {
    const { page, origin } = this;
    await page.context().addCookies([{ name: "user", value: this.user, url: origin }]);
    await page.route("**/access", (route) => {
      const { holderKey, memberKey } = route.request().postDataJSON();
      this.keys = { holderKey, memberKey };
      return route.continue({ url: origin + team(this.user).path });
    });
    await page.goto(`${origin}/rust/index.html`);
    this.#app = await page.evaluateHandle(async (isPolling) => {
      await rust.default();
      return rust.App.connect(isPolling);
    }, transport === "long-poll");
  }

  put(lane: string, text: string): Promise<void> {
    return this.#app.evaluate((app, [lane, text]) => app.put(lane, text), [lane, text]);
  }

  queue(lane: string, text: string): Promise<void> {
    return this.#app.evaluate((app, [lane, text]) => app.queue(lane, text), [lane, text]);
  }

  unsent(): Promise<number> {
    return this.#app.evaluate((app) => app.unsent());
  }

  shows(lines: string[]): Promise<void> {
    return expect(this.page.locator("pre")).toHaveText(lines.join("\n"));
  }
}

export async function captureRust(fixture: string, deploy: Deploy): Promise<void> {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const { page, origin } = deployment;
  const host = await deployment.host();
  await createTeam(deployment, "--class standard --encrypted --authors");
  await startRustServer(deployment);
  const other = await deployment.signed(await deployment.otherBrowser());
  await other.post(team("mallory"), STORED[0]);
  await stream(deployment, "remove-member team mallory");
  await other.post(team("bob"), STORED[1]);

  const network = await interceptPolls(page, "up");
  const alice = new RustPage(page, origin);
  await alice.connect("long-poll");
  await alice.put("chat", STORED[2]);
  await alice.shows(STORED);
  network.state = "unanswered";
  await alice.queue("chat", "unanswered");
  await other.chat(team("reader"), "unanswered");
  network.state = "down";
  await alice.queue("chat", "unsent");
  await alice.queue("new", "in a new lane");
  expect(await alice.unsent()).toBe(3);

  await saveBrowser(fixture, page, origin);
  await network.end();
  await host.end("SIGTERM");
  deployment.save(fixture, ["owner", "provider"], alice.keys);
}
