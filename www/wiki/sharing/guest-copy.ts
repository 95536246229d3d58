/** The document in a guest link's stream. The wiki's server is its only writer. */
import type { JSONContent } from "@tiptap/core";
import { simpleDiffString } from "lib0/diff";
import type * as Y from "yjs";

export const GUEST_PAGE = "wiki/guest-page";

export interface GuestPage {
  title: string;
  content: JSONContent;
}

export class GuestCopy {
  /** The page as JSON. An edit sends only the characters that differ. */
  readonly json: Y.Text;

  constructor(private readonly doc: Y.Doc) {
    this.json = doc.getText("json");
  }

  read(): GuestPage | null {
    return JSON.parse(this.json.toString() || "null");
  }

  write(page: GuestPage): void {
    const { index, remove, insert } = simpleDiffString(this.json.toString(), JSON.stringify(page));
    this.doc.transact(() => {
      this.json.delete(index, remove);
      this.json.insert(index, insert);
    });
  }
}
