import { Compartment, EditorState } from "@codemirror/state";
import { EditorView, keymap } from "@codemirror/view";
import { RemudaProvider } from "remuda/yjs";
import { yCollab, yUndoManagerKeymap } from "y-codemirror.next";
import * as Y from "yjs";

/**
 * Shows the shared document in `parent`, and in `status` whether it is saved.
 * @param {import("remuda").Remuda} remuda
 * @param {Awaited<ReturnType<import("remuda").Remuda["access"]>>} access
 * @param {Element} parent
 * @param {Element} status
 */
export function showNotes(remuda, access, parent, status) {
  const provider = new RemudaProvider(remuda, "notes", new Y.Doc());
  provider.awareness.setLocalStateField("user", { name: access.user });
  provider.on("sync-status", () => {
    const { error, saveError, historyError, pendingDurable, stored, synced, wsconnected } = provider;
    const problem = saveError ?? historyError ?? (wsconnected || error?.remedy !== "retry" ? error : null);
    const unsent = stored && !wsconnected ? "Saved on this device" : "Saving";
    status.textContent = problem?.message ?? (pendingDurable ? unsent : synced ? "Saved" : "Connecting");
  });

  const rights = new Compartment();
  const currentRights = () => {
    const mayWrite = access.verbs.includes("APPEND");
    return [EditorView.editable.of(mayWrite), EditorState.readOnly.of(!mayWrite)];
  };
  const editor = new EditorView({
    parent,
    extensions: [
      yCollab(provider.doc.getText(), provider.awareness),
      keymap.of(yUndoManagerKeymap),
      rights.of(currentRights()),
      EditorView.lineWrapping,
      EditorView.contentAttributes.of({ "aria-label": "Notes" }),
    ],
  });
  access.addEventListener("change", () => editor.dispatch({ effects: rights.reconfigure(currentRights()) }));
}
