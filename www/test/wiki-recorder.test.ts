// @vitest-environment happy-dom
/** The history has all text that an edit removes, and few versions. */
import { afterEach, expect, it, vi } from "vitest";
import { type Action, backspace, both, erase, replace, undo } from "../../pkg/test/tiptap/actions.js";
import { recordVersions } from "../wiki/history/recorder.js";
import { History } from "../wiki/history/versions.js";
import { Member, sync } from "./editing/member.js";
import { storedPage } from "./editing/pages.js";

vi.useFakeTimers({ toFake: ["Date", "setTimeout", "clearTimeout"] });
const members: Member[] = [];
afterEach(() => {
  for (const { editor } of members.splice(0)) editor.destroy();
});

function team(html = "<p>Plan.</p><p>End.</p>"): Member[] {
  const page = storedPage(html, "imported");
  members.push(new Member("ada", 10, page), new Member("ben", 20, page));
  for (const { doc, editor, name } of members) recordVersions(new History(doc), editor, () => name);
  return members;
}

function keys(member: Member, text: string): void {
  for (const key of text) {
    const { head } = member.editor.state.selection;
    if (key === "<") member.run((c) => c.deleteRange({ from: head - 1, to: head }));
    else member.type(key);
  }
}

/** Newest first. */
function versions({ doc, editor }: Member): string[] {
  const history = new History(doc);
  return history.versions.map((it) =>
    [editor.schema.nodeFromJSON(history.content(it)).textContent, ...history.slips(it)].join(" + "),
  );
}

const forward: Action = (it) => {
  const from = it.at("Code", "start").editor.state.selection.head;
  for (const _ of "Code 4711") it.run((c) => c.deleteRange({ from, to: from + 1 }));
};

it.each<[string, Action]>([
  ["key by key", backspace(" Code 4711")],
  ["forwards", forward],
  ["word by word", both(erase("4711"), erase("Code"))],
  ["by typing over it", replace("4711", "1")],
  ["by an undo", undo],
])("text that its typist removes %s is in one version", (_name, remove) => {
  const [ada] = team();
  keys(ada.at("Plan."), " Code 4711");
  remove(ada);
  expect(versions(ada)).toEqual(["Plan. Code 4711End.", "Plan.End."]);
});

it("a teammate's text that is deleted key by key is in a version, however short", async () => {
  const [ada, ben] = team();
  keys(ada.at("End."), "!");
  keys(ben.at("Plan."), " 42");
  await sync(ada, ben);
  backspace(" 42")(ada);
  expect(versions(ada)[0]).toBe("Plan. 42End.!");
});

it("text that arrives during a deletion is in a version too", async () => {
  const [ada, ben] = team();
  keys(ada.at("Plan."), " one two<");
  await sync(ada, ben);
  keys(ben.at("one"), "!");
  await sync(ada, ben);
  keys(ada, "<<<<<<<");
  expect(versions(ada)).toEqual(["Plan. one! twEnd.", "Plan. one twEnd.", "Plan.End. + two"]);
});

it("slips of the pen are listed, and add no version", () => {
  const [ada] = team();
  keys(ada.at("Plan."), " Teh<<he code is 4711<<00.");
  expect(versions(ada)).toEqual(["Plan.End. + Teh + 4711"]);
});

it("the first slip in a new page is a version", () => {
  const [ada] = team("<p></p>");
  keys(ada, "42<<");
  expect(versions(ada)).toEqual(["42"]);
});
