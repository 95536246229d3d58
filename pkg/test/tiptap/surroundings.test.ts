// @vitest-environment happy-dom
/** Ben writes in text that Ada cuts, moves or deletes. His words follow it, or he gets a note. */
import { afterEach, describe, expect, it, vi } from "vitest";
import { Causality } from "../../src/tiptap/causality.js";
import {
  type Action,
  after,
  backspace,
  before,
  below,
  both,
  cut,
  erase,
  move,
  pasteAtEnd,
  replace,
  undo,
} from "./actions.js";
import { Member, sync } from "./member.js";
import { type Source, shown, storedPage } from "./pages.js";

const PROSE = "<p>We meet in Oslo. Bring <b>all</b> forms. Be early</p><p>End.</p>";
const SECTIONS = `<h2>Yes</h2><ul><li>pens</li></ul><h2>No</h2><ul><li>yacht</li><li>piano</li></ul>
  <h2>Open</h2><p>Ask Kim.</p><p>Call Lee.</p><h2>Rest</h2><p>End.</p>`;
const TABLE = "<table><tr><th>Name</th><th>Sum</th></tr><tr><td>Anna Berg</td><td>70</td></tr></table><p>End.</p>";

vi.useFakeTimers({ toFake: ["Date", "setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
const members: Member[] = [];
afterEach(() => {
  for (const { editor } of members.splice(0)) editor.destroy();
  vi.clearAllTimers();
});

const bold = (text: string) => (it: Member) => it.select(text).run((c) => c.toggleBold());
const heading = (text: string, level: 2 | 3) => (it: Member) => it.at(text).run((c) => c.toggleHeading({ level }));
const FIRST = "We meet in Oslo. ";
const paris = replace("Oslo", "Paris");
const subitem: Action = (it) => below("yacht", "sail")(it).press("Tab");
const table: Action = (it) =>
  it
    .at("Kim.")
    .run((c) => c.insertTable({ rows: 1, cols: 1 }))
    .type("cell");

type Row<Text = string> = [name: string, html: string, ada: Action, ben: Action, expected: Text];

const WITHOUT_NOTE: Row<string | RegExp>[] = [
  ["a correction follows its sentence", PROSE, move(FIRST), paris, "End. / We meet in Paris."],
  ["an insertion follows", PROSE, move(FIRST), after("meet", " soon"), "End. / We meet soon in"],
  ["two edits follow", PROSE, move(FIRST), both(paris, replace("We", "They")), "End. / They meet in Paris."],
  ["a prefix follows", PROSE, move(FIRST), before("We", "So: "), "End. / So: We"],
  ["a sentence's start follows", PROSE, move("Bring", "forms. "), before("Bring", "Do "), "End. / Do Bring"],
  ["a sentence's end follows", PROSE, move("Be early"), after("early", " too"), "End. / Be early too"],
  ["a new last word follows", PROSE, move("Bring", "forms."), replace("forms.", "ink."), "End. / Bring **all** ink."],
  ["bold text follows", PROSE, move("Bring", "forms."), after("all", " six"), "End. / Bring **all six** forms."],
  ["a replacement follows its word", PROSE, move("Oslo"), paris, "End. / Paris"],
  ["an ending follows its word", PROSE, move("Oslo"), after("Oslo", "fjord"), "End. / Oslofjord"],
  ["a new mark follows", PROSE, move(FIRST), bold("Oslo"), "End. / We meet in **Oslo**."],
  ["a mark follows two moves", PROSE, both(move(FIRST), move("in Oslo.")), bold("Oslo"), "End. / in **Oslo**."],
  ["a cleared mark follows", PROSE, move("Bring", "forms."), bold("all"), "End. / Bring all forms."],
  ["an undone mark does not follow", PROSE, move(FIRST), both(bold("Oslo"), undo), "End. / We meet in Oslo."],
  ["a new heading follows", SECTIONS, move("Open", "Lee."), heading("Kim", 3), "Open / ### Ask Kim. / Call"],
  ["a deletion follows", PROSE, move(FIRST), erase(" in Oslo"), "End. / We meet."],
  ["a correction follows two moves", PROSE, both(move(FIRST), move("in Oslo.")), paris, "End. / in Paris."],
  ["a correction follows a rewritten move", PROSE, both(move(FIRST), replace("We", "I")), paris, "I meet in Paris."],
  ["words follow a cut across blocks", SECTIONS, move("Kim", "Call"), after("Kim", " Wu"), "End. / Kim Wu."],
  ["words follow out of a cell", TABLE, move("na Berg"), after("Anna", " K."), "End. / na K. Berg"],
  ["an item follows its section", SECTIONS, move("No", "piano"), below("yacht", "jet"), "- yacht / - jet / - piano"],
  ["a last item follows", SECTIONS, move("No", "piano"), below("piano", "jet"), "- piano / - jet"],
  ["an item follows its list", SECTIONS, move("yacht", "piano"), below("piano", "jet"), "- piano / - jet"],
  ["two items follow", SECTIONS, move("No", "piano"), both(below("yacht", "1"), below("1", "2")), "1 / - 2 / - piano"],
  ["a subitem follows", SECTIONS, move("No", "piano"), subitem, "- yacht /   - sail / - piano"],
  ["an introduction follows", SECTIONS, move("No", "piano"), below("No", "Why"), "No / Why / - yacht"],
  ["a paragraph follows", SECTIONS, move("Open", "Lee."), below("Kim.", "Wait."), "Kim. / Wait. / Call"],
  ["a last paragraph follows", SECTIONS, move("Open", "Lee."), below("Lee.", "Wait."), "Lee. / Wait."],
  ["the next sentence's start stays", PROSE, move(FIRST), before("Bring", "Do "), "Do Bring"],
  ["a word beside a deleted one stays", PROSE, erase(" in Oslo"), after("meet", " soon"), "We meet soon. Bring"],
  ["a word beside a replaced one stays", PROSE, paris, before("Oslo", "old "), "in old Paris."],
  ["words after a fixed typo stay", PROSE, backspace("y"), after("early", " too"), "Be earl too"],
  ["words in restored text stay", PROSE, both(erase(FIRST), undo), after("meet", " soon"), "We meet soon in"],
  ["an item beside a deleted one stays", SECTIONS, erase("piano"), below("piano", "jet"), "- jet / ## Open"],
  ["an item beside a moved one stays", SECTIONS, move("piano"), below("piano", "jet"), /- jet[ /-]+## Open/],
  ["an item beside a rewritten one stays", SECTIONS, replace("pens", "ink"), below("pens", "x"), "- ink / - x"],
  ["an item above a moved section stays", SECTIONS, move("No", "piano"), below("pens", "ink"), "- pens / - ink"],
  ["text below a renamed heading stays", SECTIONS, replace("Open", "Due"), below("Open", "Hi"), "Due / Hi / Ask"],
];

const WITH_NOTE: Row[] = [
  ["a correction of a deleted sentence", PROSE, erase(FIRST), paris, "Paris"],
  ["a correction of a cut sentence", PROSE, cut(FIRST), paris, "Paris"],
  ["a correction of a rewritten sentence", PROSE, replace(FIRST, "It is off. "), paris, "Paris"],
  ["a correction of a phrase's last word", PROSE, erase(" in Oslo"), paris, "Paris"],
  ["a correction of a rewritten phrase", PROSE, replace("in Oslo", "online"), paris, "Paris"],
  ["words in text deleted key by key", PROSE, backspace(FIRST), after("meet", " soon"), " soon"],
  ["the end of a deleted sentence", PROSE, erase(" Be early"), after("early", " too"), " too"],
  ["the start of a deleted sentence", PROSE, erase(FIRST), before("We", "Maybe "), "Maybe "],
  ["the ending of a replaced word", PROSE, paris, after("Oslo", "fjord"), "fjord"],
  ["words in an emptied paragraph", PROSE, erase("We", "early"), after("early", ". Thanks."), ". Thanks."],
  ["words in the part that was not moved", PROSE, both(erase(FIRST), move("Bring", "early")), paris, "Paris"],
  ["words in a rewritten cell", TABLE, replace("Anna Berg", "Tom"), after("Anna", " K."), " K."],
  ["words in an emptied cell", TABLE, erase("70"), after("70", " EUR"), " EUR"],
  ["words in a deletion across blocks", SECTIONS, erase("Kim", "Call"), after("Kim", " Wu"), " Wu"],
  ["an item of a deleted section", SECTIONS, erase("No", "piano"), below("yacht", "jet"), "jet"],
  ["the last item of a deleted section", SECTIONS, erase("No", "piano"), below("piano", "jet"), "jet"],
  ["the last paragraph of a deleted section", SECTIONS, erase("Open", "Lee."), below("Lee.", "Wait."), "Wait."],
  ["a table in a moved section", SECTIONS, move("Open", "Lee."), table, "cell"],
];

const SETUPS: [Source, number][] = [["pasted", 10]];
if (process.env.REMUDA_FULL === "1") SETUPS.push(["pasted", 30], ["imported", 10], ["imported", 30]);

describe.each(SETUPS)("a page that was %s, with Ada as client %i", (source, client) => {
  function team(html: string, first?: Action, second?: Action): [Member, Member] {
    const page = storedPage(html, source);
    const ada = new Member("ada", client, page);
    const ben = new Member("ben", 20, page);
    members.push(ada, ben);
    first?.(ada);
    second?.(ben);
    return [ada, ben];
  }

  async function expectMerged(ada: Member, ben: Member, text: string | RegExp): Promise<void> {
    await sync(ada, ben);
    expect(shown(ada)).toMatch(text);
    expect([ben.page.toString(), ada.note + ben.note]).toEqual([ada.page.toString(), ""]);
  }

  it.each(WITHOUT_NOTE)("%s", (_name, html, first, second, text) => expectMerged(...team(html, first, second), text));

  it("formatting follows a paste that comes after the merge, and can be taken back", async () => {
    const [ada, ben] = team(SECTIONS, undefined, both(heading("Kim", 3), bold("Lee")));
    const clipboard = cut("Open", "Lee.")(ada);
    await sync(ada, ben);
    pasteAtEnd(ada, clipboard);
    await expectMerged(ada, ben, "Open / ### Ask Kim. / Call **Lee**.");
    both(heading("Kim", 3), bold("Lee"))(ada);
    await expectMerged(ada, ben, "Open / Ask Kim. / Call Lee.");
  });

  it.each(WITH_NOTE)("a note quotes %s", async (_name, html, first, second, text) => {
    const [ada, ben] = team(html, first, second);
    const meant = shown(ada);
    await sync(ada, ben);
    expect([shown(ben), ada.note, ben.note]).toEqual([meant, "", text]);
    ben.restoreAll();
    await expectMerged(ada, ben, text.trim());
  });

  describe.each<[string, string, [string, string], Action, string]>([
    ["a word", PROSE, ["We", "Oslo. "], after("meet", " soon"), "We meet soon in Oslo."],
    ["an item", SECTIONS, ["No", "piano"], below("yacht", "jet"), "- yacht / - jet / - piano"],
  ])("%s", (_name, html, range, write, text) => {
    it("follows a paste that comes after the merge", async () => {
      const [ada, ben] = team(html, undefined, write);
      const clipboard = cut(...range)(ada);
      await sync(ada, ben);
      pasteAtEnd(ada, clipboard);
      await expectMerged(ada, ben, text);
    });

    it("follows once if both members move it, and its typist can undo it", async () => {
      const [ada, ben] = team(html, move(...range), write);
      const relay = new Member("carol", 40, ada.doc);
      members.push(relay);
      await ada.receive(ben);
      await ben.receive(relay);
      await vi.advanceTimersByTimeAsync(2_000);
      expect(shown(ada)).toContain(text);
      await expectMerged(ada, ben, text);
      undo(ben);
      await expectMerged(ada, ben, shown(relay));
    });

    it("returns when the deletion is undone", async () => {
      const [ada, ben] = team(html, erase(...range), write);
      await sync(ada, ben);
      undo(ada);
      await expectMerged(ada, ben, text);
    });

    it("is gone when its note is dismissed", async () => {
      const [ada, ben] = team(html, erase(...range), write);
      const meant = shown(ada);
      await sync(ada, ben);
      ben.discardAll();
      await expectMerged(ada, ben, meant);
    });
  });

  describe.each(["first", "second"])("both move a sentence, and the %s copy", (edited) => {
    const up: Action = (it) => {
      const html = cut(FIRST)(it);
      it.at("early").press("Enter").editor.view.pasteHTML(html);
    };
    const [own, other] = edited === "first" ? [up, move(FIRST)] : [move(FIRST), up];

    it.each<[string, Action, string]>([
      ["gets a word", after("meet", " soon"), "We meet soon in Oslo."],
      ["gets a start", before("We", "So: "), "So: We meet in Oslo."],
      ["gets an end", after("Oslo.", " Yes."), "We meet in Oslo. Yes."],
      ["gets a correction", paris, "We meet in Paris."],
      ["loses words", erase(" in Oslo"), "We meet."],
    ])("%s", (_name, edit, text) =>
      expectMerged(...team(PROSE, other, both(own, edit)), new RegExp(`early / ${text}\\s+/ End\\.[\\s/]*$`)),
    );

    it("leaves the other copy alone in a page of release 0.6.0", async () => {
      const record = vi.spyOn(Causality.prototype, "record").mockReturnValue();
      const [ada, ben] = team(PROSE, other, both(own, erase("We", "Oslo.")));
      record.mockRestore();
      await expectMerged(ada, ben, "We meet in Oslo.");
    });

    it("takes no words that are typed after the merge", async () => {
      const [ada, ben] = team(PROSE, other, own);
      await sync(ada, ben);
      ben.run((c) => c.setTextSelection(ben.page.content.size - 1)).type("Later");
      await expectMerged(ada, ben, /End\. \/\s+Later/);
    });
  });

  it("words stay if the deleter had seen them, or the typist had seen the deletion", async () => {
    const [ada, ben] = team(PROSE, undefined, after("meet", " soon"));
    await sync(ada, ben);
    both(erase("We meet"), erase(" in", "early"))(ada);
    await sync(ada, ben);
    after("soon", "er")(ben);
    await expectMerged(ada, ben, "sooner / End.");
  });

  it("one of two replacements of a value shows, and a note quotes the other", async () => {
    const [ada, ben] = team(TABLE, replace("70", "80"), replace("70", "90"));
    await sync(ada, ben);
    expect([/\d+/.exec(shown(ada))?.[0], ada.note + ben.note].sort()).toEqual(["80", "90"]);
  });

  it("two members who only type record one entry each", async () => {
    const [ada, ben] = team(PROSE, after("Oslo", "a"), after("End", "a"));
    await sync(ada, ben);
    const { length } = ada.doc.getArray("default/seen");
    for (const key of "bcd") await sync(ada.type(key), ben.type(key));
    expect(ada.doc.getArray("default/seen").length).toBe(length);
  });

  it.each<[string, Action, string]>([
    ["typing", after("We", " all"), "We all meet日本! in"],
    ["a heading", (it) => it.at("We").run((c) => c.setHeading({ level: 2 })), "## We meet日本! in"],
    ["a move", move(FIRST), "End. / We meet日本! in"],
  ])("a composition holds back %s, and is stored meanwhile", async (_name, change, text) => {
    const [ada, ben] = team(PROSE, change, after("meet", "に"));
    const composing = vi.spyOn(ben.editor.view, "composing", "get").mockReturnValue(true);
    const { page } = ben;
    await sync(ada, ben);
    expect(ben.page).toBe(page);
    await sync(ada, ben.type("ほ"));
    expect(shown(ada)).toContain("meetにほ in");
    await sync(ada, replace("にほ", "日本")(ben));
    composing.mockRestore();
    await vi.advanceTimersByTimeAsync(100);
    await expectMerged(ada, ben.type("!"), text);
  });
});
