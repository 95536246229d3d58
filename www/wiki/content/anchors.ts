/** The anchors by which links name places in a page: the slugs of its headings, and the names that a block carries. */
import { Extension } from "@tiptap/core";
import type { Node } from "@tiptap/pm/model";
import { Plugin } from "@tiptap/pm/state";
import { Mapping } from "@tiptap/pm/transform";
import type { EditorView } from "@tiptap/pm/view";
import GithubSlugger from "github-slugger";
import { isRedraw } from "remuda/tiptap/internal";
import { percentDecoded } from "./addresses.js";

/** A heading that has rested this long may have been linked to. */
const REST_MS = 10_000;

export const NAMED_BLOCKS = ["paragraph", "heading", "codeBlock"];

/** Follows GitHub's rules, which number repeated headings. */
export function anchorsOf(headings: string[]): string[] {
  const slugger = new GithubSlugger();
  return headings.map((heading) => slugger.slug(heading));
}

/** Reads a block's `anchors` attribute. It has one name on each line. */
export const namesIn = (anchors: unknown): string[] =>
  typeof anchors === "string" ? anchors.split("\n").filter(Boolean) : [];

export const withNames = (anchors: unknown, names: string[]): string =>
  [...new Set([...namesIn(anchors), ...names])].join("\n");

/** GitHub puts a prefix before every name, and follows links with and without it. */
export const comparable = (name: string): string =>
  name
    .normalize("NFC")
    .toLowerCase()
    .replace(/^user-content-/, "");

/** The block that an anchor such as `#setup` names. A name goes before a slug, so that older links keep their target. */
export function findPlace(text: HTMLElement, anchor: string): Element | undefined {
  const wanted = percentDecoded(anchor.slice(1));
  const blocks = [...text.querySelectorAll<HTMLElement>("[data-anchors]")];
  const named = (isSame: (name: string) => boolean): Element | undefined =>
    blocks.find(({ dataset }) => namesIn(dataset.anchors).some(isSame));
  const headings = [...text.querySelectorAll("h1, h2, h3, h4, h5, h6")];
  const slugs = anchorsOf(headings.map(ownText)).map(comparable);
  return (
    named((name) => name === wanted) ??
    headings[slugs.indexOf(comparable(wanted))] ??
    named((name) => comparable(name) === comparable(wanted))
  );
}

/** Another member's cursor puts a name inside the heading. */
function ownText(heading: Element): string {
  const copy = heading.cloneNode(true) as Element;
  for (const caret of copy.querySelectorAll(".caret")) caret.remove();
  return copy.textContent;
}

export const Anchors = Extension.create({
  name: "anchors",
  addGlobalAttributes: () => [
    {
      types: NAMED_BLOCKS,
      attributes: {
        anchors: {
          default: null,
          keepOnSplit: false,
          parseHTML: (block) => block.getAttribute("data-anchors"),
          renderHTML: ({ anchors }) => (anchors ? { "data-anchors": anchors } : {}),
        },
      },
    },
  ],
  addProseMirrorPlugins: () => [keepSlugs()],
});

/** The slug of each heading by its position, and the names that all blocks carry. */
function placesIn(doc: Node): { slugs: Map<number, string>; names: Set<string> } {
  const [slugger, slugs, names] = [new GithubSlugger(), new Map<number, string>(), new Set<string>()];
  doc.descendants((node, at) => {
    if (node.type.name === "heading") slugs.set(at, slugger.slug(node.textContent));
    for (const name of namesIn(node.attrs.anchors)) names.add(name);
    return !node.isTextblock;
  });
  return { slugs, names };
}

/** When an edit changes a heading's slug, the block keeps the old slug as a name. */
function keepSlugs(): Plugin {
  // The slug that the last edit produced. A person is still typing it, so no link has it.
  let [unfinished, editedAtMs]: [string | undefined, number] = [undefined, 0];
  /** Old slugs, each with a position in its block. Redrawing a block would end a composition, so they wait for its end. */
  let due: { slug: string; pos: number }[] = [];
  let view: EditorView | undefined;
  const blur = (): void => {
    unfinished = undefined;
  };
  const compositionend = (): void => {
    setTimeout(() => due.length > 0 && !view?.isDestroyed && view?.dispatch(view.state.tr));
  };
  return new Plugin({
    view(opened) {
      view = opened;
      return {};
    },
    props: { handleDOMEvents: { blur, compositionend } },
    appendTransaction(transactions, before, { doc, tr, selection: { $head } }) {
      const isEdit = transactions.some(({ docChanged }) => docChanged) && !transactions.some(isRedraw);
      if (!isEdit && due.length === 0) return null;
      if (Date.now() - editedAtMs > REST_MS) blur();
      for (const [at, slug] of isEdit ? placesIn(before.doc).slugs : [])
        if (slug && slug !== unfinished) due.push({ slug, pos: at + 1 });
      const [now, mapping] = [placesIn(doc), new Mapping(transactions.flatMap(({ mapping }) => mapping.maps))];
      due = due.flatMap(({ slug, pos }) => {
        const mapped = mapping.mapResult(pos);
        const place = doc.resolve(mapped.pos);
        const isGone = mapped.deletedAcross || !place.parent.isTextblock;
        return isGone || now.names.has(slug) || now.slugs.get(place.before()) === slug ? [] : { slug, pos: mapped.pos };
      });
      if (isEdit) [unfinished, editedAtMs] = [now.slugs.get($head.depth > 0 ? $head.before() : -1), Date.now()];
      for (const { slug, pos } of view?.composing || transactions.some(isRedraw) ? [] : due.splice(0)) {
        const place = tr.doc.resolve(pos);
        tr.setNodeAttribute(place.before(), "anchors", withNames(place.parent.attrs.anchors, [slug]));
      }
      return tr.docChanged ? tr : null;
    },
  });
}
