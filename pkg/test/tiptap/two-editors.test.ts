// @vitest-environment happy-dom
/** Pairs of ordinary edits, and the exact page that each pair gives. */
import { Editor, generateJSON } from "@tiptap/core";
import { Collaboration } from "@tiptap/extension-collaboration";
import { afterEach, describe, expect, it, vi } from "vitest";
import * as Y from "yjs";
import { layoutOf } from "../../src/tiptap/layout.js";
import { openPage } from "../../src/tiptap/page.js";
import { patch } from "../../src/tiptap/patch.js";
import { CONTENT, Member, sync } from "./member.js";
import { type Source, shown, storedPage } from "./pages.js";

const PROSE = "<p>First.</p><p>Rent. Fuel.</p><p>Last.</p>";
const LIST = "<ul><li>Milk</li><li>Bread</li><li>Tea</li></ul>";
const TASKS = '<ul data-type="taskList"><li data-type="taskItem">Pay</li><li data-type="taskItem">Call</li></ul>';
const TABLE =
  "<table><tr><th>Name</th><th>Days</th><th>Sum</th></tr><tr><td>Anna</td><td>1</td><td>70</td></tr></table>";

vi.useFakeTimers({ toFake: ["Date", "setTimeout", "clearTimeout"] });
const editors: Editor[] = [];
afterEach(() => {
  for (const editor of editors.splice(0)) editor.destroy();
});

type Action = (member: Member) => unknown;
const append: Action = (it) => it.at("Fuel.").type(" More.");
const addRow: Action = (it) =>
  it
    .at("70")
    .run((c) => c.addRowAfter())
    .at("70")
    .press("Tab")
    .type("Dora")
    .press("Tab")
    .type("4")
    .press("Tab")
    .type("400");
const move: Action = (it) => {
  const slice = it.at("Rent").cut();
  it.press("Backspace").at("Last.").press("Enter").paste(slice);
};
const undo: Action = (it) => it.run((c) => c.undo());

