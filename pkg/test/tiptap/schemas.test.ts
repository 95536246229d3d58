// @vitest-environment happy-dom
/** The binding with an application's own schema, fields and documents. */
import { Editor, type Extensions, generateJSON, getSchema, Mark, Node } from "@tiptap/core";
import { Collaboration as StockCollaboration } from "@tiptap/extension-collaboration";
import { Image } from "@tiptap/extension-image";
import { TaskItem, TaskList } from "@tiptap/extension-list";
import { TableKit, TableRow } from "@tiptap/extension-table";
import { StarterKit } from "@tiptap/starter-kit";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { Collaboration, CollaborationCaret, documentJSON } from "../../src/tiptap.js";
import { after, erase, move, undo } from "./actions.js";
import { Member, sync, withContent } from "./member.js";
import { type Source, storedPage } from "./pages.js";

vi.useFakeTimers({ toFake: ["Date", "setTimeout", "clearTimeout"] });

const node = (name: string, spec: object): Node =>
  Node.create({
    name,
    parseHTML: () => [{ tag: `x-${name}` }],
    renderHTML: ({ HTMLAttributes, node }) => [`x-${name}`, HTMLAttributes, ...(node.isLeaf ? [] : [0])] as never,
    addAttributes: () => ({ id: { default: null } }),
    ...spec,
  });

const KIT = StarterKit.configure({ undoRedo: false, trailingNode: false });
const OWN: Extensions = [
  KIT,
  Image,
  TaskList,
  TaskItem,
  TableKit.configure({ tableRow: false }),
  TableRow.extend({ addAttributes: () => ({ id: { default: null } }) }),
  node("mention", { group: "inline", inline: true, atom: true }),
  node("callout", { group: "block", content: "block+" }),
  node("caption", { group: "block", content: "text*", marks: "bold" }),
  node("steps", { group: "block", content: "step+" }),
  node("step", { content: "block+" }),
];
const HTML = `<h2>Plan</h2><p>Ask <x-mention id="kim"></x-mention> <a href="https://example.com/">now</a><br>please.</p>
  <img src="a.png" alt="Map"><x-callout id="warning"><p>Careful.</p><hr></x-callout><x-caption>A <b>map</b></x-caption>
  <x-steps><x-step id="one"><h3>Pack</h3></x-step></x-steps><pre><code class="language-sh">ls\n-l</code></pre>
  <ol start="3"><li><p>Milk</p></li><li><p>Tea</p></li></ol>
  <ul data-type="taskList"><li data-type="taskItem" data-checked="true"><p>Pay</p></li></ul>
  <table><tr id="head"><th colspan="2">Sum</th></tr><tr><td>70</td><td></td></tr></table><p>End.</p>`;

function open(extensions: Extensions, element: Element | null = document.createElement("div")): Editor {
  const editor = new Editor({ element, extensions, injectCSS: false });
  onTestFinished(() => editor.destroy());
  return editor;
}

function join(name: string, client: number, stored: Y.Doc, content = OWN): Member {
  const member = new Member(name, client, stored, withContent(content));
  onTestFinished(() => member.editor.destroy());
  return member;
}

const normal = (json: object): unknown => getSchema(OWN).nodeFromJSON(json).toJSON();

describe.each<Source>(["imported", "pasted"])("a document that was %s", (source) => {
  function team(): [Member, Member] {
    const stored = storedPage(HTML, source, OWN);
    return [join("ada", 10, stored), join("ben", 20, stored)];
  }

  async function merged(ada: Member, ben: Member): Promise<string> {
    await sync(ada, ben);
    ada.page.check();
    expect(ben.page.toJSON()).toEqual(ada.page.toJSON());
    expect(normal(documentJSON(ada.doc, OWN))).toEqual(ada.page.toJSON());
    return ada.editor.getHTML();
  }

  it("opens whole, and opening it changes nothing", async () => {
    const stored = storedPage(HTML, source, OWN);
    const ada = join("ada", 10, stored);
    await vi.advanceTimersByTimeAsync(2_000);
    expect(ada.page.toJSON()).toEqual(normal(generateJSON(HTML, OWN)));
    expect(normal(documentJSON(stored, OWN))).toEqual(ada.page.toJSON());
    expect(Y.encodeStateVector(ada.doc)).toEqual(Y.encodeStateVector(stored));
  });

  it("keeps words in a block that a teammate wraps and converts", async () => {
    const [ada, ben] = team();
    ada.at("End").run((c) => c.setNode("caption").wrapIn("callout"));
    after("End.", " Yes.")(ben);
    expect(await merged(ada, ben)).toContain("<x-callout><x-caption>End. Yes.</x-caption></x-callout>");
  });

  it("moves a mention with its text and a teammate's words", async () => {
    const [ada, ben] = team();
    move("Ask", "please.")(ada);
    after("Ask", " only")(ben);
    expect(await merged(ada, ben)).toMatch(/End\..*Ask only <x-mention id="kim">/);
  });

  it("stores, deletes and restores a picture block", async () => {
    const [ada, ben] = team();
    const whole = await merged(ada, ben);
    erase("please", "Careful")(ada);
    expect(await merged(ada, ben)).not.toContain("a.png");
    undo(ada);
    expect(await merged(ada, ben)).toBe(whole);
    ben.at("End.").run((c) => c.setImage({ src: "b.png" }).updateAttributes("image", { alt: "New" }));
    expect(await merged(ada, ben)).toBe(ben.editor.getHTML());
    expect(ada.editor.getHTML()).toContain("b.png");
  });

  it("shows a picture that was put into a deleted row", async () => {
    const [ada, ben] = team();
    ada.at("70").run((c) => c.deleteRow());
    ben.at("70").run((c) => c.setImage({ src: "b.png" }));
    expect(await merged(ada, ben)).toContain("b.png");
  });

  it("stays valid if edits conflict with the schema", async () => {
    const [ada, ben] = team();
    ada.at("Milk").run((c) => c.toggleTaskList());
    ben.at("Tea").press("Tab");
    ada.select("Careful").run((c) => c.toggleCode());
    ben.select("Careful").run((c) => c.toggleBold());
    ada.at("End").run((c) => c.setNode("caption"));
    ben.at("End").run((c) => c.insertContent({ type: "mention", attrs: { id: "lee" } }));
    expect(await merged(ada, ben)).toMatch(/<code>Careful<\/code>.*Milk.*Tea.*id="lee"/s);
  });
});

