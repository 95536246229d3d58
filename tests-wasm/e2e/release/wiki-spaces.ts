/** The `wiki-spaces` fixture: a team wiki with two private spaces, moved pages, guest links and unsent edits. */
import { DEMO_PAGES } from "../support/pages.js";
import { expect } from "../support/test.js";
import { Member } from "../support/wiki.js";
import {
  addImage,
  addPageIn,
  createGuestLink,
  createSpace,
  fillPage,
  moveTo,
  seesImage,
} from "../support/wiki-spaces.js";
import type { Deploy, Deployment } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { joinWiki, readVersions, startWikiServer } from "./team-wiki.js";

/** The paragraphs of the two moved pages. Only Ada's browser has the last one of each. */
export const PAY = ["Before the move.", "After the move.", "Unsent in the space."];
export const ROADMAP = ["The next year.", "Unsent during the move."];
export const IMAGE_WIDTH = 11;

export type WikiSpacesExpected = Awaited<ReturnType<typeof captureWikiSpaces>>;

/** Opens a link in an empty browser. */
export async function visit(deployment: Deployment, link: string): Promise<Member> {
  const page = await deployment.otherBrowser();
  await page.goto(link);
  return new Member(page.context(), page);
}

/** The emulated outage leaves sockets open, so a slow capture also gets the note about a document without progress. */
function storedOffline({ page }: Member): Promise<void> {
  return expect(page.locator("body")).toContainText(/Offline, saved here|Your latest edits are only on this device/);
}

export async function captureWikiSpaces(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: DEMO_PAGES, hasHost: true });
  const host = await deployment.host();
  const server = await startWikiServer(deployment);
  const ada = await joinWiki(deployment.page, "Ada", /\S+#invite=\S+/.exec(server.output)[0]);
  const ben = await joinWiki(await deployment.otherBrowser(), "Ben", await ada.invite());
  await ada.addPage("Welcome", "For everybody.");
  await ada.addPage("Roadmap", ROADMAP[0]);
  await ada.addPage("Pay", PAY[0]);
  await addImage(ada, IMAGE_WIDTH);
  await ada.comment("An early comment.");
  const addressBeforeMove = ada.page.url();
  await ada.menu("add-below");
  await fillPage(ada, "Bonus", "Below it.");

  // Ada owns the wiki, but is not a member of this space.
  await createSpace(ben, "Hiring");
  await addPageIn(ben, "Hiring", "Candidates", "Only for Ben.");
  await ben.verified();

  await createSpace(ada, "Board", { Ben: "editor" });
  await ada.open("Pay");
  await ada.verified();
  await moveTo(ada, "Board");
  await expect(ada.part("crumbs")).toContainText("Board");
  await ada.write(PAY[1]);
  await ada.verified();

  const revokedLink = await createGuestLink(ada);
  const guestLink = await createGuestLink(ada);
  for (const link of [revokedLink, guestLink]) {
    const guest = await visit(deployment, link);
    await guest.sees(PAY[1]);
    await seesImage(guest, IMAGE_WIDTH);
    await guest.context.close();
  }
  await ada.part("share").click();
  await ada.part("revoke-guest-link").first().click();
  await expect(ada.part("guest-link")).toHaveCount(1);
  await ada.closeDialogs();
  const versions = await readVersions(ada);
  const invite = await ada.invite();

  await ada.open("Roadmap");
  await ada.sees(ROADMAP[0]);
  await ada.verified();
  await ada.context.setOffline(true);
  await ada.write(ROADMAP[1]);
  await storedOffline(ada);
  await ada.open("Pay");
  await ada.sees(PAY[1]);
  await ada.write(PAY[2]);
  await storedOffline(ada);

  await ben.open("Roadmap");
  await ben.sees(ROADMAP[0]);
  await moveTo(ben, "Board");
  await expect(ben.part("crumbs")).toContainText("Board");
  await ben.verified();
  await expect(ben.editor.locator("p")).toHaveText(ROADMAP.slice(0, -1));
  const expected = { addressBeforeMove, revokedLink, guestLink, versions, invite, deviceLink: await ben.deviceLink() };
  await ben.context.close();

  await saveBrowser(fixture, ada.page, deployment.origin);
  await server.end();
  await host.end("SIGTERM");
  deployment.save(fixture, ["provider", "wiki"], expected);
  return expected;
}
