/** The `successor` fixture: a recovered stream with its positions, and a device without history. */
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import type { Deploy } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { startAccessServer, stream, team } from "./host.js";
import { statesWith } from "./stored.js";
import { createTeam } from "./team-stream.js";

export const MESSAGES = ["copied", "under the copy's key", "under the next key"];
/** The digits of a position that name its stream (`spec/CHANGES.md`). */
export const PREFIX_DIGITS = 12;

export type SuccessorExpected = Awaited<ReturnType<typeof captureSuccessor>>;

export async function captureSuccessor(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const host = await deployment.host();
  await createTeam(deployment, "--encrypted --authors");
  await startAccessServer(deployment);
  const other = await deployment.lists(await deployment.otherBrowser());
  const access = await deployment.access();
  const lists = await deployment.lists();

  await other.say(team("bob"), MESSAGES[0]);
  await lists.read(team("alice"));
  await stream(deployment, "recover team --yes");
  await other.say(team("bob"), MESSAGES[1]);
  // The first device without history makes the owner replace the copy's key.
  expect(await access.admission(team("newcomer"))).toBe("admitted");
  await other.say(team("bob"), MESSAGES[2]);
  const { messages, positions } = await lists.read(team("alice"));
  expect(messages).toEqual(MESSAGES);
  const expected = { positions };

  await saveBrowser(fixture, deployment.page, deployment.origin);
  await host.end("SIGTERM");
  deployment.save(fixture, ["owner", "provider"], expected);
  const [state] = statesWith(fixture, "firstKeyAfterCopy");
  expect(state.firstKeyAfterCopy).toBe(1);
  const rank = Number.parseInt(positions[1].slice(0, PREFIX_DIGITS), 16);
  expect(Object.values(state.redirection.ranks)).toEqual([rank]);
  return expected;
}
