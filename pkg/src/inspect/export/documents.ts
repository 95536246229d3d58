/** Builds Yjs documents from exported edits. The caller brings Yjs, which is an optional dependency. */
import type * as Yjs from "yjs";
import { mayApply } from "../../authors/documents.js";
import { decode, Joiner, PART, UPDATE } from "../../documents/message.js";
import { invalid } from "../../verify/bytes.js";
import type { ExportEntry, ExportedDocument } from "./types.js";

/** A member chooses how deeply types are nested. */
const MAX_DEPTH = 200;

interface Replica {
  lane: string;
  doc: Yjs.Doc;
  joiner: Joiner;
  editors: Set<string>;
  hasEdit: boolean;
  hasFailed: boolean;
}

export class Documents {
  readonly #Y: typeof Yjs;
  readonly #replicas = new Map<string, Replica>();

  constructor(yjs: object) {
    this.#Y = yjs as typeof Yjs;
    if (typeof this.#Y.decodeUpdate !== "function")
      throw invalid('`yjs` must be the module: import * as yjs from "yjs"');
  }

  /** Returns the text that an edit inserts, or null if the payload is no edit. */
  take(
    laneId: string,
    entry: Pick<ExportEntry, "lane" | "author" | "authorship">,
    payload: Uint8Array,
    isStrict: boolean,
  ): string | null {
    const [Y, kind] = [this.#Y, decode(payload)?.kind];
    if ((kind !== UPDATE && kind !== PART) || !mayApply(entry.authorship, isStrict)) return null;
    const replica = this.#replicas.get(laneId) ?? this.#add(laneId, entry.lane);
    const update = replica.joiner.take(payload.slice());
    if (!update) return null;
    try {
      const { structs, ds } = Y.decodeUpdate(update);
      if (structs.length + ds.clients.size === 0) return null;
      Y.applyUpdate(replica.doc, update);
      replica.hasEdit = true;
      if (entry.author !== null) replica.editors.add(entry.author);
      const contents = structs.map((it) => it instanceof Y.Item && it.content);
      return readable(contents.map((it) => (it instanceof Y.ContentString ? it.str : "")).join(""));
    } catch {
      // Other binary content can start like an edit. It is listed as it is.
      replica.hasFailed = true;
      return null;
    }
  }

  list(hasAllEdits: boolean, titles: Record<string, string> = {}): ExportedDocument[] {
    const edited = [...this.#replicas].filter(([, { hasEdit }]) => hasEdit);
    return edited.map(([id, { lane, doc, editors, hasFailed }]) => {
      const roots = [...doc.share] as [string, Yjs.AbstractType<unknown>][];
      const maps = roots.filter(([, type]) => type._map.size > 0).map(([name, type]) => [name, this.#map(type, 0)]);
      return {
        lane,
        ...(titles[id] && { title: titles[id] }),
        text: readable(roots.flatMap(([, type]) => this.#text(type, 0) || []).join("\n")).trimEnd(),
        data: toJson(Object.fromEntries(maps)),
        editors: [...editors].sort(),
        isWhole: hasAllEdits && !hasFailed && !doc.store.pendingStructs,
      };
    });
  }

  #add(laneId: string, lane: string): Replica {
    const doc = new this.#Y.Doc();
    const replica = { lane, doc, joiner: new Joiner(), editors: new Set<string>(), hasEdit: false, hasFailed: false };
    this.#replicas.set(laneId, replica);
    return replica;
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
const readable = (text: string): string => text.replaceAll("\u2029", "\n").replaceAll("\u2063", "");
