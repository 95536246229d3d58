// @vitest-environment happy-dom
/** Text that the editor of an earlier release removes in a merge is kept in the history, and can be put back. */
import { type ChainedCommands, Editor } from "@tiptap/core";
import { Collaboration } from "@tiptap/extension-collaboration";
import { afterEach, expect, it } from "vitest";
import * as Y from "yjs";
import { Catalog } from "../wiki/catalog.js";
import { CONTENT } from "../wiki/content/schema.js";
import { History } from "../wiki/history/versions.js";
import { keepDisplaced } from "../wiki/merges/keep.js";
import { putBack } from "../wiki/merges/put-back.js";
import { COMMENTS, TEXT } from "../wiki/names.js";

const PAGE = `<p>Intro.</p><p>Budget for spring.</p><p>End.</p>
  <table><tr><td><p>Rent</p></td></tr><tr><td><p>Fuel</p></td></tr></table>`;
const editors: Editor[] = [];
afterEach(() => {
  for (const editor of editors.splice(0)) editor.destroy();
});

class Device {
  readonly doc = new Y.Doc();
  readonly durableDoc = new Y.Doc();
  readonly whenLoaded = Promise.resolve();
  readonly editor: Editor;
  pendingDurable = 0;
  durable: () => void = () => undefined;
  on = (_name: string, listener: never): never => (this.durable = listener);

  constructor(name: string, stored?: Y.Doc) {
    const onError = (error: unknown): never => expect.unreachable(String(error));
    keepDisplaced(this, { member: () => name, mayWrite: () => true, page: () => this, onError });
    if (stored) Y.applyUpdate(this.doc, Y.encodeStateAsUpdate(stored));
    const extensions = [...CONTENT, Collaboration.configure({ document: this.doc, field: TEXT })];
    this.editor = new Editor({ element: document.createElement("div"), extensions });
    editors.push(this.editor);
  }

  /** A chain of commands with the cursor after `text`. */
  after(text: string): ChainedCommands {
    let found = -1;
    this.editor.state.doc.descendants((node, at) => {
      if (node.text?.includes(text)) found = at + node.text.indexOf(text) + text.length;
    });
    return this.editor.chain().setTextSelection(found);
  }

  async receive({ doc }: Device): Promise<void> {
    Y.applyUpdate(this.doc, Y.encodeStateAsUpdate(doc));
    await new Promise((resolve) => setTimeout(resolve));
  }

  get losses() {
    return new History(this.doc).versions.flatMap(({ displaced }) => displaced ?? []);
  }

  putBack(): string {
    const [history, { tr, schema }] = [new History(this.doc), this.editor.state];
    const [version] = history.versions;
    putBack(tr, schema.nodeFromJSON(history.content(version)), version.displaced?.spots ?? []);
    tr.doc.check();
    return tr.doc.textBetween(0, tr.doc.content.size, "|");
  }
}

function team(): [Device, Device] {
  const ada = new Device("ada");
  ada.editor.commands.setContent(PAGE);
  return [ada, new Device("ben", ada.doc)];
}

const WHOLE = "Intro.|Budget for spring. Agreed: 4200.|End.|Rent|Fuel";
const CHANGES: [string, (ada: Device) => unknown, string][] = [
  ["a list item", (ada) => ada.after("Budget").toggleBulletList().run(), WHOLE],
  ["a heading", (ada) => ada.after("Budget").setHeading({ level: 2 }).run(), WHOLE],
  ["a quote", (ada) => ada.after("Budget").setBlockquote().run(), WHOLE],
  ["code", (ada) => ada.after("Budget").setCodeBlock().run(), WHOLE],
  ["deleted", (ada) => ada.after("Budget").deleteNode("paragraph").run(), WHOLE],
  ["joined", (ada) => ada.after("Intro.").joinForward().run(), WHOLE.replace("|", "")],
];

