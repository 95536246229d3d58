import type * as Y from "yjs";
import { type FileName, filesIn } from "../files/address.js";
import { History } from "../history/versions.js";
import { contentOf } from "../text.js";

/** The files of a page and of its earlier versions. */
export function filesOfPage(doc: Y.Doc): FileName[] {
  const history = new History(doc);
  const files = filesIn(contentOf(doc));
  for (const version of history.versions.reverse()) {
    try {
      files.push(...filesIn(history.content(version)));
    } catch (error) {
      console.warn("The files of a damaged version are left out.", error);
    }
  }
  return [...new Map(files.map((file) => [file.id, file])).values()];
}
