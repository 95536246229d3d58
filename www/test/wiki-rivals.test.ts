// @vitest-environment happy-dom
/** The wiki's history has each value and title that loses a merge. */
import { shownLayout } from "remuda/tiptap/internal";
import { afterEach, describe, expect, it, vi } from "vitest";
import * as Y from "yjs";
import { replace } from "../../pkg/test/tiptap/actions.js";
import type { Source } from "../../pkg/test/tiptap/pages.js";
import { Catalog } from "../wiki/catalog.js";
import { History } from "../wiki/history/versions.js";
import { layoutOf } from "../wiki/layout.js";
import { TitleField } from "../wiki/title-field.js";
import { LANE, Member, sync } from "./editing/member.js";
import { storedPage } from "./editing/pages.js";

const PRICES = "<p>We meet.</p><p>Lunch costs 100 euros. It is not free.</p><p>End.</p>";

vi.useFakeTimers({ toFake: ["Date", "setTimeout", "clearTimeout"] });
const members: Member[] = [];
afterEach(() => {
  for (const { editor } of members.splice(0)) editor.destroy();
  vi.clearAllTimers();
});

describe.each<[Source, number]>([
  ["imported", 10],
  ["pasted", 30],
])("a page that was %s, with Ada as client %i", (source, client) => {
  function team(html: string, title = "Spring plan"): [Member, Member] {
    const page = storedPage(html, source, title);
    const pair: [Member, Member] = [new Member("ada", client, page), new Member("ben", 20, page)];
    members.push(...pair);
    return pair;
  }

  it("a reader without the schema has the editor's layout", () => {
    const [{ editor, doc }] = team(PRICES);
    expect(layoutOf(doc)).toBe(shownLayout(editor));
  });

  it.each(["restoreAll", "discardAll"] as const)("a version has the hidden amount, also after %s", async (settle) => {
    const [ada, ben] = team(PRICES);
    replace("100", "80")(ada);
    replace("100", "90")(ben);
    await sync(ada, ben);
    const loser = ada.note ? ada : ben;
    const text = loser.note;
    loser[settle]();
    await sync(ada, ben);
    const history = new History(ada.doc);
    expect(history.versions[0].displaced).toMatchObject({ by: loser.name, text });
    for (const version of history.versions)
      expect(JSON.stringify(history.content(version))).toContain(`costs ${text} `);
  });

  it("one version has a value in a deleted column", async () => {
    const [ada, ben] = team("<table><tr><td>Days</td><td>Sum</td></tr><tr><td></td><td>70</td></tr></table>");
    ada.at("Days").run((c) => c.deleteColumn());
    ben.at("Sum").press("Tab").type("4");
    await sync(ada, ben);
    ben.restoreAll();
    await sync(ada, ben);
    expect(new History(ada.doc).versions).toMatchObject([{ displaced: { by: "ben", text: "4" } }]);
  });

  it.each([
    ["Spring plan", "Budget", "Roadmap"],
    ["", "Budget", "Roadmap"],
    ["Plan", "Done!", "Open?"],
    ["Spring plan", "Summer plan", "Autumn plan"],
    ["Budget 100", "Budget 200", "Budget 105"],
    ["Plan", "Plan 2030", "Plan 2031"],
  ])("%j renamed to %j and to %j shows one title, and the history has the other", async (title, ...titles) => {
    const [ada, ben] = team(PRICES, title);
    const titleOf = ({ catalog }: Member): string | undefined => catalog.page(LANE)?.title;
    for (const [at, { catalog }] of [ada, ben].entries())
      for (let keys = 1; keys <= titles[at].length; keys++) catalog.rename(LANE, titles[at].slice(0, keys), keys);
    await sync(ada, ben);
    await vi.advanceTimersByTimeAsync(0);
    await sync(ada, ben);
    const lost = new History(ada.doc).versions[0].displaced;
    expect([titleOf(ben), lost?.text].sort()).toEqual([...titles].sort());
    expect(lost).toMatchObject({ kind: "title", by: lost?.text === titles[0] ? "ada" : "ben" });
    ben.catalog.rename(LANE, lost?.text ?? "");
    await sync(ada, ben);
    expect(titleOf(ada)).toBe(lost?.text);
  });

  it("two members who make the same correction of a title get it once", async () => {
    const [ada, ben] = team(PRICES, "Pln");
    for (const { catalog } of [ada, ben]) catalog.rename(LANE, "Plan");
    await sync(ada, ben);
    expect([ada.catalog.page(LANE)?.title, new History(ada.doc).versions]).toEqual(["Plan", []]);
  });

  it.each([false, true])("a title merges in its field, and the caret stays (composing: %s)", async (isComposing) => {
    const [ada, ben] = team("");
    const field = document.body.appendChild(document.createElement("textarea"));
    const title = new TitleField(field, ben.catalog);
    ben.catalog.watch(() => title.show(LANE));
    title.show(LANE);
    field.focus();
    const type = (text: string): void => {
      const { value, selectionEnd: at } = field;
      field.value = value.slice(0, at) + text + value.slice(at);
      field.setSelectionRange(at + text.length, at + text.length);
      field.dispatchEvent(new Event("input"));
    };
    field.setSelectionRange(7, 7);
    if (isComposing) field.dispatchEvent(new Event("compositionstart"));
    type("pa");
    ada.catalog.rename(LANE, "Midsummer plan");
    await sync(ada, ben);
    type("y");
    if (isComposing) field.dispatchEvent(new Event("compositionend"));
    type(" ");
    await sync(ada, ben);
    expect([field.value, ada.catalog.page(LANE)?.title]).toEqual(["Midsummer pay plan", "Midsummer pay plan"]);
  });
});

it("a member is told of their pages that a teammate archives unseen", () => {
  const [ada, ben] = ["ada", "ben"].map((name) => new Catalog(new Y.Doc(), name));
  const exchange = (): void => {
    Y.applyUpdate(ada.doc, Y.encodeStateAsUpdate(ben.doc));
    Y.applyUpdate(ben.doc, Y.encodeStateAsUpdate(ada.doc));
  };
  const unseen = (): string[][] => [ada, ben].map((it) => it.archivedUnseen.map(({ lane }) => lane).sort());
  ada.add("top", "Top", null);
  exchange();
  for (const lane of ["seen", "edited"]) ben.add(lane, lane, "top");
  ben.markWrittenOffline("seen");
  exchange();
  ada.archive("top", true);
  ben.add("new", "New", "top");
  ben.add("below", "Below", "new");
  ben.markWrittenOffline("edited");
  exchange();
  expect(unseen()).toEqual([[], ["edited", "new"]]);
  ben.archive("new", false);
  ben.acceptArchival("edited");
  expect([unseen(), ben.outline().map(({ lane }) => lane)]).toEqual([
    [[], []],
    ["new", "below"],
  ]);
});
