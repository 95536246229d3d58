/** An application with a chat, a document and files. It is built with today's package, and with that of the last release. */
import { connect, type Remuda, signOut } from "remuda";
import { type FileQueue, fileQueue } from "remuda/files";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";

const doc = new Y.Doc();
let remuda: Remuda;
let provider: RemudaProvider;
let queue: FileQueue;

const tab = {
  /** Resolves to "open", or to the error's message. */
  async open(): Promise<string> {
    try {
      remuda = await connect("/access", { token: "ada" });
    } catch (thrown) {
      return (thrown as Error).message;
    }
    provider = new RemudaProvider(remuda, "notes", doc);
    queue = await fileQueue(remuda);
    await provider.whenLoaded;
    return "open";
  },
  async say(text: string): Promise<void> {
    await remuda.append({ lane: "chat", payload: text });
  },
  type(text: string): Promise<void> {
    doc.getText().insert(doc.getText().length, text);
    return provider.whenStored();
  },
  attach: (text: string) => queue.add(text, { lane: "chat" }),
  async whenSent(): Promise<void> {
    await provider.whenSynced;
    await Promise.all([provider.whenDurable(), queue.whenUploaded()]);
  },
  signOut: () => signOut(),
  role: () => remuda.role,
  connection: () => remuda.status.connection,
  halted: () => remuda.status.halted?.code,
};

declare global {
  interface Window {
    tab: typeof tab;
  }
}

window.tab = tab;
