/** The `queued-files` fixture: files and appends of an offline page, and those that an unconfirmed page holds. */
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import { offline } from "./cluster.js";
import type { Deploy } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { holdsIn } from "./holds.js";
import { startAccessServer, team } from "./host.js";
import { createTeam } from "./team-stream.js";

export const QUEUED = ["The first queued file.", "The second queued file."];
export const HELD = ["The first held file.", "The second held file."];

export type QueuedFilesExpected = Awaited<ReturnType<typeof captureQueuedFiles>>;

export async function captureQueuedFiles(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const { page, origin } = deployment;
  const host = await deployment.host();
  await createTeam(deployment, "--encrypted --authors");
  await startAccessServer(deployment);
  const access = await deployment.access();
  const queued = await deployment.queued();

  await access.append(team("alice"), "chat", "sent");
  const alice = [];
  for (const text of QUEUED) alice.push(await queued.attach(offline(team("alice")), text));
  expect(await queued.list(offline(team("alice")))).toEqual(alice);

  await queued.flushByCookie(team("carol"));
  await host.end("SIGTERM");
  await page.route("**/access/**", (route) => route.abort());
  const carol = [];
  for (const text of HELD) carol.push(await queued.attachByCookie(team("carol"), text));

  const expected = { alice, carol };
  await saveBrowser(fixture, page, origin);
  deployment.save(fixture, ["owner", "provider"], expected);
  expect(holdsIn(fixture)).toEqual(HELD.map(() => "unconfirmed"));
  return expected;
}
