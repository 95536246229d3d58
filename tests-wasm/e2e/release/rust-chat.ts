/** The `rust-chat` fixture: the lists, topics and sign-outs of a page that is built on the crate. */
import type { JSHandle } from "@playwright/test";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import { startProvider } from "./cluster.js";
import type { Deploy, Deployment } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { stream, team } from "./host.js";
import { interceptPolls } from "./network.js";
import { type Chat, RustPage, startRustServer } from "./rust.js";
import { freezeDatabase, keepRequest, requestsIn, storeRequests } from "./sign-outs.js";
import { browserBytes, profileIn } from "./stored.js";
import { createTeam } from "./team-stream.js";

/** The group of `tests-wasm/rust-app`. */
interface Conversation {
  join(): Promise<void>;
  queue(text: string): Promise<bigint>;
  put(text: string): Promise<void>;
  unsent(): Promise<string[]>;
  take(count: number): Promise<string[]>;
  replay(count: number): Promise<string[]>;
}

declare const rust: {
  default(): Promise<unknown>;
  signOut(user: string): Promise<void>;
  Conversation: { open(endpoint: string, user: string, token: string): Promise<Conversation> };
};

/** Alice's list opens at this many messages, and she has loaded one earlier page. */
export const LAST = 2;
export const LINES = ["bob: 1", "bob: 2", "bob: 3", "bob: 4", "alice: sent"];
export const REFUSED = "reader: refused (provider/verb-denied)";
/** Alice has acknowledged only the first. */
export const TOPIC = ["acknowledged", "taken", "stored"];

export function hasLines(chat: JSHandle<Chat>, lines: string[]): Promise<void> {
  return expect.poll(() => chat.evaluate((it) => it.lines())).toEqual(lines);
}

async function load({ page, origin }: Deployment): Promise<void> {
  await page.goto(`${origin}/rust/index.html`);
  await page.evaluate(async () => void (await rust.default()));
}

/** Stored topics belong to the backend's address in the browser, which is that of the capture. */
export async function openGroup(deployment: Deployment, endpoint: string): Promise<JSHandle<Conversation>> {
  const token = await deployment.operator().topicsToken("alice");
  await load(deployment);
  return deployment.page.evaluateHandle(({ endpoint, token }) => rust.Conversation.open(endpoint, "alice", token), {
    endpoint,
    token,
  });
}

export async function captureRustChat(fixture: string, deploy: Deploy): Promise<void> {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const { page, origin, providerUrl } = deployment;
  const host = await startProvider(deployment, "--data", "provider");
  await createTeam(deployment, "--encrypted --authors");
  await startRustServer(deployment);
  const other = await deployment.lists(await deployment.otherBrowser());
  await other.say(team("bob"), "1", "2", "3", "secret", "4");
  const alice = new RustPage(page, origin);
  const dave = new RustPage(page, origin, "dave");

  // Everything that Alice stores below belongs to her second session.
  await alice.list("default", LAST);
  await load(deployment);
  const request = await keepRequest(page, () => page.evaluate(() => rust.signOut("alice")));

  const refused = await new RustPage(page, origin, "reader").list("default", 1);
  await refused.evaluate((it) => it.say("refused"));
  await hasLines(refused, ["bob: 4", REFUSED]);

  const chat = await alice.list("default", LAST);
  await hasLines(chat, ["bob: secret", "bob: 4"]);
  expect(await chat.evaluate((it) => it.earlier(2))).toBe(2);
  const { positions } = await other.read(team("bob"));
  await stream(deployment, `erase team ${positions[3]} --yes`);
  await chat.evaluate((it) => it.say("sent"));
  await hasLines(chat, LINES.slice(1));

  const group = await openGroup(deployment, providerUrl);
  await group.evaluate((it) => it.join());
  for (const text of TOPIC) await group.evaluate((it, text) => it.put(text), text);
  expect(await group.evaluate((it) => it.take(2))).toEqual(TOPIC.slice(0, 2));

  const network = await interceptPolls(page, "down");
  const offline = await alice.list("long-poll", LAST);
  await offline.evaluate((it) => it.say("unsent"));
  await dave.connect("long-poll");
  await dave.queue("chat", '"private"');
  await load(deployment);
  await network.end();
  await host.end("SIGTERM");
  const unreachable = await openGroup(deployment, providerUrl);
  await unreachable.evaluate((it) => it.queue("unsent"));

  await load(deployment);
  await freezeDatabase(page);
  await page.evaluate(() => void rust.signOut("dave"));
  await expect(page.locator("body")).toHaveAttribute("data-frozen");
  await storeRequests(page, request);

  await saveBrowser(fixture, page, origin);
  deployment.save(fixture, ["owner", "provider"], {});
  const requests = Object.values(requestsIn(profileIn(fixture).localStorage));
  expect(requests.sort()).toEqual([" alice", " dave"]);
  const stored = browserBytes(fixture);
  for (const mark of ["ended/", "topics-key", "ERS1"]) expect(stored.includes(mark), mark).toBe(true);
  expect(stored.includes(TOPIC[0]), "topics are stored encrypted").toBe(false);
}
