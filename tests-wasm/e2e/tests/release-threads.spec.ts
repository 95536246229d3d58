/** Each release's threads, uploads and forwardings of the wiki open whole. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { startProvider } from "../release/cluster.js";
import { type Deployment, test } from "../release/deployment.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { runWikiCommand, startWikiServer } from "../release/team-wiki.js";
import { visit } from "../release/wiki-spaces.js";
import {
  deleteFile,
  inTree,
  MOVED_TEXT,
  QUOTE,
  REPLY_DRAFT,
  thread,
  WIDTHS,
  type WikiThreadsExpected,
} from "../release/wiki-threads.js";
import { DEMO_PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import { Member } from "../support/wiki.js";
import { MOVE } from "../support/wiki-spaces.js";

/** Starts the server, and signs a new browser in as the owner. */
async function startAsAda(deployment: Deployment): Promise<Member> {
  const server = await startWikiServer(deployment, "--sign-in", "Ada");
  const ada = await visit(deployment, /\S+#device=\S+/.exec(server.output)[0]);
  await ada.connected();
  return ada;
}

async function seesMovedPage(member: Member, address: string): Promise<void> {
  await member.page.goto(address);
  await expect(member.part("crumbs")).toHaveText("BoardGecko", MOVE);
  await member.sees(MOVED_TEXT);
}

for (const release of releasesWith("wiki-threads")) {
  const from = join(FIXTURES, release, "wiki-threads");
  const { addressInDrafts } = readManifest<WikiThreadsExpected>(from).expected;

  test(`${release}: a wiki keeps its threads, uploads and former lanes`, async ({ deploy }) => {
    const deployment = await deploy({ pages: DEMO_PAGES, from, hasHost: true });
    await deployment.host();
    const ada = await startAsAda(deployment);
    const ben = new Member(deployment.page.context(), deployment.page);

    await test.step("a member's browser knows which threads are unread", async () => {
      await ben.page.goto(`${deployment.origin}/wiki.html`);
      await ben.connected();
      await expect(inTree(ben, "Menu")).toHaveAttribute("data-unread", "1");
      await expect(inTree(ben, "Rent")).not.toHaveAttribute("data-unread");
    });

    await test.step("a thread has its quote and replies, and a closed one stays closed", async () => {
      await ben.open("Rent");
      await expect(ben.part("comment-reply-text")).toHaveValue(REPLY_DRAFT);
      await ben.part("comment-reply-add").click();
      await ada.open("Rent");
      for (const member of [ada, ben]) {
        const comments = thread(member, "Which rent?").getByTestId("comment");
        await expect(comments).toContainText(["Which rent?", "The office's.", REPLY_DRAFT]);
        await expect(member.part("thread")).toHaveCount(1);
        await expect(member.editor.locator("p").last().locator("mark.quoted")).toHaveText(QUOTE);
      }
    });

    await test.step("deleting a picture erases both of its uploads", async () => {
      const token = await ada.token();
      const storedFiles = async () => (await deployment.readRemains("access", token)).files;
      await expect.poll(storedFiles, MOVE).toBe(2);
      await ada.open("Welcome");
      await deleteFile(ada);
      await expect.poll(storedFiles, MOVE).toBe(0);
    });

    await test.step("an address in a deleted space leads to the page", () => seesMovedPage(ada, addressInDrafts));
  });

  test(`${release}: a restore keeps a page that had left a deleted space, but not its deleted file`, async ({
    deploy,
  }) => {
    const deployment = await deploy({ pages: DEMO_PAGES, from, hasHost: true });
    const { folder } = deployment.programs;
    rmSync(join(folder, "provider"), { recursive: true });
    cpSync(join(folder, "backup"), join(folder, "provider"), { recursive: true });
    await startProvider(deployment, "--data", "provider");
    await runWikiCommand(deployment, "--restore", "backup", "--yes");
    const ada = await startAsAda(deployment);
    await seesMovedPage(ada, addressInDrafts);
    await expect(ada.part("space").getByRole("heading")).toHaveText(["Board"]);
    await expect(ada.editor.getByAltText(`${WIDTHS.deleted}`)).toHaveAttribute("data-state", "missing");
  });
}
