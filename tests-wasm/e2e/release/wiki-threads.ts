/** The `wiki-threads` fixture: a team wiki with threads, a picture that was uploaded twice, and a deleted space. */
import { renameSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Locator } from "@playwright/test";
import type { Editor } from "@tiptap/core";
import { DEMO_PAGES } from "../support/pages.js";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { addImage, call, createSpace, MOVE, moveTo, seesImage } from "../support/wiki-spaces.js";
import { startProvider } from "./cluster.js";
import type { Deploy } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { readFolder } from "./folder.js";
import { browserBytes, profileIn } from "./stored.js";
import { joinWiki, runWikiCommand, startWikiServer } from "./team-wiki.js";

/** Both paragraphs of "Rent" end with it. Only the anchor says that the second is meant. */
export const QUOTE = "the rent";
export const REPLY_DRAFT = "An unsent reply.";
export const MOVED_TEXT = "We close the Oslo office.";
/** The pictures, by their widths. */
export const WIDTHS = { uploadedTwice: 11, deleted: 12 };

export type WikiThreadsExpected = Awaited<ReturnType<typeof captureWikiThreads>>;

export const thread = (member: Member, text: string): Locator => member.part("thread").filter({ hasText: text });

export const inTree = (member: Member, title: string): Locator =>
  member.part("tree").getByTitle(title, { exact: true });

/** Deletes the only file of the open page for good. */
export async function deleteFile(member: Member): Promise<void> {
  await member.menu("delete-files");
  await member.part("page-files").getByTestId("delete-file").click();
  await member.part("accept").click();
  await expect(member.part("page-files")).toHaveText("None.", MOVE);
  await member.closeDialogs();
}

async function beginReply(member: Member, to: string, text: string): Promise<void> {
  await thread(member, to).getByTestId("comment-reply").click();
  await member.page.keyboard.insertText(text);
  await expect(member.part("comment-reply-text")).toHaveValue(text);
}

/** Selects the quote before the caret. */
async function selectQuote({ page, editor }: Member): Promise<void> {
  for (const _ of QUOTE) await page.keyboard.press("Shift+ArrowLeft");
  // The editor reads the browser's selection in a later task.
  const length = (root: HTMLElement & { editor: Editor }): number => {
    const { from, to } = root.editor.state.selection;
    return to - from;
  };
  await expect.poll(() => editor.evaluate(length)).toBe(QUOTE.length);
}

/** Ben has read the first thread of "Rent", and has not read that of "Menu". */
async function discuss(ada: Member, ben: Member): Promise<void> {
  await ada.addPage("Rent", `We pay ${QUOTE}`);
  await ada.write(`They pay ${QUOTE}`);
  await selectQuote(ada);
  await ada.comment("Which rent?");
  await ada.comment("Settled already.");
  await thread(ada, "Settled").getByTestId("comment-done").click();

  await ben.open("Rent");
  await expect(ben.part("thread-count")).toContainText("1 open thread");
  await ben.part("thread-count").click();
  await beginReply(ben, "Which rent?", "The office's.");
  await ben.part("comment-reply-add").click();
  await expect(thread(ada, "Which rent?").getByTestId("comment")).toHaveCount(2);
  await beginReply(ben, "Which rent?", REPLY_DRAFT);
  await ben.open("Welcome");
  await ada.addPage("Menu", "Soup on Monday.");
  await ada.comment("Which soup?");
  await expect(inTree(ben, "Menu")).toHaveAttribute("data-unread", "1");
}

/** Neither browser knows of the other's upload. */
async function uploadTwice(members: Member[]): Promise<void> {
  for (const member of members) {
    await member.open("Welcome");
    await member.sees("For everybody.");
    await member.verified();
    await member.context.setOffline(true);
  }
  for (const member of members) {
    await addImage(member, WIDTHS.uploadedTwice);
    await seesImage(member, WIDTHS.uploadedTwice);
  }
  for (const member of members) await member.context.setOffline(false);
  for (const member of members) await member.verified();
}

export async function captureWikiThreads(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: DEMO_PAGES, hasHost: true });
  const { folder } = deployment.programs;
  const host = await startProvider(deployment, "--data", "provider");
  const server = await startWikiServer(deployment);
  const ada = await joinWiki(await deployment.otherBrowser(), "Ada", /\S+#invite=\S+/.exec(server.output)[0]);
  await ada.addPage("Welcome", "For everybody.");
  const ben = await joinWiki(deployment.page, "Ben", await ada.invite());
  const token = await ada.token();
  await discuss(ada, ben);
  await uploadTwice([ada, ben]);
  await expect.poll(() => deployment.readRemains("access", token), MOVE).toMatchObject({ files: 2 });

  // The backup has the page and its picture only in a space that is deleted afterwards.
  const drafts = await createSpace(ada, "Drafts");
  const board = await createSpace(ada, "Board");
  await ada.addPage("Gecko", MOVED_TEXT);
  await addImage(ada, WIDTHS.deleted);
  await seesImage(ada, WIDTHS.deleted);
  await ada.verified();
  await moveTo(ada, "Drafts");
  await expect(ada.part("crumbs")).toContainText("Drafts");
  await ada.verified();
  const addressInDrafts = ada.page.url();
  const backup = JSON.parse(await runWikiCommand(deployment, "--backup"));
  renameSync(resolve(folder, backup.folder), join(folder, "backup"));
  await moveTo(ada, "Board");
  await seesImage(ada, WIDTHS.deleted);
  await ada.verified();
  await deleteFile(ada);
  expect((await call(ada, "DELETE", `spaces/${drafts}`)).ok).toBe(true);
  await ada.verified();

  const home = await deployment.readRemains("access", token);
  for (const field of ["uploads", "anchor", "replyTo", "isDone"]) expect(home.text.includes(field), field).toBe(true);
  const moved = await deployment.readRemains(`spaces/${board}/access`, token);
  expect(moved.text.includes("formerLanes")).toBe(true);
  await ada.context.close();
  await ben.verified();

  const expected = { addressInDrafts };
  await saveBrowser(fixture, ben.page, deployment.origin);
  await server.end();
  await host.end("SIGTERM");
  deployment.save(fixture, ["provider", "wiki", "backup"], expected);
  const roster = JSON.parse(Buffer.from(readFolder(join(fixture, "wiki"))["team.json"]).toString());
  expect(Object.keys(roster.deletedSpaces[0].forwardings)).toHaveLength(1);
  expect(roster.deletions).toContainEqual(expect.objectContaining({ formerLanes: expect.any(Array) }));
  expect(browserBytes(fixture).toString()).toMatch(/"threads":\[\["/);
  expect(Object.keys(profileIn(fixture).localStorage).join()).toContain(" draft ");
  return expected;
}
