/** An author and a reader of documents in Node.js, on the self-hosted provider. */
import type { Remuda } from "remuda";
import { type ProviderOptions, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { startHosted } from "./hosted.js";
import type { Programs } from "./programs.js";

export const textOf = ({ doc }: RemudaProvider): string => doc.getText().toJSON();

export function gate(): { opened: Promise<void>; open(): void } {
  let open: () => void;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

export async function startDocuments(programs: Programs) {
  const team = await startHosted(programs);
  const [author, reader] = [await team.join("author"), await team.join("reader")];
  const open = (remuda: Remuda, room: string, options?: ProviderOptions): RemudaProvider => {
    const doc = new Y.Doc();
    programs.cleanups.push(() => doc.destroy());
    return new RemudaProvider(remuda, room, doc, { presence: false, ...options });
  };
  const type = (provider: RemudaProvider, words: string): Promise<void> => {
    provider.doc.getText().insert(textOf(provider).length, words);
    return provider.whenDurable();
  };
  /** Puts every reader too far behind for a replay. */
  const fill = async (): Promise<void> => {
    const filler = Array.from({ length: 300 }, () => author.append({ lane: "other", payload: "x", ordered: false }));
    await Promise.all((await Promise.all(filler)).map((ticket) => ticket.durable));
  };
  /** Each of these edits can be applied without the others. */
  const mark = async (name: string): Promise<void> => {
    const provider = open(author, "page");
    provider.doc.getMap("marks").set(name, true);
    await provider.whenDurable();
  };
  const restart = (): Promise<unknown> => team.host.end().then(() => team.host.start());
  return { author, reader, open, type, fill, mark, restart };
}
