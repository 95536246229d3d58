/** The `held-appends` fixture: appends that a recovered stream has taken over but not sent, and one that is set aside. */
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import type { Deploy } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { holdsIn } from "./holds.js";
import { inStream, startAccessServer, stream, team } from "./host.js";
import { interceptPolls } from "./network.js";
import { createTeam } from "./team-stream.js";

/** The provider has only the first of these. */
export const UNSENT = ["unanswered", "before the recovery", "after the recovery"];
/** A stream of several users of one browser. */
export const shared = inStream("shared");
export const DISPUTED = " Disputed.";

export async function captureHeldAppends(fixture: string, deploy: Deploy): Promise<void> {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const { page, origin } = deployment;
  const host = await deployment.host();
  await createTeam(deployment, "--class standard --encrypted --authors");
  await stream(deployment, "create shared --encrypted --authors");
  await startAccessServer(deployment);
  const other = await deployment.signed(await deployment.otherBrowser());
  const access = await deployment.access();
  const kept = await deployment.kept();
  const polling = await deployment.polling();

  const network = await interceptPolls(page, "up");
  await polling.open(team("alice"));
  await polling.put("sent");
  network.state = "unanswered";
  await polling.queue(UNSENT[0]);
  await other.chat(team("reader"), UNSENT[0]);
  network.state = "down";
  await polling.close();
  await access.queue(team("alice"), "chat", UNSENT[1]);

  await stream(deployment, "recover team --yes");
  await polling.open(team("alice"));
  await polling.queue(UNSENT[2]);
  await expect.poll(() => polling.unsent()).toEqual(UNSENT);
  await polling.close();
  await network.end();

  // Somebody changes Carol's copy while the endpoint fails, and Dave signs in. Carol returns, and does not claim the change.
  await kept.editByCookie(shared("carol"), "notes", "By Carol.");
  await page.route("**/access/**", (route) => route.fulfill({ status: 503 }));
  await kept.changeUnconfirmed(shared("somebody"), "notes", DISPUTED);
  await page.unroute("**/access/**");
  await kept.editByCookie(shared("dave"), "other", "By Dave.");
  await kept.editByCookie(shared("carol"), "other", " By Carol.");

  await saveBrowser(fixture, page, origin);
  await host.end("SIGTERM");
  deployment.save(fixture, ["owner", "provider"], {});
  expect(holdsIn(fixture).sort()).toEqual(["behind", "behind", "set-aside", "uncertain"]);
}
