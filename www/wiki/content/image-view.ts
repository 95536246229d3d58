/** Shows images. The schema renders each as an `img` without a source: a file with `data-file`, and any other with `data-src`. */
import { Extension } from "@tiptap/core";
import { DOMSerializer, type Node } from "@tiptap/pm/model";
import { Plugin } from "@tiptap/pm/state";
import type { NodeView } from "@tiptap/pm/view";
import { parseFileAddress } from "../files/address.js";
import { toDataUrl } from "../files/data-url.js";
import { whyUnreadable } from "../files/dialogs.js";
import { type FileSource, MissingFile } from "../files/file-index.js";

/** The images of other sites that the reader has asked for since the page loaded. */
const allowed = new Set<string>();
const MAX_HOST_LENGTH = 24;
const MAX_NAME_LENGTH = 22;

function placeholder(...lines: string[]): string {
  const label = (text: string, index: number): string =>
    `<text x="110" y="${46 - 9 * lines.length + 18 * index}" text-anchor="middle" font-family="sans-serif" font-size="14" fill="#444">${text.replace(/[&<]/g, "?")}</text>`;
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="220" height="64"><rect width="220" height="64" rx="8" fill="#e6e6e1"/>${lines.map(label).join("")}</svg>`;
  return `data:image/svg+xml,${encodeURIComponent(svg)}`;
}

/** The lines that show in place of an unreadable image. */
function absenceOf(error: unknown): string[] {
  if (!(error instanceof MissingFile)) return ["Image not available"];
  if (!error.isErased) return ["Image not uploaded yet"];
  if (!error.deleter) return ["Image deleted"];
  // A lone surrogate cannot be encoded.
  const letters = [...error.deleter.replace(/\p{Cs}/gu, "\ufffd")];
  const isLong = letters.length > MAX_NAME_LENGTH;
  return ["Image deleted by", letters.slice(0, MAX_NAME_LENGTH).join("") + (isLong ? "…" : "")];
}

/** A request tells the other site who reads the page, and when. So the reader decides. */
function offerRemote(image: HTMLImageElement, address: string): void {
  const url = URL.canParse(address, location.href) ? new URL(address, location.href) : null;
  if (!url || url.origin === location.origin || allowed.has(address)) {
    image.src = address;
    return;
  }
  const host = url.host || url.protocol;
  const waiting = new AbortController();
  const load = (event: Event): void => {
    // The image may be a link, and the editor has its own use for the key.
    event.preventDefault();
    event.stopPropagation();
    waiting.abort();
    allowed.add(address);
    for (const name of ["role", "tabindex", "aria-label", "data-state"]) image.removeAttribute(name);
    image.src = address;
  };
  // The end of a name says whose it is.
  image.src = placeholder(
    "Click to load image from",
    host.length > MAX_HOST_LENGTH ? `…${host.slice(1 - MAX_HOST_LENGTH)}` : host,
  );
  image.tabIndex = 0;
  image.dataset.state = "remote";
  image.setAttribute("role", "button");
  image.setAttribute("aria-label", `Load image from ${host}${image.alt && `: ${image.alt}`}`);
  image.addEventListener("click", load, { signal: waiting.signal });
  image.addEventListener("keydown", (event) => ["Enter", " "].includes(event.key) && load(event), {
    signal: waiting.signal,
  });
}

/** Shows every image in `root`. A file that fails is tried again until `signal` is aborted. */
export function loadImages(root: Element, store: FileSource, signal: AbortSignal): void {
  for (const image of [root, ...root.querySelectorAll("img")]) {
    if (image instanceof HTMLImageElement && image.dataset.src) offerRemote(image, image.dataset.src);
    const file = image instanceof HTMLImageElement && parseFileAddress(image.dataset.file);
    if (!file) continue;
    const { title } = image;
    const load = async (): Promise<void> => {
      // The file can arrive while this attempt fails.
      const waiting = new AbortController();
      const options = { signal: AbortSignal.any([signal, waiting.signal]) };
      const chance = new Promise((resolve) => store.addEventListener("available", resolve, options));
      try {
        Object.assign(image, { src: await toDataUrl(await store.read(file.id), file.name), title });
        image.dataset.state = "shown";
        store.addEventListener(`erased ${file.id}`, () => void load(), { signal, once: true });
      } catch (error) {
        Object.assign(image, { src: placeholder(...absenceOf(error)), title: whyUnreadable(error) });
        image.dataset.state = "missing";
        await chance;
        void load();
      } finally {
        waiting.abort();
      }
    };
    image.src = placeholder("Loading…");
    void load();
  }
}

export function imageView(store: FileSource): Extension {
  const image = (node: Node): NodeView => {
    const dom = DOMSerializer.fromSchema(node.type.schema).serializeNode(node.mark([])) as HTMLElement;
    const shown = new AbortController();
    loadImages(dom, store, shown.signal);
    return { dom, destroy: () => shown.abort() };
  };
  return Extension.create({
    name: "imageView",
    addProseMirrorPlugins: () => [new Plugin({ props: { nodeViews: { image } } })],
  });
}
