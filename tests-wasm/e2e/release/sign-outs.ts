/** The `sign-outs` fixture: a browser with a sign-out at each of its stages. */
import type { Page } from "@playwright/test";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import type { Deploy } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { startAccessServer, team } from "./host.js";
import { browserBytes, profileIn } from "./stored.js";
import { createTeam } from "./team-stream.js";

/** The users whose sign-out is finished, has begun, or is only requested. */
export const LEFT = ["finished", "begun", "requested"];
export const NEXT_SESSION = "in the next session";

/** The stored requests for a sign-out, of the package or of the crate. */
export function requestsIn(storage: Record<string, string>): Record<string, string> {
  return Object.fromEntries(Object.entries(storage).filter(([key]) => key.includes("sign-out/")));
}

/** Returns the request of a finished sign-out, which stays if its tab closes just before removing it. */
export async function keepRequest(page: Page, signOut: () => Promise<void>) {
  await page.evaluate(() => {
    Storage.prototype.removeItem = () => undefined;
  });
  await signOut();
  return requestsIn(await page.evaluate(() => ({ ...localStorage })));
}

export function storeRequests(page: Page, requests: Record<string, string>): Promise<void> {
  return page.evaluate((requests) => void Object.assign(localStorage, requests), requests);
}

/** The page's openings of this database, or of any, never end. */
export function freezeDatabase(page: Page, name?: string): Promise<void> {
  return page.evaluate((frozen) => {
    const open = indexedDB.open.bind(indexedDB);
    indexedDB.open = (name, version) => {
      if (frozen && name !== frozen) return open(name, version);
      document.body.dataset.frozen = name;
      return new EventTarget() as IDBOpenDBRequest;
    };
  }, name);
}

export async function captureSignOuts(fixture: string, deploy: Deploy): Promise<void> {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const { page, origin } = deployment;
  const host = await deployment.host();
  await createTeam(deployment, "--encrypted --authors");
  await startAccessServer(deployment);
  const access = await deployment.access();
  const signOut = (user: string) => page.evaluate((user) => window.release.signOut(user), user);
  const interrupt = async (user: string, database?: string): Promise<void> => {
    await page.reload();
    await freezeDatabase(page, database);
    await page.evaluate((user) => void window.release.signOut(user), user);
    await expect(page.locator("body")).toHaveAttribute("data-frozen");
  };

  for (const user of ["alice", ...LEFT]) {
    await access.append(team(user), "chat", "sent");
    await access.queue(team(user), "chat", "private");
  }
  await signOut("finished");
  const request = await keepRequest(page, () => signOut("alice"));
  await page.reload();
  expect(await access.admission(team("alice"))).toBe("admitted");
  await access.queue(team("alice"), "chat", NEXT_SESSION);
  await interrupt("begun", "remuda");
  await interrupt("requested");
  await storeRequests(page, request);

  await saveBrowser(fixture, page, origin);
  await host.end("SIGTERM");
  deployment.save(fixture, ["owner", "provider"], {});
  const { localStorage } = profileIn(fixture);
  const requested = Object.values(requestsIn(localStorage)).map((text) => JSON.parse(text).name);
  expect(requested).toEqual(expect.arrayContaining(["alice", "requested"]));
  expect(Object.keys(localStorage).join()).toContain("remuda/ended/");
  const stored = browserBytes(fixture).toString();
  for (const mark of ['"ended/', '"leftovers/', '"after":', '"ending":'])
    expect(stored.includes(mark), mark).toBe(true);
}
