/** Large documents as applications make them. Each takes its size, and fills the document that it is given. */
import type * as Yjs from "yjs";

type Fill = (Y: typeof Yjs, doc: Yjs.Doc, count: number) => void;

function repeat(count: number, step: (index: number) => unknown): void {
  for (let index = 0; index < count; index++) step(index);
}

export const DOCUMENTS: Record<string, Fill> = {
  /** `count` rows of 20 columns. */
  sheet: (Y, doc, count) =>
    repeat(count, (row) => {
      const cells = doc.getMap("rows").set(`row ${row}`, new Y.Map());
      repeat(20, (column) => cells.set(`c${column}`, column % 2 ? row : `cell ${row}`));
    }),
  "sheet of top-level rows": (_, doc, count) =>
    repeat(count, (row) => repeat(20, (column) => doc.getMap(`row ${row}`).set(`c${column}`, row))),
  /** `count` shapes, each dragged for 850 pointer moves. */
  whiteboard: (Y, doc, count) =>
    repeat(count, (index) => {
      const shape = doc.getMap("shapes").set(`shape ${index}`, new Y.Map());
      repeat(2 * 850, (step) => shape.set(step % 2 ? "y" : "x", step));
    }),
  "top-level texts": (_, doc, count) =>
    repeat(count, (index) => doc.getText(`key ${index}`).insert(0, `Text ${index}`)),
  /** `count` words, each typed before the last, with one corrected letter. */
  "edited text": (_, doc, count) =>
    repeat(count, () => {
      doc.getText().insert(0, "worrd ");
      doc.getText().delete(2, 1);
    }),
  paragraphs: (Y, doc, count) =>
    repeat(count, (index) => {
      const paragraph = new Y.XmlElement("paragraph");
      const text = new Y.XmlText();
      doc.getXmlFragment().insert(0, [paragraph]);
      paragraph.insert(0, [text]);
      text.insert(0, `This is paragraph ${index}.`, { bold: {} });
    }),
  drawing: (_, doc, count) => doc.getArray().push([Array.from({ length: count }, (_, x) => [x, x % 500])]),
  "list of objects": (_, doc, count) =>
    doc
      .getArray()
      .push(Array.from({ length: count }, (_, id) => ({ id, name: `name ${id}`, point: [id / 3, id / 7] }))),
};
