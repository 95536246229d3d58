/** The `dev` fixture: a `remuda dev` folder with its own stream, and a second stream whose owner is a browser. */
import type { User } from "../pages/release/access.js";
import { PAGES } from "../support/pages.js";
import { REMUDA } from "../support/programs.js";
import type { Deploy, Deployment } from "./deployment.js";
import { saveBrowser } from "./fixture.js";

export const visitor = (user: string): User => ({ path: "/access", user });

export type DevExpected = Awaited<ReturnType<typeof captureDev>>;

/** The WebAssembly provider reads Node's clock, and the native one takes the flag. */
export function startDev(deployment: Deployment) {
  const { port, pages, clockFlags } = deployment;
  const flags = ["--data", "provider", "--port", `${port}`, "--pages", pages, "--class", "standard", "--encrypted"];
  return deployment.start([...REMUDA, "dev", ...flags, ...clockFlags]);
}

export async function captureDev(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: PAGES });
  const { page, origin } = deployment;
  const dev = await startDev(deployment);
  const saved = await deployment.access();
  await saved.append(visitor("alice"), "chat", "first", "second");
  const records = await saved.read(visitor("alice"), ["chat"], "second");
  await saved.queue(visitor("alice"), "chat", "unsent");
  await page.evaluate(() => window.release.owner.create());
  await page.evaluate(() => window.release.owner.edit("Written by the release."));
  const expected = {
    records,
    stored: await saved.stored(visitor("alice"), "chat"),
    members: await page.evaluate(() => window.release.owner.members()),
  };
  await saveBrowser(fixture, page, origin);
  await dev.end("SIGTERM");
  deployment.save(fixture, ["provider"], expected);
  return expected;
}
