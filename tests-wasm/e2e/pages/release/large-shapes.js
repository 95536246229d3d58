/** Large documents of ordinary applications, for a page or Node. */
import * as Y from "yjs";

const COLUMNS = "ABCDEFGHIJKLMNOPQRST";
const MOVES_PER_SHAPE = 850;

/**
 * @typedef {"sheet" | "whiteboard" | "strings"} ShapeName
 * @type {Record<ShapeName, { parts: number, write(doc: Y.Doc, part: number): void, read(doc: Y.Doc): unknown[] }>}
 */
export const SHAPES = {
  sheet: {
    parts: 13_000,
    write: (doc, row) => doc.getArray("rows").push([new Y.Map([...COLUMNS].map((name, at) => [name, at || row]))]),
    read: (doc) => doc.getArray("rows").map((row) => [...row].sort()),
  },
  whiteboard: {
    parts: 200,
    write(doc, index) {
      const shape = doc.getMap("shapes").set(`s${index}`, new Y.Map());
      for (let move = 0; move < MOVES_PER_SHAPE; move++) {
        shape.set("x", move + index);
        shape.set("y", move);
      }
    },
    read: (doc) => [...doc.getMap("shapes")].map(([name, shape]) => [name, shape.get("x"), shape.get("y")]).sort(),
  },
  strings: {
    // Release 0.6.0 refuses a snapshot with more top-level types.
    parts: 25_000,
    write: (doc, index) => doc.getText(`key${index}`).insert(0, `Text ${index % 10}`),
    read(doc) {
      const names = [...doc.share.keys()].filter((name) => name.startsWith("key"));
      return names.sort().map((name) => [name, doc.getText(name).toString()]);
    },
  },
};

/**
 * The number of a document's rows, shapes or strings, and a digest of their content.
 * @type {(name: ShapeName, doc: Y.Doc) => Promise<{ parts: number, digest: string }>}
 */
export async function summarize(name, doc) {
  const parts = SHAPES[name].read(doc);
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(JSON.stringify(parts)));
  return { parts: parts.length, digest: btoa(String.fromCharCode(...new Uint8Array(digest))) };
}
