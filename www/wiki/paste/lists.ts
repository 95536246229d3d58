/** Rebuilds the lists that office programs put on the clipboard as flat paragraphs or items. */
import { isTickedBullet, listLooseTasks, markTasks } from "./tasks.js";

interface Item {
  /** Gives the item its content, and is then removed. */
  source: Element;
  level: number;
  tag: "ul" | "ol";
  /** Word's name of the list. Two lists of one kind can follow each other. */
  id?: string | undefined;
  start?: number;
  type?: string;
}

const NUMBER = /^\(?(?:(?:\d+\.)*(\d+)[.)]?|([a-z]|[ivxlc]+)[.)])$/i;
const ROMAN: Record<string, number> = { i: 1, v: 5, x: 10, l: 50, c: 100 };
const MAX_LEVEL = 9;

const styleOf = (element: Element): string => element.getAttribute("style") ?? "";

function romanValue(numeral: string): number {
  const digits = [...numeral.toLowerCase()].map((digit) => ROMAN[digit] ?? 0);
  return digits.reduce((sum, digit, at) => sum + (digit < (digits[at + 1] ?? 0) ? -digit : digit), 0);
}

/** Null for a label such as `Article 1`, which a list cannot show. */
function kindOf(marker: string): Pick<Item, "tag" | "start" | "type"> | null {
  const [, digits, letters] = NUMBER.exec(marker) ?? [];
  if (digits) return { tag: "ol", start: Number(digits) };
  if (!letters) return marker.length <= 2 ? { tag: "ul" } : null;
  const isRoman = letters.length > 1 || /i/i.test(letters);
  const [type, start] = isRoman ? ["i", romanValue(letters)] : ["a", letters.toLowerCase().charCodeAt(0) - 96];
  return { tag: "ol", start, type: letters === letters.toLowerCase() ? type : type.toUpperCase() };
}

/** Word writes the bullet or number as text, between two conditional comments or in a marked span. */
function markerNodes(paragraph: Element): ChildNode[] {
  const comments = document.createTreeWalker(paragraph, NodeFilter.SHOW_COMMENT);
  for (let comment = comments.nextNode(); comment; comment = comments.nextNode()) {
    if (!comment.nodeValue?.includes("!supportLists")) continue;
    const nodes: ChildNode[] = [];
    for (let next = comment.nextSibling; next; next = next.nextSibling) {
      if (next.nodeType === Node.COMMENT_NODE && next.nodeValue?.includes("endif")) return nodes;
      nodes.push(next);
    }
  }
  return [...paragraph.querySelectorAll("span")]
    .filter((span) => /mso-list:\s*ignore/i.test(styleOf(span)))
    .slice(0, 1);
}

function wordItems(root: ParentNode): Item[] {
  return [...root.querySelectorAll("p")].flatMap((source) => {
    const [, id, level = 1] = /mso-list:\s*(l\d+)\s+level(\d+)/i.exec(styleOf(source)) ?? [];
    const nodes = markerNodes(source);
    const marker = nodes.map(({ textContent }) => textContent).join("");
    const kind = (id || nodes.length > 0) && !source.closest("li") && kindOf(marker.trim());
    if (!kind) return [];
    for (const node of nodes) node.remove();
    const isTicked = isTickedBullet(marker);
    if (isTicked !== undefined) source.setAttribute("data-checked", String(isTicked));
    return { source, level: Number(level), id, ...kind };
  });
}

/** Word for the web writes a list for each item, and Google Docs can write all levels in one list. Both state the level. */
function levelledItems(root: ParentNode): Item[] {
  const levelOf = (item: Element): number =>
    Number(item.getAttribute("data-aria-level") ?? item.getAttribute("aria-level"));
  return [...root.querySelectorAll("ul, ol")].flatMap((list) => {
    const items = [...list.children];
    const isFlat = !list.parentElement?.closest("ul, ol") && !list.querySelector("ul, ol");
    if (!isFlat || !items.every((item) => levelOf(item) > 0)) return [];
    const [tag, start] = [list.localName as Item["tag"], Number(list.getAttribute("start") ?? 1)];
    const wrapper = list.parentElement;
    if (
      wrapper?.localName === "div" &&
      wrapper.children.length === 1 &&
      wrapper.textContent.trim() === list.textContent.trim()
    )
      wrapper.replaceWith(list);
    list.replaceWith(...items);
    return items.map((source, at) => ({
      source,
      level: levelOf(source),
      tag,
      id: source.getAttribute("data-listid") ?? undefined,
      ...(at === 0 && { start }),
    }));
  });
}

/** The node before `node`, apart from comments and white space. */
function before(node: Node): Node | null {
  let previous = node.previousSibling;
  while (
    previous &&
    previous.nodeType !== Node.ELEMENT_NODE &&
    (previous.nodeType === Node.COMMENT_NODE || !previous.textContent?.trim())
  )
    previous = previous.previousSibling;
  return previous;
}

function nest(items: Item[]): void {
  let open: { list: Element; first: Item; next: number }[] = [];
  for (const item of items) {
    const { source, tag, start, type } = item;
    const level = Math.min(item.level, MAX_LEVEL);
    if (before(source) !== open[0]?.list) open = [];
    while (open.length > 1 && (open.at(-1)?.first.level ?? 0) > level) open.pop();
    let top = open.at(-1);
    if (top && top.first.level >= level) {
      // In a list of letters, `i.` follows `h.`. In a Roman list, `v.` follows `iv.`.
      const isInOrder = start === undefined || type !== undefined || start === top.next;
      const continues = top.first.tag === tag && (tag === "ul" || (isInOrder && top.first.id === item.id));
      if (continues) top.first.level = level;
      else {
        open.pop();
        top = undefined;
      }
    } else top = undefined;
    if (!top) {
      const list = source.ownerDocument.createElement(tag);
      if (tag === "ol") list.setAttribute("start", String(start ?? 1));
      if (type) list.setAttribute("type", type);
      const parent = open.at(-1)?.list.lastElementChild;
      if (parent) parent.append(list);
      else source.before(list);
      top = { list, first: { ...item, level }, next: start ?? 1 };
      open.push(top);
    }
    const entry = source.localName === "li" ? source : source.ownerDocument.createElement("li");
    if (entry !== source) entry.append(source);
    top.list.append(entry);
    top.next++;
  }
}

export function rebuildLists(root: ParentNode): void {
  listLooseTasks(root);
  nest(wordItems(root));
  nest(levelledItems(root));
  // Google Docs and Confluence put a sublist beside its item.
  for (const list of root.querySelectorAll("li + ul, li + ol")) list.previousElementSibling?.append(list);
  markTasks(root);
}
