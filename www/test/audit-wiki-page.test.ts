// @vitest-environment happy-dom
/** The auditor reads a wiki page as its members see it. */
import { expect, test } from "vitest";
import * as Y from "yjs";
import { readWikiPage } from "../audit/wiki-page.js";
import { wikiPageView } from "../audit/wiki-page-view.js";
import { wikiText } from "../audit/wiki-text.js";
import { Member } from "./editing/member.js";
import { storedPage } from "./editing/pages.js";

const TABLE = "<table><tr><th>Payee</th><th>Paid</th></tr><tr><td>Ann</td><td>100</td></tr></table>";
const TASKS =
  '<ul data-type="taskList"><li data-type="taskItem" data-checked="true">Pay</li><li data-type="taskItem">Call</li></ul>';

/** An export has only updates, which do not say the classes of the root types. */
function received(source: Y.Doc): Y.Doc {
  const doc = new Y.Doc();
  Y.applyUpdate(doc, Y.encodeStateAsUpdate(source));
  return doc;
}

test.each(["imported", "pasted"] as const)("an edited %s page has its rows, ticks and struck words", (source) => {
  const ada = new Member("Ada", 3, storedPage(`${TABLE}${TASKS}<p>It is <s>not</s> paid.</p>`, source));
  ada.at("100").run((chain) => chain.addRowAfter());
  ada.at("100").press("Tab").type("Bob").press("Tab").type("5");
  ada.editor.destroy();
  const lines = ["| Payee | Paid |", "| Ann | 100 |", "| Bob | 5 |", "[x] Pay", "[ ] Call", "It is ~~not~~ paid."];
  expect(wikiText(received(ada.doc))).toBe(lines.join("\n"));
  const page = readWikiPage(received(ada.doc));
  const parts = page ? [...wikiPageView(page).querySelectorAll("tr, li, s")] : [];
  expect(parts.map((it) => it.textContent)).toEqual(["PayeePaid", "Ann100", "Bob5", "☑Pay", "☐Call", "not"]);
});

test.each([
  ["a plain text", (doc: Y.Doc) => doc.getText("text").insert(0, "Words")],
  ["another editor's nodes", (doc: Y.Doc) => doc.getXmlFragment("text").push([new Y.XmlElement("mention")])],
])("%s is no wiki page", (_, write) => {
  const doc = new Y.Doc();
  write(doc);
  expect(wikiText(received(doc))).toBeUndefined();
});
