/** An owner in the browser, whose state is in IndexedDB. */
import { createStream, generateOwnerKeys, openStream } from "remuda/admin";
import { addText, syncedText, withDocument } from "./access.js";

const options = () => ({ node: location.origin, keys: JSON.parse(localStorage.keys), state: "owner", name: "own" });

export const owner = {
  async create() {
    localStorage.keys = JSON.stringify(generateOwnerKeys());
    const stream = await createStream({ ...options(), encrypted: false, authors: false });
    for (const user of ["alice", "mallory"]) await stream.addMember({ user });
    await stream.removeMember("mallory");
  },
  add: async (user: string) => (await openStream(options())).addMember({ user }),
  members: async () => (await openStream(options())).members(),
  edit: async (words: string) =>
    withDocument(await (await openStream(options())).connect(), "notes", async (provider) => {
      await provider.whenSynced;
      addText(provider, words);
      await provider.whenArchived();
    }),
  text: async () => withDocument(await (await openStream(options())).connect(), "notes", syncedText),
};
