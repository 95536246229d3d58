// @vitest-environment happy-dom
/** A merge gives a value that a member wrote, in its place. Otherwise a note quotes the value. */
import type { Editor, JSONContent } from "@tiptap/core";
import { afterEach, describe, expect, it, vi } from "vitest";
import type * as Y from "yjs";
import { patch, patchWords } from "../../src/tiptap/patch.js";
import { RESTORE } from "../../src/tiptap/steps.js";
import { type Action, after, backspace, before, both, cut, erase, move, pasteAtEnd, replace, undo } from "./actions.js";
import { Member, sync } from "./member.js";
import { type Source, shown, storedPage } from "./pages.js";

const PRICES = "<p>We meet.</p><p>Lunch costs 100 euros. It is not free.</p><p>End.</p>";
const TABLE = `<p>Start.</p><table><tr><th>Name</th><th>Note</th><th>Sum</th></tr>
  <tr><td>Anna</td><td></td><td>70</td></tr><tr><td>Carl</td><td></td><td>30</td></tr></table><p>Middle.</p><p>End.</p>`;
const prices = (text: string): string => `We meet. / ${text} / End.`;
const lunch = (amount: string): string => prices(`Lunch costs ${amount} euros. It is not free.`);

vi.useFakeTimers({ toFake: ["Date", "setTimeout", "clearTimeout"] });
const members: Member[] = [];
afterEach(() => {
  for (const { editor } of members.splice(0)) editor.destroy();
  vi.clearAllTimers();
});

function join(name: string, client: number, page: Y.Doc): Member {
  members.push(new Member(name, client, page));
  return members.at(-1) as Member;
}

function restoreContent({ state: { tr }, schema, view }: Editor, json: JSONContent): void {
  patch(tr, schema.nodeFromJSON(json), patchWords);
  view.dispatch(tr.setMeta(RESTORE, true));
}

/** Replaces the characters that follow a text. */
const overwrite = (start: string, count: number, text: string) => (it: Member) => {
  const from = it.at(start).editor.state.selection.head;
  it.editor.view.dispatch(it.editor.state.tr.insertText(text, from, from + count));
};

