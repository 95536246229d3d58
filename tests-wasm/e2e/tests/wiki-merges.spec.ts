/** The history has all deleted text, and a merge makes no value that nobody wrote. */
import type { Editor } from "@tiptap/core";
import { FULL } from "../../support/machine.mjs";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { test as base } from "../support/wiki-team.js";

base.skip(!FULL, "runs with --full");

const test = base.extend<{ pair: [ada: Member, ben: Member] }>({
  pair: async ({ team }, use) => {
    const ada = await team.join("Ada", team.ownerLink);
    await use([ada, await team.join("Ben", await ada.invite())]);
  },
});

type EditorElement = HTMLElement & { editor: Editor };

/** The text without the teammates' carets. */
const textOf = ({ editor }: Member): Promise<string> =>
  editor.evaluate((it: EditorElement) => it.editor.getText({ blockSeparator: " " }).replace(/\s+/g, " ").trim());

async function allSee(members: Member[], text: string): Promise<void> {
  for (const member of members) await expect.poll(() => textOf(member)).toBe(text);
}

/** Selects from the start of one text to the end of another. */
async function select({ editor }: Member, first: string, last = first): Promise<void> {
  await editor.evaluate(
    ({ editor }: EditorElement, [first, last]) => {
      const range = { from: 0, to: 0 };
      editor.state.doc.descendants(({ text }, at) => {
        if (text?.includes(first)) range.from = at + text.indexOf(first);
        if (text?.includes(last)) range.to = at + text.indexOf(last) + last.length;
      });
      editor.view.focus();
      editor.commands.setTextSelection(range);
    },
    [first, last] as const,
  );
}

async function replace(member: Member, old: string, text: string): Promise<void> {
  await select(member, old);
  await member.page.keyboard.type(text);
}

async function share([ada, ben]: [Member, Member], title: string, html: string): Promise<void> {
  await ada.addPage(title);
  await ada.paste({ "text/html": html });
  await ada.verified();
  await ben.part("tree").getByText(title).click();
  await allSee([ben], await textOf(ada));
}

/** Ben is offline during the edits. */
async function apart([ada, ben]: [Member, Member], edits: () => Promise<void>): Promise<void> {
  await ben.context.setOffline(true);
  await expect(ben.part("badge")).toContainText("Offline");
  await edits();
  await ada.verified();
  await ben.context.setOffline(false);
  await ben.verified();
}

/** The one member who has a note. */
async function noted(pair: Member[]): Promise<Member> {
  const counts = (): Promise<number[]> => Promise.all(pair.map((it) => it.part("displaced").count()));
  await expect.poll(async () => (await counts()).sort()).toEqual([0, 1]);
  return pair[(await counts()).indexOf(1)] as Member;
}

test("text that is deleted key by key can be restored, also a teammate's", async ({ pair }) => {
  const [ada, ben] = pair;
  await share(pair, "Door", "<p>Access.</p>");
  await ada.write("Ask Kim.");
  await allSee(pair, "Access. Ask Kim.");
  await ben.write("Code 4711");
  await allSee(pair, "Access. Ask Kim. Code 4711");
  await ada.page.keyboard.press("Control+End");
  for (const _ of "Ask Kim. Code 4711") await ada.page.keyboard.press("Backspace");
  await ada.page.keyboard.type("Room 12");
  await ada.page.keyboard.press("Backspace");
  await allSee(pair, "Access. Room 1");
  await ada.verified();

  await ben.menu("history");
  await expect(ben.part("version-preview")).toHaveText(/Ask Kim\.Code 4711.*corrected after this version: Room 12$/);
  await look(ben.page, "history-slips");
  await ben.page.getByRole("button", { name: "Restore this version" }).click();
  await allSee(pair, "Access. Ask Kim. Code 4711");
});

test("a note offers each of three rival values by itself", async ({ pair }) => {
  const [ada, ben] = pair;
  await share(pair, "Trip", "<p>Start.</p><p>We meet on 03-14 at 10:30 and pay 95 euros.</p><p>End.</p>");
  await apart(pair, async () => {
    await replace(ben, "03-14", "03-20");
    await replace(ben, "10:30", "11:00");
    await replace(ben, "95", "120");
    await replace(ada, "on 03-14 at 10:30 and pay 95 euros", "online");
  });
  const note = ben.part("displaced");
  await expect(note.locator("q")).toHaveText(["03-20", "11:00", "120"]);
  await look(ben.page, "three-values");
  await note.getByRole("button", { name: "Dismiss" }).first().click();
  await expect(note.locator("q")).toHaveText(["11:00", "120"]);
  await ben.part("put-back").last().click();
  await expect(note.locator("q")).toHaveText(["11:00"]);
  await expect.poll(() => textOf(ada)).toMatch(/^Start\. We meet (online 120|120 online)\. End\.$/);
  await ben.part("put-back").click();
  await expect(note).toBeHidden();
  await expect.poll(() => textOf(ada)).toMatch(/^Start\. We meet (online )?11:00 120( online)?\. End\.$/);
});

