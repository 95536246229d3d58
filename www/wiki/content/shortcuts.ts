/** The Markdown shortcuts for marks. TipTap's own would take the asterisks of `5 * 3 = 15 and 4 * 2 = 8`. */
import { Extension, InputRule, type InputRuleMatch, markInputRule } from "@tiptap/core";
import type { MarkType } from "@tiptap/pm/model";
import { Plugin, PluginKey, type Transaction } from "@tiptap/pm/state";
import type { EditorView } from "@tiptap/pm/view";
import { isEmphasis, LOOKAHEAD } from "../markdown/emphasis.js";

/** The extensions whose input rules apply. TipTap's marks are not among them. */
export const INPUT_RULES = [
  "markShortcuts",
  "blockquote",
  "bulletList",
  "codeBlock",
  "heading",
  "horizontalRule",
  "image",
  "orderedList",
  "taskItem",
];

const MARK_OF_DELIMITER = { "**": "bold", __: "bold", "*": "italic", _: "italic", "~~": "strike" };

/** The emphasis that the latest shortcut made. Its text starts at `from`. */
interface Conversion {
  from: number;
  inner: string;
  delimiter: string;
  type: MarkType;
}

const LATEST = new PluginKey<Conversion | null>("latestShortcut");

/** `text` is the text of the block up to the caret. */
function findEmphasis(text: string, delimiter: string): InputRuleMatch | null {
  if (!text.endsWith(delimiter)) return null;
  const end = text.length - delimiter.length;
  const index = text.lastIndexOf(delimiter, end - delimiter.length);
  if (index < 0) return null;
  const before = text.slice(0, index);
  const inner = text.slice(index + delimiter.length, end);
  const isInOpenCode = /(^|\W)`[^`]*$/.test(before);
  if (/\S$/.test(before) || isInOpenCode || inner.includes(delimiter.charAt(0))) return null;
  if (!isEmphasis({ before, delimiter, inner, after: "" })) return null;
  return { index, text: text.slice(index), replaceWith: inner };
}

/** A backtick after a letter is an apostrophe, and one after `=` belongs to a shell command. */
function findCode(text: string): InputRuleMatch | null {
  const match = /(?<![`\w=\\])`([^`]+)`$/.exec(text);
  const inner = match?.[1];
  if (!match || !inner || inner !== inner.trim()) return null;
  return { index: match.index, text: match[0], replaceWith: inner };
}

function emphasisRule(delimiter: string, type: MarkType): InputRule {
  const { find, handler } = markInputRule({ find: (text) => findEmphasis(text, delimiter), type });
  return new InputRule({
    find,
    handler(props) {
      const conversion: Conversion = { from: props.range.from, inner: props.match[1] ?? "", delimiter, type };
      props.state.tr.setMeta(LATEST, conversion);
      return handler(props);
    },
  });
}

function followConversion(tr: Transaction, latest: Conversion | null): Conversion | null {
  return tr.getMeta(LATEST) ?? (latest && { ...latest, from: tr.mapping.map(latest.from) });
}

/** `_private_` is emphasis until the next letter makes it a name. That letter brings the delimiters back. */
function restoreDelimiters(view: EditorView, start: number, end: number, typed: string): boolean {
  const { doc, schema, tr } = view.state;
  const latest = LATEST.getState(view.state);
  if (!latest) return false;
  const { from, inner, delimiter, type } = latest;
  const to = from + inner.length;
  if (start < to || start >= to + LOOKAHEAD) return false;
  const isUnchanged = doc.textBetween(from, to) === inner && doc.rangeHasMark(from, to, type);
  // The user can also return to the emphasis and extend it.
  const isExtended = type.isInSet(view.state.storedMarks ?? doc.resolve(start).marks());
  const after = doc.textBetween(to, start, "\n", "\n") + typed;
  if (!isUnchanged || isExtended || isEmphasis({ before: "", delimiter, inner, after })) return false;
  tr.insertText(typed, start, end).removeMark(from, to, type);
  const sign = schema.text(delimiter, tr.doc.nodeAt(from)?.marks);
  view.dispatch(tr.insert(to, sign).insert(from, sign).scrollIntoView());
  return true;
}

export const MarkShortcuts = Extension.create({
  name: "markShortcuts",
  addInputRules() {
    const typeOf = (name: string): MarkType => this.editor.schema.marks[name] as MarkType;
    return [
      ...Object.entries(MARK_OF_DELIMITER).map(([delimiter, name]) => emphasisRule(delimiter, typeOf(name))),
      markInputRule({ find: findCode, type: typeOf("code") }),
    ];
  },
  addProseMirrorPlugins: () => [
    new Plugin({
      key: LATEST,
      state: { init: () => null, apply: followConversion },
      props: { handleTextInput: restoreDelimiters },
    }),
  ],
});
