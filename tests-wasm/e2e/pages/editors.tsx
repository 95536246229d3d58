/** One document in the editor that the address names, as an application would bind it to any other provider. */
import { LexicalCollaboration } from "@lexical/react/LexicalCollaborationContext";
import { CollaborationPlugin } from "@lexical/react/LexicalCollaborationPlugin";
import type { Provider } from "@lexical/yjs";
import { LexicalComposer } from "@lexical/react/LexicalComposer";
import { ContentEditable } from "@lexical/react/LexicalContentEditable";
import { LexicalErrorBoundary } from "@lexical/react/LexicalErrorBoundary";
import { PlainTextPlugin } from "@lexical/react/LexicalPlainTextPlugin";
import { EditorState as CodeState } from "@codemirror/state";
import { EditorView as CodeView } from "@codemirror/view";
import { Editor } from "@tiptap/core";
import Collaboration from "@tiptap/extension-collaboration";
import Document from "@tiptap/extension-document";
import Paragraph from "@tiptap/extension-paragraph";
import Text from "@tiptap/extension-text";
import StarterKit from "@tiptap/starter-kit";
import { schema } from "prosemirror-schema-basic";
import { EditorState } from "prosemirror-state";
import { EditorView } from "prosemirror-view";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { connect } from "remuda";
import * as binding from "remuda/tiptap";
import { RemudaProvider } from "remuda/yjs";
import { yCollab } from "y-codemirror.next";
import { yCursorPlugin, ySyncPlugin } from "y-prosemirror";
import * as Y from "yjs";
import { open } from "./stream.js";

const parameters = new URLSearchParams(location.search);
const name = parameters.get("name") ?? "somebody";
const user = { name, color: "#30a0c0" };
const connection = (): ReturnType<typeof open> => (remuda ??= open("editors"));
let remuda: ReturnType<typeof open> | undefined;
const place = document.querySelector("main")!;

function bound(editor: string): { doc: Y.Doc; provider: RemudaProvider } {
  const doc = new Y.Doc();
  const provider = new RemudaProvider(connection(), editor, doc);
  provider.awareness.setLocalStateField("user", user);
  return { doc, provider };
}

const editors: Record<string, () => unknown> = {
  status() {
    const provider = new RemudaProvider(connect("/access", { token: name }), "status", new Y.Doc());
    provider.on("sync-status", () => place.replaceChildren(provider.error?.message ?? ""));
  },
  prosemirror() {
    const { doc, provider } = bound("prosemirror");
    const plugins = [ySyncPlugin(doc.getXmlFragment("prosemirror")), yCursorPlugin(provider.awareness)];
    new EditorView(place, { state: EditorState.create({ schema, plugins }) });
  },
  tiptap() {
    const { doc } = bound("tiptap");
    new Editor({ element: place, extensions: [Document, Paragraph, Text, Collaboration.configure({ document: doc })] });
  },
  "stock-page"() {
    const { doc } = bound("page");
    new Editor({ element: place, extensions: [StarterKit.configure({ undoRedo: false }), Collaboration.configure({ document: doc })] });
  },
  "remuda-page"() {
    const { doc, provider } = bound("page");
    const extensions = [StarterKit.configure({ undoRedo: false }), binding.Collaboration.configure({ document: doc, user: name }), binding.CollaborationCaret.configure({ provider, user })];
    Object.assign(window, { provider, storedUpdate: () => [...Y.encodeStateAsUpdate(provider.durableDoc)] });
    new Editor({ element: place, extensions });
  },
  "unstorable-schema"() {
    const Pair = Paragraph.extend({ name: "pair", priority: 0, content: "paragraph paragraph" });
    try {
      new Editor({ element: place, extensions: [Document, Paragraph, Text, Pair, binding.Collaboration.configure({ document: new Y.Doc() })] });
    } catch (error) {
      place.replaceChildren(String(error));
    }
  },
  codemirror() {
    let { doc, provider } = bound("codemirror");
    const text = doc.getText("codemirror");
    const state = (): CodeState => CodeState.create({ doc: text.toJSON(), extensions: [yCollab(text, provider.awareness)] });
    const view = new CodeView({ parent: place, state: state() });
    addEventListener("replace-provider", () => {
      provider.destroy();
      provider = new RemudaProvider(connection(), "codemirror", doc);
      provider.awareness.setLocalStateField("user", { ...user, name: `${name} again` });
      view.setState(state());
    });
  },
  async lexical() {
    const doc = new Y.Doc();
    const provider = new RemudaProvider(connection(), "lexical", doc, { connect: false });
    // On a busy page, the stored copy is read before React runs the effect in which Lexical observes the document.
    const other = new RemudaProvider(connection(), "lexical", new Y.Doc(), { connect: false });
    await other.whenLoaded;
    other.doc.destroy();
    const providerFactory = (id: string, docs: Map<string, Y.Doc>) => {
      docs.set(id, doc);
      // Lexical narrows the type of awareness states, which no provider knows: it is as with `y-websocket`.
      return provider as unknown as Provider;
    };
    createRoot(place).render(
      <StrictMode>
        <LexicalCollaboration>
          <LexicalComposer initialConfig={{ namespace: "test", editorState: null, onError: (error) => reportError(error) }}>
            <PlainTextPlugin contentEditable={<ContentEditable />} ErrorBoundary={LexicalErrorBoundary} />
            <CollaborationPlugin id="lexical" providerFactory={providerFactory} shouldBootstrap username={name} />
          </LexicalComposer>
        </LexicalCollaboration>
      </StrictMode>,
    );
  },
};

editors[parameters.get("editor") ?? ""]!();
