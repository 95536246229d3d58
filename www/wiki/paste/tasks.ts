/** Turns the checklists of other editors into the wiki's tasks. A tick that no task can show stays as `[x]`. */

/** A selector for the items of one markup, and one for those of them that are ticked. */
const MARKUPS: [item: string, ticked: string][] = [
  // Google Docs and Lexical
  ["[role=checkbox], [aria-checked]", "[aria-checked=true]"],
  // Confluence's pages
  [".inline-task-list > li, [data-inline-task-id]", ".checked"],
  // The editor of Confluence Cloud and Jira
  ["[data-task-state]", "[data-task-state=DONE]"],
  // Quill 2 and Quill 1
  ["[data-list=checked], [data-list=unchecked]", "[data-list=checked]"],
  ["ul[data-checked] > li", "[data-checked=true] > li"],
  // Editors that build on ProseMirror
  ["[data-checked]", "[data-checked=true], [data-checked=''], [data-checked='1']"],
  // TinyMCE
  [".tox-checklist > li", ".tox-checklist--checked"],
  // Evernote
  ["[style*='--en-todo'] > li", "[style*='--en-checked:true'], [style*='--en-checked: true']"],
  // OneNote
  ["[data-tag*='to-do']", "[data-tag*=':completed']"],
  // Dropbox Paper
  [".listtype-task > li, .listtype-taskdone > li", ".listtype-taskdone > li"],
  [".checklist > li", ".checked"],
];
/** A box that is an element of its own. Notion's export draws it with a class. */
const BOX = "input[type=checkbox], [role=checkbox]:not(li), .checkbox-on, .checkbox-off";
const TICKED_BOX = "[checked], [aria-checked=true], .checkbox-on";
/** A box that is the start of an item's text, as on Notion's clipboard. */
const WRITTEN_BOX = /^\s*(?:\[[ \u00a0]\]\s|[☐□]|(\[x\]\s|[☑☒])\ufe0f?)\s*/iu;
const OWN_TASK = "ul[data-type=taskList] > li[data-type=taskItem]";
const ATLASSIAN_LIST = "div[data-task-list-local-id], div[data-node-type=actionList]";

interface Task {
  item: Element;
  isTicked: boolean;
  removeBox(): void;
}

const written = (isTicked: boolean): string => (isTicked ? "[x] " : "[ ] ");

/** Undefined for a bullet that is no box. */
export function isTickedBullet(bullet: string): boolean | undefined {
  const box = WRITTEN_BOX.exec(bullet);
  return box ? box[1] !== undefined : undefined;
}

function rename(element: Element, name: string): Element {
  const renamed = element.ownerDocument.createElement(name);
  for (const attribute of element.attributes) renamed.setAttributeNode(attribute.cloneNode() as Attr);
  renamed.append(...element.childNodes);
  element.replaceWith(renamed);
  return renamed;
}

/** Atlassian's editor writes its lists with `div`, and OneNote tags paragraphs. */
export function listLooseTasks(root: ParentNode): void {
  for (const list of root.querySelectorAll(ATLASSIAN_LIST)) rename(list, "ul");
  for (const task of root.querySelectorAll("div[data-task-local-id], p[data-tag*='to-do']")) {
    if (task.parentElement?.localName === "li") continue;
    const item = rename(task, "li");
    if (item.parentElement?.localName === "ul") continue;
    const previous = item.previousElementSibling;
    const list = previous?.matches("ul[data-loose]") ? previous : item.ownerDocument.createElement("ul");
    list.setAttribute("data-loose", "");
    item.before(list);
    list.append(item);
  }
}

/** The first words of an item, unless they are code. */
function firstText(item: Element): Text | null {
  const texts = document.createTreeWalker(item, NodeFilter.SHOW_TEXT);
  let text = texts.nextNode() as Text | null;
  while (text && !text.data.trim()) text = texts.nextNode() as Text | null;
  return text?.parentElement?.closest("li, code, pre") === item ? text : null;
}

/** A box can hold its label. */
const dropBox = (box: Element): void => (box.textContent.trim() ? box.replaceWith(...box.childNodes) : box.remove());

function taskOf(item: Element): Task | null {
  const own = (selector: string): Element[] =>
    [...item.querySelectorAll(selector)].filter((part) => part.closest("li") === item);
  const [box] = own(BOX);
  for (const [selector, ticked] of MARKUPS) {
    const marked = item.matches(selector) ? item : own(`:is(p, span):is(${selector})`).find((it) => it !== box);
    if (!marked) continue;
    // Google Docs draws the box as a picture.
    const isDrawn = item.matches("[role=checkbox]") && item.firstElementChild?.localName === "img";
    const drawn = box ?? (isDrawn ? item.firstElementChild : null);
    const removeBox = (): void => (drawn ? dropBox(drawn) : undefined);
    return { item, isTicked: marked.matches(ticked) || Boolean(box?.matches(TICKED_BOX)), removeBox };
  }
  return box ? { item, isTicked: box.matches(TICKED_BOX), removeBox: () => dropBox(box) } : null;
}

function writtenTaskOf(item: Element): Task | null {
  const text = firstText(item);
  const [start, tick] = WRITTEN_BOX.exec(text?.data ?? "") ?? [];
  if (start === undefined) return null;
  return { item, isTicked: tick !== undefined, removeBox: () => text?.deleteData(0, start.length) };
}

function becomeTask({ item, isTicked, removeBox }: Task): void {
  removeBox();
  item.setAttribute("data-type", "taskItem");
  item.setAttribute("data-checked", String(isTicked));
  // The editor reads a task's content from its first `div`.
  const content = item.ownerDocument.createElement("div");
  content.append(...item.childNodes);
  item.append(content);
}

function writeBox({ item, isTicked, removeBox }: Task): void {
  removeBox();
  const text = firstText(item);
  if (text) text.data = written(isTicked) + text.data.trimStart();
  else item.prepend(written(isTicked));
}

export function markTasks(root: ParentNode): void {
  // Text that is copied within the wiki stays as it was typed.
  const readsText = !root.querySelector("[data-pm-slice]");
  for (const list of root.querySelectorAll("ul, ol")) {
    const items = [...list.children].filter(({ localName }) => localName === "li");
    if (items.every((item) => item.matches(OWN_TASK))) continue;
    const tasks = items.flatMap((item) => taskOf(item) ?? (readsText ? writtenTaskOf(item) : null) ?? []);
    // Quill writes every list as `ol`.
    const isNumbered = list.localName === "ol" && !items.every((item) => item.hasAttribute("data-list"));
    if (isNumbered || tasks.length < items.length) {
      for (const task of items.flatMap((item) => taskOf(item) ?? [])) writeBox(task);
    } else {
      for (const task of tasks) becomeTask(task);
      rename(list, "ul").setAttribute("data-type", "taskList");
    }
  }
  for (const box of root.querySelectorAll("input[type=checkbox]:not([hidden])"))
    if (!box.closest(OWN_TASK)) box.replaceWith(written(box.matches(TICKED_BOX)));
}
