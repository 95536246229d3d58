/** The document in a guest link's stream. The wiki's server is its only writer. */
import type { JSONContent } from "@tiptap/core";
import { simpleDiffString } from "lib0/diff";
import type * as Y from "yjs";

export interface GuestPage {
  title: string;
  content: JSONContent;
}

export class GuestCopy {
  /** The page as JSON. An edit sends only the characters that differ. */
  readonly json: Y.Text;
  readonly #state: Y.Map<boolean>;

  constructor(private readonly doc: Y.Doc) {
    this.json = doc.getText("json");
    this.#state = doc.getMap("state");
  }

  /** Whether the document's records hold one version of the page. A copy from release 0.7.0 does not say so. */
  get hasOneVersion(): boolean {
    return this.#state.get("hasOneVersion") === true;
  }

  read(): GuestPage | null {
    return JSON.parse(this.json.toString() || "null");
  }

  write(page: GuestPage): void {
    const before = this.json.toString();
    const { index, remove, insert } = simpleDiffString(before, JSON.stringify(page));
    if (remove === 0 && insert === "") return;
    this.doc.transact(() => {
      this.json.delete(index, remove);
      this.json.insert(index, insert);
      if (before === "" || this.hasOneVersion) this.#state.set("hasOneVersion", before === "");
    });
  }
}
