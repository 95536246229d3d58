/** A comment starts a thread: replies, closing, marked quotes, and what each member has not read. */
import type { Locator } from "@playwright/test";
import type { Editor } from "@tiptap/core";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { call, createGuestLink, createSpace, fillPage, moveTo } from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

const MARK = "mark.quoted";
const marks = (member: Member): Locator => member.editor.locator(MARK);
const markedText = async (member: Member): Promise<string> => (await marks(member).allTextContents()).join("");
const inTree = (member: Member, name: string): Locator => member.part("tree").getByTitle(name, { exact: true });
const thread = (member: Member, text: string): Locator => member.part("thread").filter({ hasText: text });

/** Selects the last `length` characters of a paragraph. */
async function commentOn(member: Member, paragraph: string, length: number, text: string): Promise<void> {
  await member.editor.getByText(paragraph).click();
  await member.page.keyboard.press("End");
  for (let key = 0; key < length; key++) await member.page.keyboard.press("Shift+ArrowLeft");
  // The editor reads the browser's selection in a later task.
  const selected = (root: HTMLElement & { editor: Editor }): number =>
    root.editor.state.selection.to - root.editor.state.selection.from;
  await expect.poll(() => member.editor.evaluate(selected)).toBe(length);
  await member.comment(text);
}

async function reply(member: Member, to: string, text: string): Promise<void> {
  await thread(member, to).getByTestId("comment-reply").click();
  await member.page.keyboard.insertText(text);
  await member.part("comment-reply-add").click();
}

test("a thread has replies, marks its quote, and closes with one action", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Rent", "We pay the rent");
  await ada.write("They pay the rent");
  await commentOn(ada, "They pay", 8, "Which rent?");
  await ada.comment("Another matter.");
  const ben = await team.join("Ben", await ada.invite());
  await expect(ben.editor.locator("p").last().locator(MARK)).toHaveText("the rent");
  await expect(marks(ben)).toHaveCount(1);

  await test.step("the mark follows edits, and leads to its thread", async () => {
    await marks(ben).click();
    await look(ben.page, "thread-offer");
    await ben.page.getByRole("button", { name: "Show the thread" }).click();
    await expect(ben.part("comment").first()).toBeFocused();
    await ada.editor.getByText("They pay").click();
    await ada.page.keyboard.press("End");
    for (let key = 0; key < 4; key++) await ada.page.keyboard.press("ArrowLeft");
    await ada.page.keyboard.type("whole ");
    await expect.poll(() => markedText(ben)).toBe("the whole rent");
  });

  await test.step("an unsent reply outlasts a reload", async () => {
    await thread(ben, "Which rent?").getByTestId("comment-reply").click();
    await ben.page.keyboard.insertText("The office's.");
    await ben.page.reload();
    await expect(ben.part("comment-reply-text")).toHaveValue("The office's.");
    await look(ben.page, "thread-reply");
    await ben.part("comment-reply-add").press("Enter");
    await expect(thread(ben, "Which rent?").getByTestId("comment-reply")).toBeFocused();
    await expect(thread(ada, "Which rent?").getByTestId("comment")).toContainText([
      /Ada verified/,
      /Ben verified.*office/,
    ]);
    await expect(ada.part("thread-count")).toHaveText("2 open threads, 1 unread");
    await look(ada.page, "threads");
  });

  await test.step("closing hides the replies and the mark, but not a reply that was written offline", async () => {
    await ben.context.setOffline(true);
    await reply(ben, "Which rent?", "And the garage's.");
    await thread(ada, "Which rent?").getByTestId("comment-done").click();
    await expect(ada.part("comment")).toContainText(["Another matter."]);
    await expect(ada.part("comment")).toHaveCount(1);
    await expect(marks(ada)).toHaveCount(0);
    await ben.context.setOffline(false);
    await expect(thread(ada, "Which rent?").getByTestId("comment")).toHaveCount(3);
    await expect.poll(() => markedText(ada)).toBe("the whole rent");
  });

  await test.step("a reply to a comment that is deleted meanwhile is kept", async () => {
    await thread(ben, "Another").getByTestId("comment-reply").click();
    await ben.page.keyboard.insertText("Half a thought");
    await thread(ada, "Another").getByTestId("comment-delete").click();
    await ada.part("accept").click();
    await expect(ben.part("comment-text")).toHaveValue("Half a thought");
  });
});

