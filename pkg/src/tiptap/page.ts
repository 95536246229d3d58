/** The shared types that store one editor's content. README.md describes them. */
import * as Y from "yjs";
import { RemudaError } from "../common/error.js";
import { type Kinds, STANDARD_KINDS } from "./kinds.js";
import type { Copy, Range } from "./stored.js";

/** The field of Tiptap's stock binding. */
export const DEFAULT_FIELD = "default";
/** The wiki's field. Its stored pages have no prefix in the names of their other types. */
const UNPREFIXED_FIELD = "text";

/** One field of a Yjs document. Each getter adds its type to the document. */
export class Page {
  readonly #prefix: string;

  constructor(
    readonly doc: Y.Doc,
    readonly field: string,
    readonly kinds: Kinds,
  ) {
    this.#prefix = field === UNPREFIXED_FIELD ? "" : `${field}/`;
  }

  get blocks(): Y.XmlFragment {
    return this.doc.getXmlFragment(this.field);
  }

  get nodes(): Y.Map<unknown> {
    return this.doc.getMap(`${this.#prefix}nodes`);
  }

  get copies(): Y.Array<Copy> {
    return this.doc.getArray(`${this.#prefix}copies`);
  }

  get restored(): Y.Array<unknown> {
    return this.doc.getArray(`${this.#prefix}restored`);
  }

  get erased(): Y.Array<Range> {
    return this.doc.getArray(`${this.#prefix}erased`);
  }

  get cut(): Y.Array<Range> {
    return this.doc.getArray(`${this.#prefix}cut`);
  }

  get formats(): Y.Array<unknown> {
    return this.doc.getArray(`${this.#prefix}formats`);
  }

  get seen(): Y.Array<unknown> {
    return this.doc.getArray(`${this.#prefix}seen`);
  }

  get typists(): Y.Map<string> {
    return this.doc.getMap(`${this.#prefix}typists`);
  }
}

const pages = new WeakMap<Y.Doc, Map<string, Page>>();

/** Equal arguments give the same page, so that its readers share one layout. */
export function openPage(doc: Y.Doc, field: string, kinds: Kinds = STANDARD_KINDS): Page {
  // With another copy of Yjs, every block would read as missing.
  if (!(doc instanceof Y.Doc))
    throw RemudaError.client("client/invalid-argument", "the document must be a Y.Doc, from the one copy of `yjs`");
  if (typeof field !== "string") throw RemudaError.client("client/invalid-argument", "`field` must be a string");
  const known = pages.get(doc) ?? new Map<string, Page>();
  const key = `${kinds.key} ${field}`;
  const page = known.get(key) ?? new Page(doc, field, kinds);
  pages.set(doc, known.set(key, page));
  return page;
}
