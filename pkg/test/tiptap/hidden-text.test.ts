// @vitest-environment happy-dom
/** Each hidden value is offered by itself. */
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Collaboration } from "../../src/tiptap.js";
import { type Action, after, backspace, both, erase, replace } from "./actions.js";
import { CONTENT, Member, type Setup, sync } from "./member.js";
import { shown, storedPage } from "./pages.js";

vi.useFakeTimers({ toFake: ["Date", "setTimeout", "clearTimeout"] });

const HTML = "<p>Start.</p><p>We meet on 03-14 at 10:30 and pay 95 euros.</p><p>End.</p>";
const corrections = both(replace("03-14", "03-20"), replace("10:30", "11:00"), replace("95", "120"));
const texts = ({ hidden }: Member): string[] => hidden.map(({ text }) => text);

async function team(first: Action, second: Action, setup?: Setup): Promise<[Member, Member]> {
  const stored = storedPage(HTML, "pasted");
  const pair: [Member, Member] = [new Member("ada", 10, stored, setup), new Member("ben", 20, stored, setup)];
  for (const { editor } of pair) onTestFinished(() => editor.destroy());
  first(pair[0]);
  second(pair[1]);
  await sync(...pair);
  return pair;
}

it("of three rival values, one is put back and one is discarded", async () => {
  const own = both(replace("03-14", "04-01"), replace("10:30", "9:15"), replace("95", "80"));
  const [ada, ben] = await team(own, corrections);
  expect([texts(ada), texts(ben)]).toEqual([[], ["03-20", "11:00", "120"]]);
  const [date, time] = ben.hidden;
  time.restore();
  date.discard();
  await sync(ada, ben);
  expect([shown(ada), texts(ben)]).toEqual(["Start. / We meet on 04-01 at 11:00 and pay 80 euros. / End.", ["120"]]);
});

describe.each<[string, Action]>([
  ["text", erase("We meet", "euros.")],
  ["block", erase("Start.", "euros.")],
])("three values in deleted %s", (_name, deletion) => {
  it.each([
    [0, 1, 2],
    [2, 0, 1],
  ])("stay apart when they are put back in the order %i, %i, %i", async (...order) => {
    const [ada, ben] = await team(deletion, corrections);
    const { hidden } = ben;
    expect(texts(ben)).toEqual(["03-20", "11:00", "120"]);
    for (const [done, at] of order.entries()) {
      hidden[at].restore();
      await sync(ada, ben);
      expect(ben.hidden).toHaveLength(2 - done);
    }
    expect(shown(ada)).toContain("03-20 11:00 120 / End.");
  });
});

it("a corrected typo does not divide a text", async () => {
  const typing = both(after("meet", " agx"), backspace("x"), (it) => it.type("ain"));
  const [, ben] = await team(erase("We meet", "euros."), typing);
  expect(texts(ben)).toEqual([" again"]);
});

it("without options, every editor has a note, also at a later visit", async () => {
  const plain: Setup = ({ doc }) => [...CONTENT, Collaboration.configure({ document: doc })];
  const noteOf = ({ editor }: Member): Element | null => editor.view.dom.previousElementSibling;
  const [ada, ben] = await team(erase("We meet", "euros."), after("meet", " <b>soon</b>"), plain);
  const visit = new Member("ben", 30, ben.doc, plain);
  onTestFinished(() => visit.editor.destroy());
  await sync(ada, visit);
  for (const member of [ada, visit]) expect(noteOf(member)?.querySelector("q")?.textContent).toBe("<b>soon</b>");
  ada.editor.setEditable(false);
  await sync(ada, visit);
  expect(noteOf(ada)).toBeNull();
  const hiddenPage = shown(ada);
  noteOf(visit)?.querySelector("button")?.click();
  await sync(ada, visit);
  expect([shown(ada), noteOf(visit)]).toEqual(["Start. / <b>soon</b> / End.", null]);
  visit.editor.commands.undo();
  await sync(ada, visit);
  expect([shown(ada), noteOf(visit)?.querySelector("q")?.textContent]).toEqual([hiddenPage, "<b>soon</b>"]);
});