describe.each<[Source, number]>([
  ["imported", 10],
  ["pasted", 30],
])("a page that was %s, with Ada as client %i", (source, client) => {
  function team(html: string): [Member, Member] {
    const page = storedPage(html, source);
    return [join("ada", client, page), join("ben", 20, page)];
  }

  async function merged(ada: Member, ben: Member): Promise<[page: string, notes: string]> {
    await sync(ada, ben);
    expect(ben.page.toString()).toBe(ada.page.toString());
    return [shown(ada), ada.note + ben.note];
  }

  describe.each<[string, Action]>([
    ["cuts a sentence", cut("Lunch", "euros.")],
    ["deletes the page", (it) => it.run((c) => c.selectAll().deleteSelection())],
    ["deletes the amount", erase("100")],
    ["moves a sentence", move("Lunch", "euros. ")],
  ])("Ada %s and undoes that", (_slip, slip) => {
    it.each<[string, Action, string]>([
      ["a new amount", replace("100", "75"), lunch("75")],
      ["an amount typed key by key", both(backspace("100"), (it) => it.type("7").type("5")), lunch("75")],
      ["a first digit", before("100", "2"), lunch("2100")],
      ["a word before the amount", before("100", "about "), lunch("about 100")],
      ["a deletion", erase(" euros"), prices("Lunch costs 100. It is not free.")],
    ])("and %s stays in place", async (_name, correct, expected) => {
      const [ada, ben] = team(PRICES);
      both(slip, undo)(ada);
      correct(ben);
      expect(await merged(ada, ben)).toEqual([expected, ""]);
      undo(ben);
      expect(await merged(ada, ben)).toEqual([lunch("100"), ""]);
    });
  });

  it("a correction that arrives before the undo returns with it", async () => {
    const [ada, ben] = team(PRICES);
    cut("Lunch", "euros.")(ada);
    replace("100", "75")(ben);
    await sync(ada, ben);
    undo(ada);
    expect(await merged(ada, ben)).toEqual([lunch("75"), ""]);
  });

  it("a correction that has followed a move returns with its undo, and leaves with the redo", async () => {
    const [ada, ben] = team(PRICES);
    move("Lunch", "euros.")(ada);
    replace("100", "75")(ben);
    const moved = await merged(ada, ben);
    undo(ada);
    expect(await merged(ada, ben)).toEqual([lunch("75"), ""]);
    ada.run((c) => c.redo());
    expect(await merged(ada, ben)).toEqual(moved);
  });

  it("of two amounts for one empty place, one shows, and the other can take its place", async () => {
    const [ada, ben] = team(PRICES.replace("100", "$"));
    after("$", "80")(ada);
    after("$", "90")(ben);
    const [page, noted] = await merged(ada, ben);
    expect(page).toBe(lunch(noted === "80" ? "$90" : "$80"));
    const loser = ada.note ? ada : ben;
    loser.restoreAll();
    expect(await merged(ada, ben)).toEqual([lunch(`$${noted}`), ""]);
  });

  it("a correction passes two undone cuts", async () => {
    const [ada, ben] = team(PRICES);
    both(cut("Lunch", "euros."), undo, cut("costs", "free."), undo)(ada);
    replace("100", "75")(ben);
    expect(await merged(ada, ben)).toEqual([lunch("75"), ""]);
  });

  it("text that both delete returns once both have undone that", async () => {
    const [ada, ben] = team(PRICES);
    for (const member of [ada, ben]) both(erase(" not"), undo)(member);
    expect(await merged(ada, ben)).toEqual([lunch("100"), ""]);
  });

  it.each<[string, Action]>([
    ["a cut sentence", cut("Lunch", "euros.")],
    ["a deleted sentence", erase("Lunch", "euros. ")],
    ["a deleted page", (it) => it.run((c) => c.selectAll().deleteSelection())],
    ["both ends of its paragraph", both(replace("Lunch", "Tea"), replace("free", "cheap"))],
  ])("a correction stays when a version restores %s", async (_name, slip) => {
    const [ada, ben] = team(PRICES);
    const version = ada.editor.getJSON();
    slip(ada);
    restoreContent(ada.editor, version);
    replace("100", "75")(ben);
    expect(await merged(ada, ben)).toEqual([lunch("75"), ""]);
  });

  it.each<[string, Action, number]>([
    ["sentence", erase("Lunch", "euros. "), 5],
    ["amount", erase("100"), 5],
    ["amount", erase("100"), 40],
    ["digit", overwrite("costs ", 1, "2"), 40],
  ])("a correction shows or gets a note when a later visit restores its %s", async (_name, slip, later) => {
    const [ada, ben] = team(PRICES);
    const version = ada.editor.getJSON();
    slip(ada);
    const visit = join("ada", later, ada.doc);
    restoreContent(visit.editor, version);
    replace("100", "75")(ben);
    expect([
      [lunch("100"), "75"],
      [lunch("75"), "100"],
    ]).toContainEqual(await merged(visit, ben));
  });

  it.each<[string, Action, Action, string[]]>([
    ["replace it", replace("100", "80"), replace("100", "90"), ["80", "90"]],
    ["retype it", both(backspace("100"), (it) => it.type("8").type("0")), overwrite("costs ", 2, "9"), ["80", "90"]],
    ["change different digits", overwrite("costs ", 1, "2"), overwrite("costs 10", 1, "5"), ["105", "200"]],
    ["add a digit", after("100", "0"), before("100", "1"), ["1000", "1100"]],
    ["delete a digit", overwrite("costs 10", 1, ""), after("100", ".50"), ["10", "100.50"]],
  ])(
    "of two members who %s, one amount shows, and the other can take its place",
    async (_name, own, other, amounts) => {
      const [ada, ben] = team(PRICES);
      own(ada);
      other(ben);
      const [page, noted] = await merged(ada, ben);
      expect(amounts).toContain(noted);
      expect(page).toBe(lunch(amounts.find((it) => it !== noted) ?? ""));
      const loser = ada.note ? ada : ben;
      loser.restoreAll();
      expect(await merged(ada, ben)).toEqual([lunch(noted), ""]);
    },
  );

  it("an amount that is put back into a rewritten phrase stays apart from its words", async () => {
    const [ada, ben] = team(PRICES);
    replace("100 euros", "80 or 85")(ada);
    replace("100", "90")(ben);
    await sync(ada, ben);
    ben.restoreAll();
    expect((await merged(ada, ben))[0]).toMatch(/costs (90 80 or 85|80 or 85 90)\./);
  });

  const addRow: Action = (it) =>
    it
      .at("70")
      .run((c) => c.addRowAfter())
      .at("70")
      .press("Tab")
      .type("Bea")
      .press("Tab")
      .press("Tab")
      .type("5");
  const addColumn: Action = (it) =>
    it
      .at("Sum")
      .run((c) => c.addColumnAfter())
      .at("70")
      .press("Tab")
      .type("paid");
  it("two answers in one empty cell do not run together", async () => {
    const [ada, ben] = team(TABLE);
    ada.at("Anna").press("Tab").type("yes");
    ben.at("Anna").press("Tab").type("no");
    const [page, noted] = await merged(ada, ben);
    expect(page + noted).toMatch(/yes.+no|no.+yes/);
  });

  const HEAD = "|Name|Note|Sum|";

  describe.each<[string, Action, string]>([
    ["a row", addRow, `${HEAD} / |Anna||70| / |Bea||5| / |Carl||30|`],
    ["a column", addColumn, `${HEAD}| / |Anna||70|paid| / |Carl||30||`],
    ["a filled cell", (it) => it.at("Anna").press("Tab").type("late"), `${HEAD} / |Anna|late|70| / |Carl||30|`],
    ["a row and a sum", both(addRow, replace("30", "35")), `${HEAD} / |Anna||70| / |Bea||5| / |Carl||35|`],
  ])("%s", (_name, write, table) => {
    it.each([false, true])(
      "follows a moved table, and its undo (received before the paste: %s)",
      async (isReceived) => {
        const [ada, ben] = team(TABLE);
        write(ben);
        const clipboard = cut("Start.", "Middle.")(ada);
        if (isReceived) await sync(ada, ben);
        pasteAtEnd(ada, clipboard);
        expect(await merged(ada, ben)).toEqual([`End. / Start. / ${table} / Middle.`, ""]);
        undo(ada);
        expect(await merged(ada, ben)).toEqual([`Start. / ${table} / Middle. / End.`, ""]);
      },
    );
  });
});