it.each(CHANGES)("a sentence returns to a paragraph that is now %s", async (_name, change, expected) => {
  const [ada, ben] = team();
  ben.after("spring.").insertContent(" Agreed: <b>4200</b>.").run();
  change(ada);
  await ben.receive(ada);
  expect(ben.editor.getText()).not.toContain("4200");
  expect(ben.losses).toMatchObject([{ by: "ben", kind: "text", text: " Agreed: 4200." }]);
  expect(ben.putBack()).toBe(expected);
  await ada.receive(ben);
  expect(ada.losses).toEqual(ben.losses);
});

it.each(CHANGES)("nothing is reported if the sentence had arrived before it was %s", async (_name, change) => {
  const [ada, ben] = team();
  ben.after("spring.").insertContent(" Agreed: 4200.").run();
  await ada.receive(ben);
  ada.after("4200").deleteRange({ from: 30, to: 33 }).run();
  change(ada);
  await ben.receive(ada);
  expect(ben.losses).toEqual([]);
});

it("keeps only the part that was still on its way, without its corrected typos, after a reload", async () => {
  const [ada, before] = team();
  before.after("spring.").insertContent(" Seen.").run();
  await ada.receive(before);
  before.after("Seen.").insertContent(" Unseenx").run();
  const { from } = before.editor.state.selection;
  before.editor.commands.deleteRange({ from: from - 1, to: from });
  ada.after("Budget").toggleBulletList().run();
  const ben = new Device("ben", before.doc);
  await ben.receive(ada);
  expect(ben.losses).toMatchObject([{ text: " Unseen" }]);
  expect(ben.putBack()).toContain("|Budget for spring. Seen. Unseen|");
});

it("returns a cell of a deleted row below its table", async () => {
  const [ada, ben] = team();
  ben.after("Fuel").insertContent(" 80").run();
  ada.after("Fuel").deleteRow().run();
  await ben.receive(ada);
  expect(ben.putBack()).toBe("Intro.|Budget for spring.|End.|Rent|Fuel 80");
});

it("the member who removed the block offline keeps the text of an author who has left, once", async () => {
  const [ada, ben] = team();
  ben.after("spring.").insertContent(" Agreed.").run();
  ada.after("Budget").toggleBulletList().run();
  Y.applyUpdate(ada.durableDoc, Y.encodeStateAsUpdate(ben.doc));
  await ada.receive(ben);
  ada.pendingDurable = 1;
  ada.durable();
  ada.pendingDurable = 0;
  ada.durable();
  expect(ada.losses).toMatchObject([{ by: "ben", text: " Agreed." }]);
  await ben.receive(ada);
  expect(ben.losses).toEqual(ada.losses);
});

/** Renames the page as earlier releases do. */
const rename = ({ doc }: Device, title: string) => doc.getMap<Y.Map<string>>("pages").get("lane")?.set("title", title);

it("keeps the title that loses against a concurrent one, but not one that was renamed later", async () => {
  const [ada, ben] = team();
  new Catalog(ada.doc).add("lane", "Plan", null);
  await ben.receive(ada);
  rename(ben, "Ben’s first");
  await ada.receive(ben);
  rename(ada, "Ada’s first");
  await ben.receive(ada);
  expect(ben.losses).toEqual([]);
  rename(ada, "Ada’s");
  rename(ben, "Ben’s");
  const sent = new Device("carol", ben.doc);
  await ben.receive(ada);
  await ada.receive(sent);
  const lost = [...ada.losses, ...ben.losses].map(({ kind, text }) => `${kind} ${text}`);
  expect(lost).toEqual([new Catalog(ada.doc).page("lane")?.title === "Ada’s" ? "title Ben’s" : "title Ada’s"]);
});

it("keeps the edit of a comment that another device has deleted", async () => {
  const laptop = new Device("ben");
  laptop.doc.getArray(COMMENTS).push([new Y.Map([["text", "First"]])]);
  const phone = new Device("ben", laptop.doc);
  phone.doc.getArray<Y.Map<string>>(COMMENTS).get(0).set("text", "Second");
  laptop.doc.getArray(COMMENTS).delete(0);
  await phone.receive(laptop);
  expect(phone.losses).toMatchObject([{ kind: "comment", text: "Second" }]);
});
