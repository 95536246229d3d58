/** What a user learns about snapshots and failed checks. */
import * as Y from "yjs";
import { syncedText, type User, withClient, withDocument } from "./access.js";
import { plain } from "./scenario.js";

export const checked = {
  /** The stored failures, each with its evidence in hexadecimal. */
  evidence: (user: User): Promise<{ code: string; evidence: string }[]> =>
    withClient(user, async (remuda) => plain(await remuda.evidence())),

  /** A document's text, and the author of its first character. Only content from a snapshot has `vouchedBy`. */
  authored: (user: User, name: string) =>
    withClient(user, (remuda) =>
      withDocument(remuda, name, async (provider) => {
        const text = await syncedText(provider);
        const { item } = Y.createRelativePositionFromTypeIndex(provider.doc.getText(), 0);
        return { text, author: item && provider.authorOf(item) };
      }),
    ),
};
