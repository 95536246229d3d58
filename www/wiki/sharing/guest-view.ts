/** The page as a guest sees it. The browser stores nothing, and gets only the key of the link's own stream. */
import { Editor } from "@tiptap/core";
import { connect, type Remuda } from "remuda";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { byTestId, element, say } from "../../shared/dom.js";
import { PROVIDER_FAULTS } from "../assurance.js";
import { Directions } from "../content/direction.js";
import { imageView } from "../content/image-view.js";
import { followLink } from "../content/links.js";
import { CONTENT } from "../content/schema.js";
import { FocusableScrollers } from "../content/scrollers.js";
import { FileIndex, type FileSource } from "../files/file-index.js";
import { messageOf, showError, showNote } from "../note.js";
import { showBlank } from "../page.js";
import { isThisWiki } from "../route.js";
import type { SaveState } from "../save-state.js";
import { hasStatus, Service } from "../service.js";
import { GuestCopy } from "./guest-copy.js";

/** Each request keeps the server's copy live, and tells the guest when the link has ended. */
const VISIT_MS = 3_000;

export async function showToGuest(node: string, code: string): Promise<void> {
  const service = new Service(node, encodeURIComponent(code));
  let view: GuestView | null = null;
  document.body.dataset.state = "guest";
  document.querySelector(".skip")?.remove();
  byTestId<HTMLButtonElement>("badge").disabled = true;
  byTestId("crumbs").replaceChildren(element("li", {}, "Shared with you"));
  for (; ; await new Promise((resolve) => setTimeout(resolve, VISIT_MS))) {
    try {
      let lane = await service.visitAsGuest();
      if (view?.needsRestart) view = await view.close();
      if (!view) {
        view = new GuestView(await connect(`${node}/app/guest/access`, { token: code, storage: "memory" }));
        // The server replaces a copy that has earlier versions when it admits a guest.
        lane = await service.visitAsGuest();
      }
      view.follow(lane);
      view.setLive(true);
    } catch (error) {
      if (view && (!view.hasCopy || hasStatus(error, 403, 404))) view = await view.close();
      if (view) view.setLive(false);
      else showUnavailable(error);
      if (hasStatus(error, 403)) return;
    }
  }
}

function showUnavailable(error: unknown): void {
  const hasReason = hasStatus(error, 403, 404, 409);
  document.title = "Shared page";
  drawBadge({ tone: "quiet", label: hasStatus(error, 403) ? "No access" : "Waiting", detail: "" });
  if (!hasReason) console.warn("The shared page did not open.", error);
  showBlank(
    "This page is not available",
    hasReason ? messageOf(error) : "The wiki cannot be reached. The page opens here when it is back.",
  );
}

function drawBadge({ tone, label, detail }: SaveState): void {
  byTestId("badge").dataset.tone = tone;
  say(byTestId("badge-text"), label);
  showNote("sync", detail);
}

class GuestView {
  readonly #files: FileSource;
  #provider: RemudaProvider | null = null;
  #index = new FileIndex(new Y.Doc());
  #editor: Editor | null = null;
  /** The JSON of the page on screen. */
  #drawn = "";
  #isLive = true;
  /** Whether the server still names a copy that lacks history. A replaced copy lacks it too, for a moment. */
  #isIncomplete = false;
  #fault: string | null = null;

  constructor(private readonly remuda: Remuda) {
    this.#files = Object.assign(new EventTarget(), { read: (id: string) => this.#index.download(remuda, id, {}) });
    remuda.addEventListener("failure", ({ detail: { failure } }) => {
      if (PROVIDER_FAULTS.test(failure.code)) this.#fault = failure.code;
    });
  }

  /** A restore halts the client. A failed check must stay on screen. */
  get needsRestart(): boolean {
    return Boolean(this.remuda.status.halted) && !this.#fault;
  }

  get hasCopy(): boolean {
    return this.#provider !== null;
  }

  /** Shows the copy in this lane. The text of an earlier copy stays on screen until it has arrived. */
  follow(lane: string): void {
    const isSame = this.#provider?.roomname === lane;
    this.#isIncomplete = isSame && Boolean(this.#provider?.historyError);
    if (isSame) return;
    this.#provider?.doc.destroy();
    const doc = new Y.Doc();
    const copy = new GuestCopy(doc);
    const room = { document: lane, awareness: lane };
    this.#provider = new RemudaProvider(this.remuda, room, doc, { presence: false, paint: false });
    this.#index = new FileIndex(doc);
    this.#index.announceTo(this.#files);
    copy.json.observe(() => this.#drawPage(copy));
    for (const name of ["sync-status", "assurance", "sync", "status"] as const)
      this.#provider.on(name, () => drawBadge(this.#state));
  }

  setLive(isLive: boolean): void {
    this.#isLive = isLive;
    drawBadge(this.#state);
  }

  async close(): Promise<null> {
    this.#provider?.doc.destroy();
    this.#editor?.destroy();
    byTestId("text").replaceChildren();
    byTestId<HTMLTextAreaElement>("title").value = "";
    await this.remuda.close();
    return null;
  }

  get #state(): SaveState {
    const { synced, assurance, historyError } = this.#provider ?? {};
    if (this.#fault)
      return { tone: "bad", label: "Check failed", detail: `The provider sent something false (${this.#fault}).` };
    if (!this.#isLive)
      return { tone: "quiet", label: "Offline", detail: "The wiki cannot be reached. This page may be out of date." };
    if (historyError && this.#isIncomplete) return { tone: "bad", label: "Incomplete", detail: historyError.meaning };
    if (!synced || historyError || assurance === "none") return { tone: "wait", label: "Checking", detail: "" };
    return { tone: "good", label: "Live and verified", detail: "" };
  }

  #drawPage(copy: GuestCopy): void {
    const page = copy.read();
    if (!page || copy.json.toString() === this.#drawn) return;
    this.#drawn = copy.json.toString();
    document.title = page.title;
    byTestId<HTMLTextAreaElement>("title").value = page.title;
    this.#editor ??= this.#openEditor();
    this.#editor.commands.setContent(page.content);
  }

  #openEditor(): Editor {
    const article = byTestId("article");
    byTestId("blank").hidden = true;
    article.hidden = false;
    article.classList.add("read-only");
    article.removeAttribute("aria-busy");
    byTestId("text").replaceChildren();
    const click = (_: unknown, event: MouseEvent): void => this.#followLink(event);
    return new Editor({
      element: byTestId("text"),
      editable: false,
      injectCSS: false,
      editorProps: {
        attributes: { role: "document", "aria-label": "Text of this page", "data-testid": "editor" },
        handleDOMEvents: { click, auxclick: click },
      },
      extensions: [...CONTENT, imageView(this.#files), Directions, FocusableScrollers],
    });
  }

  #followLink(event: MouseEvent): void {
    const link = (event.target as Element).closest("a");
    if (link?.getAttribute("href") === "#") {
      event.preventDefault();
      byTestId("title").scrollIntoView();
    } else if (link?.hash.startsWith("#/") && isThisWiki(new URL(link.href))) {
      event.preventDefault();
      showError("This link leads to another page of the wiki, which is not shared with you.");
    } else {
      followLink(event, this.#files);
    }
  }
}
