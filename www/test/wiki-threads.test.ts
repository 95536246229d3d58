// @vitest-environment happy-dom
/** Threads, and the words that they quote, through edits, merges and an export. */
import { expect, it } from "vitest";
import * as Y from "yjs";
import { anchorAt, QuoteFinder } from "../wiki/comments/quotes.js";
import { keepQuotes } from "../wiki/comments/restored-quotes.js";
import { addComment, commentsOf, setOpen, threadsOf, threadsToRead } from "../wiki/comments/threads.js";
import { restoreContent } from "../wiki/history/restore.js";
import { layoutOf } from "../wiki/layout.js";
import { exportWiki } from "../wiki/transfer/export.js";
import { Member, sync } from "./editing/member.js";
import { loose, unzip, Wiki, zipped } from "./memory-wiki.js";

const ADA = { holderKey: "ada", name: "Ada" };
const BEN = { holderKey: "ben", name: "Ben" };
const TEXT = "- We pay the rent.\n\nThey pay the rent too.\n\nEnd";

const firstDoc = (wiki: Wiki): Y.Doc => wiki.read(wiki.catalog.all[0].lane);
const outline = (doc: Y.Doc): string[] =>
  threadsOf(doc).map(({ comments, isOpen }) => `${comments.map((it) => it.get("text"))}${isOpen ? "" : " closed"}`);

/** The block of each quoted span, with the span in brackets. */
function quoted({ doc, page }: Member): string[] {
  return new QuoteFinder(layoutOf(doc)).find(commentsOf(doc).get(0).toJSON()).map(([from, to]) => {
    const [start, end] = [page.resolve(from).start(), page.resolve(to).end()];
    return `${page.textBetween(start, from)}[${page.textBetween(from, to, "/")}]${page.textBetween(to, end)}`;
  });
}

/** Ada has commented on the second "pay the rent". */
async function team(): Promise<{ wiki: Wiki; ada: Member; ben: Member }> {
  const wiki = await new Wiki().import(loose({ "Rent.md": TEXT }));
  const [ada, ben] = [new Member("ada", 1, firstDoc(wiki)), new Member("ben", 2, firstDoc(wiki))];
  const { from } = ada.at("They ").editor.state.selection;
  const quote = "pay the rent";
  addComment(ada.doc, ADA, { text: "Why?", quote, anchor: anchorAt(layoutOf(ada.doc), [[from, from + quote.length]]) });
  await sync(ada, ben);
  return { wiki, ada, ben };
}

it("one action closes a thread, and a reply that its closer had not received reopens it", async () => {
  const { ada, ben } = await team();
  const [{ id: replyTo }] = threadsOf(ben.doc);
  addComment(ben.doc, BEN, { text: "Other" });
  addComment(ben.doc, BEN, { text: "Because", replyTo });
  await sync(ada, ben);
  expect(threadsToRead(ada.doc, ADA).map((ids) => ids.length)).toEqual([1, 1]);
  setOpen(ada.doc, threadsOf(ada.doc)[0], false);
  expect(outline(ada.doc)).toEqual(["Why?,Because closed", "Other"]);
  addComment(ben.doc, BEN, { text: "Wait", replyTo });
  await sync(ada, ben);
  expect(outline(ada.doc)).toEqual(["Why?,Because,Wait", "Other"]);
  commentsOf(ada.doc).delete(0);
  expect(outline(ada.doc)).toEqual(["Other", "Because,Wait"]);
});

it.each<[string, (ben: Member) => unknown, string[]]>([
  [
    "typing in and around it",
    (it) => it.at("They pay ").type("half ").at("They ").type("do "),
    ["They do [pay half the rent] too."],
  ],
  ["a split", (it) => it.at("They pay").press("Enter"), ["They [pay]", "[ the rent] too."]],
  ["a move", (it) => ((slice) => it.at("End").paste(slice))(it.at("They").cut()), ["EndThey [pay the rent] too."]],
  ["a deletion", (it) => it.at("They").cut(), []],
  ["an undone deletion", (it) => it.at("They").cut() && it.editor.commands.undo(), ["They [pay the rent] too."]],
])("a quote follows %s", async (_, edit, expected) => {
  const { ada, ben } = await team();
  edit(ben);
  await sync(ada, ben);
  expect(quoted(ada)).toEqual(expected);
});

it("a comment of an earlier release is a thread, and its quote is found by its words", async () => {
  const { ada } = await team();
  commentsOf(ada.doc).insert(0, [new Y.Map(Object.entries({ by: "cy", atMs: 1, text: "Old", quote: "rent. They" }))]);
  addComment(ada.doc, ADA, { text: "New", replyTo: threadsOf(ada.doc)[0].id });
  expect(outline(ada.doc)).toEqual(["Old,New", "Why?"]);
  expect(quoted(ada)).toEqual(["We pay the [rent./They] pay the rent too."]);
});

it("an export keeps the threads and the place of each quote", async () => {
  const { wiki, ada } = await team();
  ada.at("They pay ").type("half ");
  addComment(ada.doc, BEN, { text: "Because", replyTo: threadsOf(ada.doc)[0].id });
  Y.applyUpdate(firstDoc(wiki), Y.encodeStateAsUpdate(ada.doc));
  const files = await unzip((await exportWiki(wiki, "Ours")).zip);
  const imported = async (changed = {}) =>
    new Member("cy", 3, firstDoc(await new Wiki().import(await zipped({ ...files, ...changed }))));
  const same = await imported();
  expect([outline(same.doc), quoted(same)]).toEqual([["Why?,Because"], ["They [pay half the rent] too."]]);
  expect(quoted(await imported({ "Rent.md": "Now all pay the rent." }))).toEqual(["Now all [pay the rent]."]);
});

it("a closed thread is to be read only by the members who have written in it", async () => {
  const { ada } = await team();
  addComment(ada.doc, BEN, { text: "Because", replyTo: threadsOf(ada.doc)[0].id });
  setOpen(ada.doc, threadsOf(ada.doc)[0], false);
  const counts = (member: typeof ADA): number[] => threadsToRead(ada.doc, member).map((ids) => ids.length);
  expect([counts(ADA), counts({ holderKey: "cy", name: "Cy" })]).toEqual([[1], []]);
});

it.each<[string, (ben: Member) => unknown]>([
  ["its paragraph was emptied", (it) => it.select("They", "too.").type("Gone")],
  ["its last word was replaced", (it) => it.select("rent too.").type("bill too.")],
  ["its first word was replaced", (it) => it.select("They pay").type("They owe")],
  ["the blocks around it changed", (it) => it.at("too.").type(" Yes.").press("Enter").type("More")],
])("a restored version has the quote again after %s", async (_, edit) => {
  const { ada, ben } = await team();
  const version = ada.editor.getJSON();
  for (let round = 0; round < 2; round++) {
    edit(ben);
    await sync(ada, ben);
    keepQuotes(ada.doc, ada.editor, () => restoreContent(ada.editor, version));
    await sync(ada, ben);
    expect(quoted(ben)).toEqual(["They [pay the rent] too."]);
  }
});

it("a restored version without the quoted words does not mark equal words that have stayed", async () => {
  const { ada, ben } = await team();
  ben.select("They", "too.").type("Gone");
  const version = ben.editor.getJSON();
  ben.at("End").type(" of it");
  await sync(ada, ben);
  keepQuotes(ada.doc, ada.editor, () => restoreContent(ada.editor, version));
  expect(quoted(ada)).toEqual([]);
});