test("an offline correction survives a teammate's undo, and a restore from the history", async ({ pair }) => {
  const [ada, ben] = pair;
  await share(pair, "Trip", "<p>We meet.</p><p>Lunch costs 40 euros.</p><p>Bring forms.</p>");
  await apart(pair, async () => {
    await replace(ben, "40", "75");
    await select(ada, "Lunch", "euros.");
    await ada.page.keyboard.press("Control+x");
    await allSee([ada], "We meet. Bring forms.");
    await ada.page.keyboard.press("Control+z");
  });
  await allSee(pair, "We meet. Lunch costs 75 euros. Bring forms.");

  await apart(pair, async () => {
    await replace(ben, "75", "90");
    await select(ada, "Lunch", "euros.");
    await ada.page.keyboard.press("Backspace");
    await ada.menu("history");
    await ada.page.getByRole("button", { name: "Restore this version" }).click();
  });
  await allSee(pair, "We meet. Lunch costs 90 euros. Bring forms.");
  for (const member of pair) await expect(member.part("note")).toBeHidden();
});

test("of two amounts or titles one shows, and the other can be put in its place", async ({ pair }) => {
  const [ada, ben] = pair;
  await share(pair, "Costs", "<p>We pay 100 euros.</p>");
  await apart(pair, async () => {
    await replace(ada, "100", "80");
    await replace(ben, "100", "90");
  });
  const payer = await noted(pair);
  await allSee(pair, `We pay ${payer === ada ? 90 : 80} euros.`);
  await payer.part("put-back").click();
  await allSee(pair, `We pay ${payer === ada ? 80 : 90} euros.`);

  const titleBy = (member: Member): string => (member === ada ? "Budget" : "Roadmap");
  await apart(pair, async () => {
    for (const member of pair) {
      await member.menu("rename");
      await member.page.keyboard.type(titleBy(member));
    }
  });
  const namer = await noted(pair);
  for (const member of pair) await expect(member.part("title")).toHaveValue(titleBy(namer === ada ? ben : ada));
  await expect(namer.part("displaced").locator("q")).toHaveText(titleBy(namer));
  await look(namer.page, "lost-title");
  await namer.part("put-back").click();
  for (const member of pair) await expect(member.part("title")).toHaveValue(titleBy(namer));
  await expect(namer.part("note")).toBeHidden();
});

test("a new row follows a table that a teammate moves", async ({ pair }) => {
  const [ada, ben] = pair;
  const table = "<table><tr><th>Name</th><th>Sum</th></tr><tr><td>Anna</td><td>70</td></tr></table>";
  await share(pair, "Sums", `<p>Start.</p>${table}<p>Middle.</p><p>End.</p>`);
  await apart(pair, async () => {
    await select(ben, "70");
    for (const text of ["Bea", "5"]) {
      await ben.page.keyboard.press("Tab");
      await ben.page.keyboard.type(text);
    }
    await select(ada, "Start.", "Middle.");
    await ada.page.keyboard.press("Control+x");
    await ada.write("");
    await ada.page.keyboard.press("Control+v");
  });
  await allSee(pair, "End. Start. Name Sum Anna 70 Bea 5 Middle.");
  for (const member of pair) {
    await expect(member.editor.locator("table")).toHaveCount(1);
    await expect(member.part("note")).toBeHidden();
  }
});

test("a member is told of pages that were archived while they wrote offline", async ({ pair }) => {
  const [ada, ben] = pair;
  await ada.addPage("Home", "Welcome.");
  await share(pair, "Projects", "<p>All projects.</p>");
  const addBelow = async (): Promise<void> => {
    await ben.menu("add-below");
    await expect(ben.part("title")).toBeFocused();
    await ben.page.keyboard.type("Bridge\nIt opens in May.");
  };
  await apart(pair, async () => {
    await addBelow();
    await ben.part("tree").getByText("Home").click();
    await ada.menu("archive-page");
  });
  await expect(ben.part("archived-unseen")).toContainText("Bridge is in the archive, because Projects above it");
  await ben.page.reload();
  await expect(ben.part("archived-unseen")).toBeVisible();
  await look(ben.page, "archived-unseen");
  await ben.part("restore-unseen").click();
  await expect(ben.part("note")).toBeHidden();
  await ada.part("tree").getByText("Bridge").click();
  await ada.sees("It opens in May.");

  await ben.part("tree").getByText("Bridge").click();
  await apart(pair, async () => {
    await ben.write("Or in June.");
    await ben.part("tree").getByText("Home").click();
    await ada.menu("archive-page");
  });
  await expect(ben.part("archived-unseen")).toContainText("because it was archived while you wrote");
  await ben.page.getByRole("button", { name: "Dismiss" }).click();
  for (const member of pair) await expect(member.part("note")).toBeHidden();
});
