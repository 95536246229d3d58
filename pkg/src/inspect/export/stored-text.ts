/** Reads a Yjs document without knowing its application. */
import type * as Yjs from "yjs";

/** A member chooses how deeply types are nested. */
const MAX_DEPTH = 200;

export class StoredText {
  readonly text: string;
  /** The maps, as JSON. */
  readonly data: string;
  /** Whether the document is one text without formatting, or has only maps. Nothing else has one obvious reading. */
  readonly isPlain: boolean;
  readonly #Y: typeof Yjs;
  #hasStructure = false;

  constructor(yjs: typeof Yjs, doc: Yjs.Doc) {
    this.#Y = yjs;
    const roots = [...doc.share] as [string, Yjs.AbstractType<unknown>][];
    const texts = roots.flatMap(([, type]) => this.#text(type, 0) || []);
    const maps = roots.filter(([, type]) => type._map.size > 0).map(([name, type]) => [name, this.#map(type, 0)]);
    this.text = readable(texts.join("\n")).trimEnd();
    this.data = toJson(Object.fromEntries(maps));
    this.isPlain = !this.#hasStructure && texts.length + Math.min(maps.length, 1) <= 1;
  }

  /** An update does not say which class a root type has, so this reads the items. */
  #text(type: Yjs.AbstractType<unknown>, depth: number): string {
    const Y = this.#Y;
    let text = "";
    for (let item = type._start; item; item = item.right) {
      if (item.deleted) continue;
      if (item.content instanceof Y.ContentString) {
        text += item.content.str;
        continue;
      }
      this.#hasStructure = true;
      for (const content of item.content.getContent()) {
        const value = this.#value(content, depth);
        const line = typeof value === "string" ? value : toJson(value);
        text += content instanceof Y.XmlText || line.endsWith("\n") ? line : `${line}\n`;
      }
    }
    return text;
  }

  #map(type: Yjs.AbstractType<unknown>, depth: number): object {
    const live = [...type._map].filter(([, item]) => !item.deleted);
    return Object.fromEntries(live.map(([key, item]) => [key, this.#value(item.content.getContent().at(-1), depth)]));
  }

  #value(value: unknown, depth: number): unknown {
    if (value instanceof this.#Y.Doc) return `(subdocument ${value.guid})`;
    if (!(value instanceof this.#Y.AbstractType)) return value;
    if (depth > MAX_DEPTH) return "(nested too deeply)";
    return value instanceof this.#Y.Map ? this.#map(value as never, depth + 1) : this.#text(value, depth + 1);
  }
}

const toJson = (value: unknown): string =>
  JSON.stringify(value ?? null, (_, member) => (typeof member === "bigint" ? String(member) : member));

/** Unicode's paragraph separator becomes a line break, and its invisible separator is dropped. */
export const readable = (text: string): string => text.replaceAll("\u2029", "\n").replaceAll("\u2063", "");