test("the tree and the page's top show the open threads that a member has not read", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Start", "Welcome");
  await ada.addPage("Handbook", "Rules");
  await ada.menu("add-below");
  await fillPage(ada, "Leave", "");
  await ada.paste({ "text/html": "<p>A line.</p>".repeat(60) });
  const cy = await team.join("Cy", await ada.invite("reader"));
  await ada.comment("Is this current?");
  await ada.comment("Settled already.");
  await expect(inTree(cy, "Handbook")).toHaveAccessibleDescription("2 unread threads");
  await thread(ada, "Settled").getByTestId("comment-done").click();
  await expect(inTree(cy, "Handbook")).toHaveAccessibleDescription("1 unread thread");
  await expect(ada.part("thread-count")).toHaveText("1 open thread");
  await expect(ada.page.locator("[data-unread]"), "one's own comments").toHaveCount(0);

  await test.step("the index of an earlier release, which has no threads, gets them", async () => {
    await expect(cy.page.locator("body")).toHaveAttribute("data-open-pages", "1", { timeout: 90_000 });
    await cy.page.evaluate(async () => {
      const result = <T>(request: IDBRequest<T>) =>
        new Promise<T>((resolve) => request.addEventListener("success", () => resolve(request.result)));
      const index = (await indexedDB.databases()).find(({ name }) => name.endsWith("-pages"));
      const database = await result(indexedDB.open(index.name));
      const store = database.transaction("summaries", "readwrite").objectStore("summaries");
      for (const { threads: _, ...row } of await result(store.getAll())) store.put(row, row.page);
      await new Promise((resolve) => store.transaction.addEventListener("complete", resolve));
    });
    await cy.page.reload();
    await expect(inTree(cy, "Handbook")).toHaveAttribute("data-unread", "1");
  });

  await test.step("the count outlasts the closing of the page, and a reload offline", async () => {
    await expect(cy.page.locator("body")).toHaveAttribute("data-open-pages", "1", { timeout: 90_000 });
    await expect(cy.page.locator("body")).toHaveAttribute("data-offline", "ready");
    await cy.context.setOffline(true);
    await cy.page.reload();
    await inTree(cy, "Handbook").click();
    await expect(inTree(cy, "Leave")).toHaveAttribute("data-unread", "1");
    await expect(inTree(cy, "Handbook")).not.toHaveAttribute("data-unread");
  });

  await test.step("opening a long page does not read its threads, but going to them does", async () => {
    await inTree(cy, "Leave").click();
    await cy.editor.locator("p").first().click();
    await expect(cy.part("thread-count")).toHaveText("1 open thread, 1 unread");
    await look(cy.page, "unread");
    await cy.part("thread-count").click();
    await expect(cy.part("comment-new")).toBeInViewport();
    await expect(cy.part("comment-reply"), "a reader cannot reply").toBeHidden();
    await expect(cy.page.locator("[data-unread]")).toHaveCount(0);
  });

  await test.step("the member's other device knows it, and a reply is unread again", async () => {
    const sent = cy.page.waitForResponse((it) => it.url().endsWith("read-comments") && it.status() === 204);
    await cy.context.setOffline(false);
    await sent;
    const phone = await team.open(await cy.deviceLink());
    await phone.open("Leave");
    await expect(phone.part("thread-count")).toHaveText("1 open thread");
    await reply(ada, "current", "I will check.");
    await expect(phone.part("thread-count")).toHaveText("1 open thread, 1 unread");
    await expect(inTree(phone, "Leave")).toHaveAttribute("data-unread", "1");
    expect(await (await call(ada, "GET", "read-comments")).json()).toEqual({ ids: [] });
    expect((await call(ada, "POST", "read-comments", { ids: ["no id"] })).status).toBe(400);
  });
});

