/** Each block runs in the direction of its first letter. The direction is not stored. */
import { Extension } from "@tiptap/core";
import type { Node } from "@tiptap/pm/model";
import { Plugin } from "@tiptap/pm/state";
import { Decoration, DecorationSet } from "@tiptap/pm/view";

type Direction = "ltr" | "rtl";

const FIRST_LETTER = /[\p{L}\u200e\u200f]/u;
const RIGHT_TO_LEFT = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}\u200f]/u;

function directionOf(text: string): Direction | null {
  const [letter] = FIRST_LETTER.exec(text) ?? [];
  return letter ? (RIGHT_TO_LEFT.test(letter) ? "rtl" : "ltr") : null;
}

const known = new WeakMap<Node, Direction | null>();

/** `dir="auto"` cannot do this: it skips children that have a direction, so a list would not follow its items. */
function decorate(parent: Node, start: number, inherited: Direction, found: Decoration[]): Decoration[] {
  let previous = inherited;
  parent.forEach((node, offset) => {
    if (!known.has(node)) known.set(node, node.type.spec.code ? "ltr" : directionOf(node.textContent));
    // A block without letters, such as a new line, continues the one before it.
    const dir = node.type.name === "tableRow" ? inherited : (known.get(node) ?? previous);
    if (dir !== inherited) found.push(Decoration.node(start + offset, start + offset + node.nodeSize, { dir }));
    if (!node.isTextblock) decorate(node, start + offset + 1, dir, found);
    previous = dir;
  });
  return found;
}

export const Directions = Extension.create({
  name: "directions",
  addProseMirrorPlugins() {
    const draw = (doc: Node): DecorationSet => DecorationSet.create(doc, decorate(doc, 0, "ltr", []));
    const plugin: Plugin<DecorationSet> = new Plugin({
      state: { init: (_, { doc }) => draw(doc), apply: (tr, before) => (tr.docChanged ? draw(tr.doc) : before) },
      props: { decorations: (state) => plugin.getState(state) },
    });
    return [plugin];
  },
});

/** Does the same for text that is drawn without an editor. */
export function setDirections(text: HTMLElement): void {
  for (const block of text.querySelectorAll<HTMLElement>(
    "p, h1, h2, h3, h4, h5, h6, ul, ol, li, blockquote, table, pre",
  )) {
    const direction = block.localName === "pre" ? "ltr" : directionOf(block.textContent);
    if (direction && direction !== (block.closest<HTMLElement>("[dir]")?.dir ?? "ltr")) block.dir = direction;
  }
}
