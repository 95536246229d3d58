// @vitest-environment happy-dom
/** The checklists of other editors keep their ticks when they are pasted. */
import { DOMParser, type Node } from "@tiptap/pm/model";
import { expect, it } from "vitest";
import { SCHEMA } from "../wiki/content/schema.js";
import { prepareHtml } from "../wiki/paste/html.js";

/** A ticked task is `+`, and an open one `-`. */
function outline(node: Node): string {
  if (node.isTextblock) return node.textContent.trim();
  const inner = node.children.map(outline).join(" ");
  if (node.type.name === "taskItem") return `${node.attrs.checked ? "+" : "-"}${inner}`;
  return node.type.name.endsWith("List") ? `(${inner})` : inner;
}

function pasted(html: string): string {
  const holder = document.createElement("div");
  holder.innerHTML = prepareHtml(html).html;
  return outline(DOMParser.fromSchema(SCHEMA).parse(holder));
}

const word = (bullet: string, text: string): string =>
  `<p style="mso-list:l0 level1 lfo1"><span style="mso-list:Ignore">${bullet}&nbsp;</span>${text}</p>`;
const atlassian = (state: string, text: string): string =>
  `<div data-task-local-id="${text}" data-task-state="${state}">${text}</div>`;

it.each(
  Object.entries({
    Confluence: '<ul class="inline-task-list"><li class="checked"><span>a</span></li><li>b</li></ul>',
    "Confluence's editor": `<div data-node-type="actionList">${atlassian("DONE", "a")}${atlassian("TODO", "b")}</div>`,
    "Confluence Cloud":
      '<div data-task-list-local-id=""><div data-task-local-id="1"><span><input type="checkbox" checked></span><div>a</div></div><div data-task-local-id="2"><span><input type="checkbox"></span><div>b</div></div></div>',
    GitHub: '<ul><li><input type="checkbox" checked> a</li><li><input type="checkbox"> b</li></ul>',
    "Google Docs":
      '<ul><li role="checkbox" aria-checked="true"><img src="data:image/png;base64,AAAA"><p>a</p></li><li role="checkbox" aria-checked="false"><p>b</p></li></ul>',
    "Notion's clipboard": "<ul><li>[x]  a</li><li>[ ]  b</li></ul>",
    "Notion's export":
      '<ul class="to-do-list"><li><div class="checkbox checkbox-on"></div> a</li><li><div class="checkbox checkbox-off"></div> b</li></ul>',
    "Quill 2": '<ol><li data-list="checked">a</li><li data-list="unchecked">b</li></ol>',
    TinyMCE: '<ul class="tox-checklist"><li class="tox-checklist--checked">a</li><li>b</li></ul>',
    Evernote:
      '<ul style="--en-todo:true;"><li style="--en-checked:true;">a</li><li style="--en-checked:false;">b</li></ul>',
    OneNote: '<p data-tag="to-do:completed">a</p><p data-tag="to-do">b</p>',
    Word: word("☒", "a") + word("☐", "b"),
    "a list with a type of its own":
      '<ul data-type="todo"><li data-checked="true">a</li><li data-checked="false">b</li></ul>',
    "a list with drawn boxes":
      '<ul><li><span role="checkbox" aria-checked="true"></span>a</li><li><span role="checkbox" aria-checked="false">b</span></li></ul>',
    "this wiki":
      '<ul data-type="taskList"><li data-type="taskItem" data-checked="true"><label><input type="checkbox" checked></label><div><p>a</p></div></li><li data-type="taskItem" data-checked="false"><label><input type="checkbox"></label><div><p>b</p></div></li></ul>',
  }),
)("a checklist of %s becomes tasks", (_, html) => expect(pasted(html)).toBe("(+a -b)"));

it.each([
  ['<ul data-checked="true"><li>a</li></ul><ul data-checked="false"><li>b</li></ul>', "(+a) (-b)"],
  [
    `<div data-node-type="actionList">${atlassian("TODO", "a")}<div data-node-type="actionList">${atlassian("DONE", "b")}</div></div>`,
    "(-a (+b))",
  ],
  ['<ul class="inline-task-list"><li>a<ul><li>b</li></ul></li></ul>', "(-a (b))"],
  ['<ul><li><input type="checkbox" checked> a</li><li>b</li></ul>', "([x] a b)"],
  ['<ol><li><p><input type="checkbox" checked> a</p></li></ol>', "([x] a)"],
  ['<p><input type="checkbox" checked>a</p>', "[x] a"],
  ['<ul><li class="checked">a</li></ul>', "(a)"],
  ['<ul data-pm-slice="0 0 []"><li>[x] a</li></ul>', "([x] a)"],
  ["<ul><li>☑ a</li><li>b</li></ul>", "(☑ a b)"],
  ["<ul><li><code>[x] a</code></li></ul>", "([x] a)"],
])("%s gives %s", (html, expected) => expect(pasted(html)).toBe(expected));