describe.each<[Source, number]>([
  ["imported", 10],
  ["pasted", 30],
])("a page that was %s, with Ada as client %i", (source, client) => {
  function team(html: string): [Member, Member] {
    const page = storedPage(html, source);
    const members: [Member, Member] = [new Member("ada", client, page), new Member("ben", 20, page)];
    editors.push(...members.map(({ editor }) => editor));
    return members;
  }

  it.each<[string, string, Action, Action, string]>([
    [
      "a list",
      PROSE,
      (it) => it.at("Rent").run((c) => c.toggleBulletList()),
      append,
      "First. / - Rent. Fuel. More. / Last.",
    ],
    ["a split", PROSE, (it) => it.at("Rent. ").press("Enter"), append, "First. / Rent. / Fuel. More. / Last."],
    ["a join", PROSE, (it) => it.at("First.").press("Delete"), append, "First.Rent. Fuel. More. / Last."],
    [
      "a new paragraph",
      PROSE,
      (it) => it.at("Fuel.").press("Enter").type("New."),
      append,
      "First. / Rent. Fuel. More. / New. / Last.",
    ],
    ["a move", PROSE, move, append, "First. / Last. / Rent. Fuel. More."],
    ["the same move", PROSE, move, move, "First. / Last. / Rent. Fuel."],
    [
      "a table in a sentence",
      PROSE,
      (it) =>
        it
          .at("Rent. ")
          .run((c) => c.insertTable({ rows: 1, cols: 1 }))
          .type("x"),
      append,
      "First. / Rent. / |x| / Fuel. More. / Last.",
    ],
    [
      "numbering",
      LIST,
      (it) => it.at("Milk").run((c) => c.toggleOrderedList()),
      (it) => it.at("Bread").press("Tab"),
      "1. Milk /    - Bread / 2. Tea",
    ],
    [
      "tasks",
      LIST,
      (it) => it.at("Milk").run((c) => c.toggleTaskList()),
      (it) => it.at("Milk").press("Enter").type("Jam"),
      "- [ ] Milk / - [ ] Jam / - [ ] Bread / - [ ] Tea",
    ],
    [
      "a task above",
      TASKS,
      (it) =>
        it
          .at("Pay", "start")
          .press("Enter")
          .run((c) => c.setTextSelection(3))
          .type("Ask"),
      (it) => it.at("Pay").run((c) => c.updateAttributes("taskItem", { checked: true })),
      "- [ ] Ask / - [x] Pay / - [ ] Call",
    ],
    [
      "a column",
      TABLE,
      (it) => it.at("Days").run((c) => c.addColumnBefore()),
      addRow,
      "|Name||Days|Sum| / |Anna||1|70| / |Dora||4|400|",
    ],
  ])("%s merges without a note", async (_name, html, first, second, expected) => {
    const [ada, ben] = team(html);
    first(ada);
    second(ben);
    await sync(ada, ben);
    expect([shown(ada), shown(ben), ada.note + ben.note]).toEqual([expected, expected, ""]);
  });

  it("a tick stays on a task that is moved", async () => {
    const [ada, ben] = team(TASKS);
    const slice = ada.at("Pay").cut();
    ada.press("Backspace").at("Call").press("Enter").paste(slice);
    ben.at("Pay").run((c) => c.updateAttributes("taskItem", { checked: true }));
    await sync(ada, ben);
    expect(shown(ben)).toBe("- [ ] Call / - [x] Pay");
  });

  it.each([false, true])(
    "a tick follows a task to another list (received before the paste: %s)",
    async (isReceived) => {
      const [ada, ben] = team(`${TASKS}<p>Later</p>${TASKS.replace("Pay", "Ask").replace("Call", "Rest")}`);
      const slice = ada.at("Pay").cut();
      ada.press("Backspace");
      ben.at("Pay").run((c) => c.updateAttributes("taskItem", { checked: true }));
      if (isReceived) await sync(ada, ben);
      ada.at("Ask").press("Enter").paste(slice).type("!");
      await sync(ada, ben);
      expect(shown(ben)).toBe("- [ ] Call / Later / - [ ] Ask / - [x] Pay! / - [ ] Rest");
      expect(ada.page.toJSON()).toEqual(ben.page.toJSON());
    },
  );

  it.each([false, true])("a replaced word follows a move, and so does its undo (typist away: %s)", async (isAway) => {
    const [ada, ben] = team(PROSE);
    move(ada);
    const to = ben.at("Fuel").editor.state.selection.head;
    ben.run((c) => c.setTextSelection({ from: to - "Fuel".length, to })).type("Gas");
    await (isAway ? ada.receive(ben) : sync(ada, ben));
    await vi.advanceTimersByTimeAsync(2_000);
    expect(shown(ada)).toBe("First. / Last. / Rent. Gas.");
    await sync(ada, ben);
    expect([shown(ben), ada.note + ben.note]).toEqual(["First. / Last. / Rent. Gas.", ""]);
    undo(ben);
    await sync(ada, ben);
    expect(shown(ada)).toBe("First. / Last. / Rent. Fuel.");
  });

  it("a note quotes the cells of a row in their order", async () => {
    const [ada, ben] = team(TABLE);
    ada.at("Days").run((c) => c.deleteTable());
    addRow(ben);
    await sync(ada, ben);
    expect(ben.note).toBe("Dora\n4\n400");
  });

  it("a key makes both members read only its block", async () => {
    const [ada, ben] = team(PROSE);
    ada.at("Rent").type("a");
    await sync(ada, ben);
    ada.type("l");
    await sync(ada, ben);
    for (const { doc } of [ada, ben]) expect(layoutOf(openPage(doc, "default")).revision.blocks).toHaveLength(1);
    expect(ben.page.textContent).toBe("First.Rental. Fuel.Last.");
  });

  it("a caret follows its text from the cut to the paste", async () => {
    const [ada, ben] = team(PROSE);
    ben.at("Fuel");
    const slice = ada.at("Rent").cut();
    await sync(ada, ben);
    ada.at("Last.").paste(slice);
    await sync(ada, ben);
    expect(shown(ben.type("s"))).toContain("Last.Rent. Fuels.");
  });

  it.each<[string, (ada: Member, ben: Member) => unknown, string]>([
    ["put back", (_, ben) => ben.restoreAll(), "|Name||Sum| / |Anna||70| / |Dora|4|400|"],
    ["dismissed", (_, ben) => ben.discardAll(), "|Name|Sum| / |Anna|70| / |Dora|400|"],
    ["shown by an undo", undo, "|Name|Days|Sum| / |Anna|1|70| / |Dora|4|400|"],
  ])("a value in a deleted column gets a note until it is %s", async (_name, settle, expected) => {
    const [ada, ben] = team(TABLE);
    ada.at("Days").run((c) => c.deleteColumn());
    addRow(ben);
    await sync(ada, ben);
    expect([shown(ben), ada.note, ben.note]).toEqual(["|Name|Sum| / |Anna|70| / |Dora|400|", "", "4"]);
    settle(ada, ben);
    await sync(ada, ben);
    expect([shown(ada), ben.note]).toEqual([expected, ""]);
  });

  it.each<[string, Action, string]>([
    ["list", (it) => it.run((c) => c.toggleBulletList()), "Plan.Agreed."],
    ["paragraph", (it) => it.press("Enter").type("Mine."), "Plan. / Agreed."],
    ["table", (it) => it.run((c) => c.insertTable({ rows: 2, cols: 2 })), "Plan. / |Agreed.|| / |||"],
  ])("undoing a %s keeps a teammate's text, received or not", async (_name, change, expected) => {
    for (const isReceived of [true, false]) {
      const [ada, ben] = team("<p>Plan.</p>");
      change(ada.at("Plan."));
      await sync(ada, ben);
      ben.run((c) => c.setTextSelection(ada.editor.state.selection.head)).type("Agreed.");
      if (isReceived) await sync(ada, ben);
      undo(ada);
      await sync(ada, ben);
      expect([shown(ben), ben.note]).toEqual([expected, ""]);
    }
  });

  it("restoring a version keeps whole characters, and a teammate's new words", async () => {
    const [ada, ben] = team("<p>😀 a</p><p>Fuel.</p>");
    const { tr, schema } = ada.editor.state;
    patch(tr, schema.nodeFromJSON(generateJSON("<p>😁 a</p><h2>Fuel.</h2>", CONTENT)));
    ada.editor.view.dispatch(tr);
    append(ben);
    await sync(ada, ben);
    expect(shown(ben)).toBe("😁 a / ## Fuel. More.");
  });

  it("the stock binding's unsent words join a changed page, and its open tab changes nothing", async () => {
    const [ada] = team(PROSE);
    const old = { doc: new Y.Doc() };
    Y.applyUpdate(old.doc, Y.encodeStateAsUpdate(ada.doc));
    const extensions = [...CONTENT, Collaboration.configure({ document: old.doc })];
    const editor = new Editor({ element: document.createElement("div"), extensions });
    editors.push(editor);
    editor.commands.insertContentAt(20, " More.");
    ada
      .at("Rent. ")
      .press("Enter")
      .run((c) => c.toggleBulletList())
      .at("Last.")
      .run((c) => c.insertTable({ rows: 1, cols: 1 }))
      .type("x");
    Y.applyUpdate(old.doc, Y.encodeStateAsUpdate(ada.doc));
    editor.commands.insertContentAt(1, "The ");
    await ada.receive(old);
    expect(shown(ada)).toBe("The First. / Rent. / - Fuel. More. / Last. / |x|");
  });
});
