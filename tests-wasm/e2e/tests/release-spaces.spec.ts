/** Each release's private spaces, moved pages and guest links open whole. */
import { join } from "node:path";
import { test } from "../release/deployment.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { joinWiki, readVersions, startWikiServer } from "../release/team-wiki.js";
import { IMAGE_WIDTH, PAY, ROADMAP, visit, type WikiSpacesExpected } from "../release/wiki-spaces.js";
import { DEMO_PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import { Member } from "../support/wiki.js";
import { moveTo, seesImage } from "../support/wiki-spaces.js";

const paragraphs = (member: Member) => member.editor.locator("p").filter({ hasText: /\S/ });
const spaces = (member: Member) => member.part("space").getByRole("heading");

for (const release of releasesWith("wiki-spaces")) {
  test(`${release}: a wiki keeps its spaces, moved pages and guest links`, async ({ deploy }) => {
    const from = join(FIXTURES, release, "wiki-spaces");
    const { expected } = readManifest<WikiSpacesExpected>(from);
    const deployment = await deploy({ pages: DEMO_PAGES, from, hasHost: true });
    await deployment.host();
    await startWikiServer(deployment);
    const ada = new Member(deployment.page.context(), deployment.page);
    const ben = await visit(deployment, expected.deviceLink);
    const guest = await visit(deployment, expected.guestLink);

    await test.step("a new device gets both spaces, and a moved page with all its parts", async () => {
      await ben.connected();
      await expect(spaces(ben)).toHaveText(["Board", "Hiring"]);
      await ben.open("Candidates");
      await ben.sees("Only for Ben.");
      await ben.open("Bonus");
      await ben.sees("Below it.");
      await expect(ben.part("crumbs")).toContainText(/Board.*Pay/);
      await ben.page.goto(expected.addressBeforeMove);
      await expect(paragraphs(ben)).toHaveText(PAY.slice(0, -1));
      await seesImage(ben, IMAGE_WIDTH);
      await expect(ben.part("comment")).toContainText("An early comment.");
      await expect(ben.page.locator(".byline")).toHaveText("Ada verified");
      expect(await readVersions(ben)).toMatchObject(expected.versions.map(({ text }) => ({ text })));
    });

    await test.step("a guest link shows its page, and a revoked one does not", async () => {
      await expect(paragraphs(guest)).toHaveText(PAY.slice(0, -1));
      await seesImage(guest, IMAGE_WIDTH);
      const refused = await visit(deployment, expected.revokedLink);
      await expect(refused.part("blank")).toContainText("expired or was revoked");
      await refused.context.close();
    });

    await test.step("unsent edits arrive once, also in a page that has moved since", async () => {
      await ada.page.goto(expected.addressBeforeMove);
      await ada.connected();
      for (const member of [ada, ben, guest]) await expect(paragraphs(member)).toHaveText(PAY);
      await ben.open("Roadmap");
      await expect(paragraphs(ben)).toHaveText(ROADMAP);
      await ada.open("Roadmap");
      await expect(ada.part("crumbs")).toContainText("Board");
      await ada.write("New.");
      await expect(paragraphs(ben)).toHaveText([...ROADMAP, "New."]);
      await expect(spaces(ada)).toHaveText(["Board"]);
    });

    await test.step("a newcomer gets a private page only after it moves back", async () => {
      const joan = await joinWiki(await deployment.otherBrowser(), "Joan", expected.invite);
      await expect(joan.part("tree").getByRole("treeitem")).toHaveText(["Welcome"]);
      await expect(spaces(joan)).toHaveCount(0);
      await moveTo(ada, "Wiki");
      await joan.open("Roadmap");
      await expect(paragraphs(joan)).toHaveText([...ROADMAP, "New."]);
    });
  });
}
