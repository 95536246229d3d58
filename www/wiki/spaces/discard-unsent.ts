/** Deletes this browser's unsent edits and files of a space that the member has lost. */
import { fileQueue } from "remuda/files";
import { RemudaProvider, unsentDocuments } from "remuda/yjs";
import * as Y from "yjs";
import { Outbox } from "../files/outbox.js";
import type { Space } from "./space.js";

/** It opens a client of its own, because the one that was refused has halted. */
export async function discardUnsent(space: Space): Promise<void> {
  const remuda = await space.connect();
  try {
    for (const lane of await unsentDocuments(remuda)) {
      const doc = new Y.Doc();
      const options = { presence: false, connect: false };
      await new RemudaProvider(remuda, { document: lane, awareness: lane }, doc, options).discardEdits();
      doc.destroy();
    }
    const queue = await fileQueue(remuda);
    for (const { reference } of queue.files) await queue.discard(reference);
    await new Outbox(space.storageName).clear();
  } finally {
    await remuda.close();
  }
}
