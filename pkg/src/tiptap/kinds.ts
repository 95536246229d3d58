/** Sorts the blocks of a schema into the kinds that can be stored. A merge can put any block wherever its kind allows. */
import type { ContentMatch, Node, NodeType, Schema } from "@tiptap/pm/model";
import { RemudaError } from "../common/error.js";

/** A node keeps its id when it changes to another type of the same kind. */
export type Kind = "text" | "leaf" | "quote" | "list" | "item" | "table";

export interface Shape {
  kind: Kind;
  /** The inline nodes of a text block, if it does not allow them all. */
  inline?: string[];
  /** The type of a list's items. */
  item?: string;
  /** Which blocks of an item must be paragraphs. */
  paragraphs?: "first" | "only";
}

export class Kinds {
  /** Equal for equal shapes. */
  readonly key: string;
  readonly #shapes: Map<string | undefined, Shape>;

  constructor(shapes: Record<string, Shape>) {
    const entries = Object.entries(shapes).sort(([left], [right]) => (left < right ? -1 : 1));
    this.key = JSON.stringify(entries);
    this.#shapes = new Map(entries);
  }

  shapeOf(type: string | undefined): Shape | undefined {
    return this.#shapes.get(type);
  }

  of(type: string | undefined): Kind | undefined {
    return this.#shapes.get(type)?.kind;
  }
}

/** The blocks of StarterKit, with nested tasks and tables. A reader without a schema uses them. */
export const STANDARD_KINDS = new Kinds({
  paragraph: { kind: "text" },
  heading: { kind: "text" },
  codeBlock: { kind: "text", inline: [] },
  bulletList: { kind: "list", item: "listItem" },
  orderedList: { kind: "list", item: "listItem" },
  taskList: { kind: "list", item: "taskItem" },
  listItem: { kind: "item", paragraphs: "first" },
  taskItem: { kind: "item", paragraphs: "first" },
  blockquote: { kind: "quote" },
  table: { kind: "table" },
  horizontalRule: { kind: "leaf" },
});

const CELLS = ["tableCell", "tableHeader"];
/** The stored form has its own nodes of these types. */
const RESERVED_NAMES = ["column", "stray"];

export const isWrapper = (kind: Kind | undefined): boolean => kind === "list" || kind === "item" || kind === "quote";
export const kindOf = ({ type }: Node): Kind | undefined => kindsOf(type.schema).of(type.name);

const known = new WeakMap<Schema, Kinds>();

/** Throws `client/invalid-argument`, with the name of each node and mark that cannot be stored. */
export function kindsOf(schema: Schema): Kinds {
  const kinds = known.get(schema) ?? new SchemaReader(schema).read();
  known.set(schema, kinds);
  return kinds;
}

const typesAt = (match: ContentMatch): NodeType[] =>
  Array.from({ length: match.edgeCount }, (_, at) => match.edge(at).type);

/** Whether the content is one of `first`, and then any number of `rest`. It may also allow no content. */
function allows({ contentMatch }: NodeType, first: NodeType[], rest = first): boolean {
  const offers = (match: ContentMatch, types: NodeType[]): boolean =>
    match.edgeCount === types.length && types.every((type) => match.matchType(type));
  if (first.length === 0 || !offers(contentMatch, first)) return false;
  const reached = new Set(first.map((type) => contentMatch.matchType(type) as ContentMatch));
  for (const match of reached) {
    if (!match.validEnd || !offers(match, rest)) return false;
    for (const type of rest) reached.add(match.matchType(type) as ContentMatch);
  }
  return true;
}

class SchemaReader {
  /** The types that can be children of the document. */
  readonly #blocks: NodeType[];
  readonly #inline: NodeType[];
  readonly #shapes: Record<string, Shape> = {};
  readonly #faults: string[] = [];

  constructor(private readonly schema: Schema) {
    const types = Object.values(schema.nodes);
    const { contentMatch } = schema.topNodeType;
    // The first place of a document may allow fewer types than the second.
    const later = typesAt(contentMatch).flatMap((type) => typesAt(contentMatch.matchType(type) as ContentMatch));
    this.#blocks = [...new Set([...typesAt(contentMatch), ...later])];
    this.#inline = types.filter(({ isInline }) => isInline);
  }

