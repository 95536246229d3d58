/** The editor of a page: TipTap over the page's Yjs document, with other people's cursors. */
import { Editor } from "@tiptap/core";
import { Placeholder } from "@tiptap/extensions";
import { Selection } from "@tiptap/pm/state";
import type { EditorView } from "@tiptap/pm/view";
import { Collaboration } from "remuda/tiptap";
import type * as Y from "yjs";
import { type CaretParts, carets } from "./carets.js";
import { QuoteDecorations } from "./comments/quote-marks.js";
import { Confirmations } from "./confirmed.js";
import { Directions } from "./content/direction.js";
import { imageView } from "./content/image-view.js";
import { fileInput } from "./content/insert-files.js";
import { KEY_HELP, NavigationKeys } from "./content/keys.js";
import { followLink } from "./content/links.js";
import { CONTENT } from "./content/schema.js";
import { FocusableScrollers } from "./content/scrollers.js";
import { SearchHit } from "./content/search-hit.js";
import { INPUT_RULES, MarkShortcuts } from "./content/shortcuts.js";
import type { FileStore } from "./files/file-store.js";
import { TEXT } from "./names.js";
import { HtmlPaste } from "./paste/extension.js";
import { MarkdownPaste } from "./paste/markdown.js";

export interface EditorParts extends CaretParts {
  doc: Y.Doc;
  where: HTMLElement;
  files: FileStore;
}

/** A click below a final table, list or code block starts a paragraph there. */
function continueBelow(view: EditorView, { clientY }: MouseEvent): boolean {
  const { doc, schema, tr } = view.state;
  const bottom = view.dom.lastElementChild?.getBoundingClientRect().bottom ?? Infinity;
  if (!view.editable || clientY <= bottom || doc.lastChild?.type.name === "paragraph") return false;
  tr.insert(doc.content.size, schema.node("paragraph"));
  view.dispatch(tr.setSelection(Selection.atEnd(tr.doc)));
  return true;
}

export function openEditor(parts: EditorParts): Editor {
  const { where, doc, files } = parts;
  return new Editor({
    element: where,
    // Styles are those of the page: its policy allows no others.
    injectCSS: false,
    // The other paste rules would turn `2 * 3 * 4` and `__init__` into formatting.
    enablePasteRules: ["link"],
    enableInputRules: INPUT_RULES,
    editorProps: {
      attributes: { role: "textbox", "aria-multiline": "true", "aria-label": "Text of this page", "aria-description": KEY_HELP, "data-testid": "editor" },
      handleClick: (view, _position, event) => continueBelow(view, event),
      handleDOMEvents: { click: (_view, event) => followLink(event, files), auxclick: (_view, event) => followLink(event, files) },
    },
    extensions: [
      ...CONTENT,
      MarkShortcuts,
      NavigationKeys.configure({ files }),
      MarkdownPaste.configure({ files }),
      HtmlPaste.configure({ files }),
      fileInput(files),
      imageView(files),
      Placeholder.configure({ placeholder: "Start writing, or paste Markdown." }),
      // `merges/keep.ts` recovers the hidden text of every page, also without an editor.
      Collaboration.configure({ document: doc, field: TEXT, recovery: false }),
      carets(parts),
      Confirmations,
      Directions,
      SearchHit,
      QuoteDecorations,
      FocusableScrollers,
    ],
  });
}