test("threads outlast a move and an export, and a guest gets none", async ({ team, visit }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Rent", "We pay the rent");
  await ada.write("They pay the rent");
  await commentOn(ada, "They pay", 8, "Which rent?");
  const ben = await team.join("Ben", await ada.invite());
  await reply(ben, "Which rent?", "The office's.");
  const isWhole = async (): Promise<void> => {
    await expect(ada.part("thread").getByTestId("comment")).toContainText(["Which rent?", "The office's."]);
    await expect(ada.editor.locator("p").last().locator(MARK)).toHaveText("the rent");
    await expect(ada.part("thread-count")).toHaveText("1 open thread");
  };
  await expect(ada.part("thread-count")).toContainText("1 unread");
  await ada.part("thread-count").click();

  const guest = await visit(await createGuestLink(ada));
  await guest.sees("They pay the rent");
  await expect(guest.page.locator("mark, .thread, .thread-count")).toHaveCount(0);
  expect(await guest.page.content()).not.toMatch(/Which rent|office/);

  await createSpace(ada, "Board");
  await ada.open("Rent");
  await moveTo(ada, "Board");
  await expect(ada.part("crumbs")).toContainText("Board");
  await isWhole();

  const [download] = await Promise.all([ada.page.waitForEvent("download"), ada.menu("export-all")]);
  const zip = test.info().outputPath("board.zip");
  await download.saveAs(zip);
  await createSpace(ada, "Copy");
  await ada.choose(ada.part("first-import"), zip);
  await expect(ada.part("crumbs")).toHaveText("CopyRent");
  await isWhole();
});

test("a reply is unread for the asker although its writer has closed the thread", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Rent", "We pay the rent");
  await ada.comment("Which rent?");
  await ada.addPage("Menu", "Soup");
  const ben = await team.join("Ben", await ada.invite());
  await ben.open("Rent");
  await reply(ben, "Which rent?", "The office's.");
  await thread(ben, "Which rent?").getByTestId("comment-done").click();
  await expect(ben.part("thread")).toHaveCount(0);
  await ben.verified();
  await expect(inTree(ada, "Rent")).toHaveAccessibleDescription("1 unread thread");
  await inTree(ada, "Rent").click();
  await expect(ada.part("thread-count")).toHaveText("1 unread resolved thread");
  await expect(ada.part("comment").last()).toContainText(/New.*The office's/);
  await look(ada.page, "resolved-unread");
  await ada.part("thread-count").click();
  await expect(ada.page.locator("[data-unread]")).toHaveCount(0);
  await expect(ada.part("comment").last()).toBeVisible();
  for (const title of ["Menu", "Rent"]) await inTree(ada, title).click();
  await expect(ada.part("show-resolved")).toHaveText("Show resolved (1)");
  await expect(ada.part("thread")).toHaveCount(0);
});

test("a thread finds its words in a restored version, and a page's export keeps it", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Rent", "We pay the rent");
  await ada.write("They pay the rent");
  await commentOn(ada, "They pay", 8, "Which rent?");
  const ben = await team.join("Ben", await ada.invite());
  await expect(marks(ben)).toHaveCount(1);
  await ben.editor.click();
  await ben.page.keyboard.press("Control+A");
  await ben.page.keyboard.insertText("Nothing");
  await ada.sees("Nothing");
  await expect(marks(ada)).toHaveCount(0);
  await ada.menu("history");
  await ada.page.getByRole("button", { name: "Restore this version" }).click();
  const isMarked = async (member: Member): Promise<void> => {
    await expect(member.editor.locator("p").last().locator(MARK)).toHaveText("the rent");
    await expect(marks(member)).toHaveCount(1);
  };
  for (const member of [ada, ben]) await isMarked(member);
  await expect(ben.part("comment")).toContainText("Ada verified");

  const [download] = await Promise.all([ada.page.waitForEvent("download"), ada.menu("export")]);
  const zip = test.info().outputPath(download.suggestedFilename());
  await download.saveAs(zip);
  await expect(ada.part("note")).toContainText("Its comments are in wiki.json");
  await createSpace(ada, "Copy");
  await ada.choose(ada.part("first-import"), zip);
  await expect(ada.part("crumbs")).toHaveText("CopyRent");
  await expect(ada.part("comment")).toContainText("Which rent?");
  await isMarked(ada);
});