it("opens what a stock editor has typed", () => {
  const doc = new Y.Doc();
  const stock = open([...OWN, StockCollaboration.configure({ document: doc })]);
  stock.commands.setContent(HTML);
  stock.chain().setTextSelection(3).splitBlock().toggleBlockquote().insertContent("x").run();
  expect(join("ada", 10, doc).page.toJSON()).toEqual(stock.getJSON());
});

it("an editor leaves the nodes that only a teammate's schema has", async () => {
  const html = '<p>Ask <x-mention id="kim"></x-mention></p><img src="a.png"><x-caption>Map</x-caption><p>End.</p>';
  const stored = storedPage(html, "pasted", OWN);
  const [ada, old] = [join("ada", 10, stored), join("old", 20, stored, [KIT])];
  old.at("End.").press("Enter").type("More.").at("Ask").type("!");
  await sync(ada, old);
  expect(ada.editor.getHTML()).toBe(`${html.replace("Ask", "Ask!")}<p>More.</p>`);
  expect(() => documentJSON(ada.doc, [KIT])).toThrow(/`image`, `caption`, `mention`/);
});

it.each<[string, Extensions]>([
  ["`details`", [KIT, node("details", { group: "block", content: "heading paragraph" })]],
  ["`footnote`", [KIT, node("footnote", { group: "inline", inline: true, content: "text*" })]],
  ["`box`", [KIT, node("box", { group: "block", content: "block*" })]],
  ["`column`", [KIT, node("column", { group: "block", content: "block+" })]],
  ["`comment`", [KIT, Mark.create({ name: "comment", excludes: "" })]],
  [
    "`doc`",
    [KIT.configure({ document: false }), Node.create({ name: "doc", topNode: true, content: "heading block*" })],
  ],
  ["`paragraph`", [KIT.configure({ paragraph: false, listItem: false, bulletList: false, orderedList: false })]],
])("a schema is refused for its %s", (name, content) => {
  const document = new Y.Doc();
  const error = expect.objectContaining({ code: "client/invalid-argument", message: expect.stringContaining(name) });
  expect(() => open([...content, Collaboration.configure({ document })])).toThrow(error);
  expect(() => documentJSON(document, content)).toThrow(error);
});

it("a second undo or binding, and a missing option, are refused", () => {
  const document = new Y.Doc();
  const own = Collaboration.configure({ document });
  expect(() => open([StarterKit, own])).toThrow("`undoRedo: false`");
  expect(() => open([KIT, own, StockCollaboration.configure({ document })])).toThrow("extension-collaboration");
  expect(() => open([KIT, Collaboration])).toThrow("`document`");
  expect(() => open([KIT, own, CollaborationCaret])).toThrow("`provider`");
  expect(() => open([KIT, CollaborationCaret.configure({ provider: { awareness: new Awareness(document) } })])).toThrow(
    "add `Collaboration`",
  );
});

it("fields of one document stay apart from each other, and from the application's types", () => {
  const document = new Y.Doc();
  document.getArray("nodes").push(["own"]);
  const editors = ["default", "summary"].map((field) => open([KIT, Collaboration.configure({ document, field })]));
  editors[0].commands.setContent("<ul><li>One</li></ul>");
  editors[1].commands.setContent("<h1>Two</h1>");
  editors[1].commands.undo();
  editors[1].commands.redo();
  expect(editors.map((it) => it.getHTML())).toEqual(["<ul><li><p>One</p></li></ul>", "<h1>Two</h1>"]);
  expect(documentJSON(document, [KIT], { field: "summary" })).toEqual(editors[1].getJSON());
  expect(document.getArray("nodes").toArray()).toEqual(["own"]);
});

it("an editor shows the edits from before it was mounted", () => {
  const document = new Y.Doc();
  const extensions = [StarterKit.configure({ undoRedo: false }), Collaboration.configure({ document })];
  const late = open(extensions, null);
  open(extensions).commands.setContent("<h1>Plan</h1>");
  late.mount(window.document.createElement("div"));
  expect(late.getHTML()).toBe("<h1>Plan</h1><p></p>");
});

it("an edit with `addToHistory: false` is not undone", () => {
  const ada = join("ada", 10, new Y.Doc());
  ada.run((c) => c.setMeta("addToHistory", false).insertContent("Template."));
  undo(ada.type(" Mine."));
  expect(ada.page.textContent).toBe("Template.");
});
