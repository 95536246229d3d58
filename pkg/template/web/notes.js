import { Compartment, EditorState } from "@codemirror/state";
import { EditorView, keymap } from "@codemirror/view";
import { RemudaProvider } from "remuda/yjs";
import { yCollab, yUndoManagerKeymap } from "y-codemirror.next";
import * as Y from "yjs";

/**
 * Shows the shared document in `parent`, and in `status` whether it is saved.
 * Returns a function that allows or forbids edits.
 * @param {Promise<import("remuda").Remuda>} connection
 * @param {Element} parent
 * @param {Element} status
 */
export function showNotes(connection, parent, status) {
  const provider = new RemudaProvider(connection, "notes", new Y.Doc());
  connection
    .then((remuda) => remuda.access())
    .then(({ user }) => provider.awareness.setLocalStateField("user", { name: user }))
    .catch((error) => status.replaceChildren(error.message));
  provider.on("sync-status", () => {
    const { error, saveError, historyError, pendingDurable, stored, synced, wsconnected } = provider;
    const problem = saveError ?? historyError ?? (wsconnected || error?.remedy !== "retry" ? error : null);
    const unsent = stored && !wsconnected ? "Saved on this device" : "Saving";
    status.textContent = problem?.message ?? (pendingDurable ? unsent : synced ? "Saved" : "Connecting");
  });

  const rights = new Compartment();
  const rightsOf = (/** @type {boolean} */ mayWrite) => [
    EditorView.editable.of(mayWrite),
    EditorState.readOnly.of(!mayWrite),
  ];
  const editor = new EditorView({
    parent,
    extensions: [
      yCollab(provider.doc.getText(), provider.awareness),
      keymap.of(yUndoManagerKeymap),
      rights.of(rightsOf(false)),
      EditorView.lineWrapping,
      EditorView.contentAttributes.of({ "aria-label": "Notes" }),
    ],
  });
  return (/** @type {boolean} */ mayWrite) => editor.dispatch({ effects: rights.reconfigure(rightsOf(mayWrite)) });
}