  read(): Kinds {
    const { nodes, marks } = this.schema;
    const { paragraph } = nodes;
    if (!paragraph || !this.#blocks.includes(paragraph) || !allows(paragraph, this.#inline))
      this.#faults.push("the node `paragraph` must be a block with the content `inline*`");
    for (const type of Object.values(nodes)) {
      const fault = this.#readNode(type);
      if (fault) this.#faults.push(`the node \`${type.name}\` ${fault}`);
    }
    for (const mark of Object.values(marks))
      if (!mark.excludes(mark)) this.#faults.push(`the mark \`${mark.name}\` must exclude itself`);
    if (this.#faults.length === 0) return new Kinds(this.#shapes);
    const details = `this schema cannot be stored: ${this.#faults.join("; ")}. Change or remove those extensions`;
    throw RemudaError.client("client/invalid-argument", details);
  }

  /** Returns why the node cannot be stored. */
  #readNode(type: NodeType): string | undefined {
    const { name, spec } = type;
    if (RESERVED_NAMES.includes(name)) return "needs another name";
    if (type.isInline) return type.isLeaf ? undefined : "is inline, so it must have no content";
    if (!type.inlineContent && type.markSet?.length !== 0) return "must allow no marks on its blocks";
    const misfit = `has the content \`${spec.content ?? ""}\``;
    if (type === this.schema.topNodeType) {
      // The editor's option `textDirection` gives `dir` to every node. No command changes the document's.
      if (Object.keys(spec.attrs ?? {}).some((attribute) => attribute !== "dir")) return "must have no attributes";
      return allows(type, this.#blocks) && !type.inlineContent ? undefined : `${misfit}, and needs \`block+\``;
    }
    if (CELLS.includes(name)) return allows(type, this.#blocks) ? undefined : `${misfit}, and needs \`block+\``;
    if (name === "tableRow") {
      const cells = CELLS.flatMap((cell) => this.schema.nodes[cell] ?? []);
      return allows(type, cells) ? undefined : `${misfit}, and needs \`(tableCell | tableHeader)*\``;
    }
    const shape = this.#blocks.includes(type) ? this.#blockShape(type) : this.#itemShape(type);
    if (!shape) return `${misfit}, and is no text block, leaf, quote, list, item or table`;
    this.#shapes[name] = shape;
    return undefined;
  }

  #blockShape(type: NodeType): Shape | undefined {
    const children = typesAt(type.contentMatch);
    if (type.isLeaf) return { kind: "leaf" };
    if (type.isTextblock) {
      if (!type.contentMatch.validEnd || !children.some(({ isText }) => isText) || !allows(type, children))
        return undefined;
      const inline = children.flatMap(({ isText, name }) => (isText ? [] : name));
      return children.length === this.#inline.length ? { kind: "text" } : { kind: "text", inline };
    }
    // A wrapper is stored only as the parent of its blocks, so it cannot be empty.
    if (type.contentMatch.validEnd || !allows(type, children)) return undefined;
    const [item, another] = children;
    if (type.name === "table") return item?.name === "tableRow" && !another ? { kind: "table" } : undefined;
    if (allows(type, this.#blocks)) return { kind: "quote" };
    const isList = item && !another && !this.#blocks.includes(item) && ![...CELLS, "tableRow"].includes(item.name);
    return isList ? { kind: "list", item: item.name } : undefined;
  }

  #itemShape(type: NodeType): Shape | undefined {
    const paragraph = this.#blocks.filter(({ name }) => name === "paragraph");
    if (type.contentMatch.validEnd) return undefined;
    if (allows(type, this.#blocks)) return { kind: "item" };
    if (allows(type, paragraph, this.#blocks)) return { kind: "item", paragraphs: "first" };
    return allows(type, paragraph) ? { kind: "item", paragraphs: "only" } : undefined;
  }
}
