import { EditorView } from "@codemirror/view";
import { connect } from "remuda";
import { RemudaProvider } from "remuda/yjs";
import { yCollab } from "y-codemirror.next";
import * as Y from "yjs";

const doc = new Y.Doc();
// The token is the part of the address after "#". `remuda dev` needs none.
const provider = new RemudaProvider(connect("/access", { token: location.hash.slice(1) }), "notes", doc);
const extensions = [yCollab(doc.getText(), provider.awareness), EditorView.lineWrapping];
new EditorView({ parent: document.body, extensions });

/** @type {(text: string) => void} */
const show = (text) => document.querySelector("[role=status]")?.replaceChildren(text);
provider.on("sync-status", () => {
  const { error, pendingDurable, synced } = provider;
  show(error?.message ?? (pendingDurable ? "Saving" : synced ? "Saved" : "Connecting"));
});
