/** Each release's private spaces, moved pages and guest links open whole. */
import { join } from "node:path";
import { test } from "../release/deployment.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { joinWiki, readVersions, startWikiServer } from "../release/team-wiki.js";
import { IMAGE_WIDTH, PAY, ROADMAP, visit, type WikiSpacesExpected } from "../release/wiki-spaces.js";
import { DEMO_PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import { Member } from "../support/wiki.js";
import { MOVE, moveTo, seesImage } from "../support/wiki-spaces.js";

const spaces = (member: Member) => member.part("space").getByRole("heading");

/** Leaves out the names at the teammates' carets. */
function hasParagraphs(member: Member, texts: string[]): Promise<void> {
  const read = () =>
    member.editor.locator("p").evaluateAll((paragraphs) =>
      paragraphs.map((paragraph) => {
        const copy = paragraph.cloneNode(true) as Element;
        for (const caret of copy.querySelectorAll(".ProseMirror-widget")) caret.remove();
        return copy.textContent;
      }),
    );
  return expect.poll(read).toEqual(texts);
}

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
      await expect(spaces(ben)).toHaveText(["Hiring", "Board"]);
      await ben.open("Candidates");
      await ben.sees("Only for Ben.");
      await ben.open("Bonus");
      await ben.sees("Below it.");
      await expect(ben.part("crumbs")).toContainText(/Board.*Pay/);
      await ben.page.goto(expected.addressBeforeMove);
      await hasParagraphs(ben, PAY.slice(0, -1));
      await seesImage(ben, IMAGE_WIDTH);
      await expect(ben.part("comment")).toContainText("An early comment.");
      // A new device has the authors from a snapshot that Ben has signed.
      await expect(ben.page.locator(".byline")).toHaveText("Ada according to Ben");
      expect(await readVersions(ben)).toMatchObject(expected.versions.map(({ text }) => ({ text })));
    });

    await test.step("a guest link shows its page, and a revoked one does not", async () => {
      await hasParagraphs(guest, PAY.slice(0, -1));
      await seesImage(guest, IMAGE_WIDTH);
      const refused = await visit(deployment, expected.revokedLink);
      await expect(refused.part("blank")).toContainText("expired or was revoked");
      await refused.context.close();
    });

    await test.step("unsent edits arrive once, also in a page that has moved since", async () => {
      await ada.page.goto(expected.addressBeforeMove);
      await ada.connected();
      for (const member of [ada, ben, guest]) await hasParagraphs(member, PAY);
      await ben.open("Roadmap");
      await hasParagraphs(ben, ROADMAP);
      await ada.open("Roadmap");
      await expect(ada.part("crumbs")).toContainText("Board");
      await ada.write("New.");
      await hasParagraphs(ben, [...ROADMAP, "New."]);
      await expect(spaces(ada)).toHaveText(["Board"]);
    });

    await test.step("a newcomer gets a private page only after it moves back", async () => {
      const joan = await joinWiki(await deployment.otherBrowser(), "Joan", expected.invite);
      await expect(joan.part("tree").locator("> li > a")).toHaveText(["Welcome"]);
      await expect(spaces(joan)).toHaveCount(0);
      await moveTo(ada, "Wiki");
      await joan.open("Roadmap");
      await hasParagraphs(joan, [...ROADMAP, "New."]);
    });
  });

  test(`${release}: an upgrade erases the originals of moved pages, and a guest link's old text`, async ({
    deploy,
  }) => {
    const from = join(FIXTURES, release, "wiki-spaces");
    const { expected } = readManifest<WikiSpacesExpected>(from);
    const deployment = await deploy({ pages: DEMO_PAGES, from, hasHost: true });
    await deployment.host();
    await startWikiServer(deployment);
    const joan = await joinWiki(await deployment.otherBrowser(), "Joan", expected.invite);
    const token = await joan.token();
    await joan.context.close();
    const hasOnlyWelcome = () =>
      expect(async () => {
        const { text, files } = await deployment.readRemains("access", token);
        expect(text).toMatch(/Welcome/);
        expect(text).toMatch(/For everybody/);
        expect(text.match(/Roadmap|next year|Pay|Before the|early comment|Bonus|Below it|Unsent/)).toBeNull();
        expect(files).toBe(0);
      }).toPass(MOVE);

    await test.step("the server erases the originals without a browser of their members", hasOnlyWelcome);

    const ada = new Member(deployment.page.context(), deployment.page);
    await test.step("an old browser brings no original back, and its unsent edit survives", async () => {
      await ada.page.goto(expected.addressBeforeMove);
      await ada.connected();
      await ada.open("Roadmap");
      await hasParagraphs(ada, ROADMAP);
      await ada.verified();
      await hasOnlyWelcome();
    });

    await test.step("a guest gets no text or file that only the old release's copy has", async () => {
      await ada.page.goto(expected.addressBeforeMove);
      await hasParagraphs(ada, PAY);
      await seesImage(ada, IMAGE_WIDTH);
      await ada.editor.locator("p").last().click();
      await ada.page.keyboard.press("ControlOrMeta+a");
      await ada.page.keyboard.insertText("Rewritten.");
      await hasParagraphs(ada, ["Rewritten."]);
      await ada.verified();
      const [, code] = expected.guestLink.split("#guest=");
      const { text, files } = await deployment.readRemains("guest/access", code);
      expect(text).toMatch(/Rewritten/);
      expect([text.match(/the move|Unsent/), files]).toEqual([null, 0]);
    });
  });
}
