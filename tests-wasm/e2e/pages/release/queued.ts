/** A user's queue of files. */
import type { Remuda } from "remuda";
import { type FileReference, fileQueue } from "remuda/files";
import { type User, withClient } from "./access.js";
import { connectByCookie } from "./kept.js";
import { take } from "./scenario.js";

/** Queues a file, and appends its reference. */
async function attach(remuda: Remuda, text: string): Promise<FileReference> {
  const queue = await fileQueue(remuda);
  const reference = await queue.add(text, { lane: "chat", name: "notes.txt", type: "text/plain" });
  await remuda.append({ lane: "chat", payload: JSON.stringify(reference) });
  return reference;
}

/** Waits until all files and appends are sent. */
async function flush(remuda: Remuda): Promise<void> {
  await (await fileQueue(remuda)).whenUploaded();
  while ((await take(remuda.outbox())).some(({ state }) => state === "queued" || state === "sent"))
    await remuda.wait(20);
}

export const queued = {
  attach: (user: User, text: string): Promise<FileReference> => withClient(user, (remuda) => attach(remuda, text)),

  flush: (user: User): Promise<void> => withClient(user, flush),

  list: (user: User): Promise<FileReference[]> =>
    withClient(user, async (remuda) => (await fileQueue(remuda)).files.map(({ reference }) => reference)),

  async attachByCookie(user: User, text: string): Promise<FileReference> {
    await using remuda = await connectByCookie(user);
    return await attach(remuda, text);
  },

  async flushByCookie(user: User): Promise<void> {
    await using remuda = await connectByCookie(user);
    await flush(remuda);
  },
};
