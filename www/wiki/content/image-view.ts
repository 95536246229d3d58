/** Shows the images that are files. The schema renders each as an `img` with `data-file` and no source. */
import { Extension } from "@tiptap/core";
import { DOMSerializer, type Node } from "@tiptap/pm/model";
import { Plugin } from "@tiptap/pm/state";
import type { NodeView } from "@tiptap/pm/view";
import { parseFileAddress } from "../files/address.js";
import { toDataUrl } from "../files/data-url.js";
import { whyUnreadable } from "../files/dialogs.js";
import { type FileSource, MissingFile } from "../files/file-index.js";

function placeholder(text: string): string {
  const label = `<text x="110" y="37" text-anchor="middle" font-family="sans-serif" font-size="14" fill="#444">${text}</text>`;
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="220" height="64"><rect width="220" height="64" rx="8" fill="#e6e6e1"/>${label}</svg>`;
  return `data:image/svg+xml,${encodeURIComponent(svg)}`;
}

/** Loads every such image in `root`. One that fails is tried again until `signal` is aborted. */
export function loadImages(root: Element, store: FileSource, signal: AbortSignal): void {
  for (const image of [root, ...root.querySelectorAll("img")]) {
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
      } catch (error) {
        const text = error instanceof MissingFile ? "Image not uploaded yet" : "Image not available";
        Object.assign(image, { src: placeholder(text), title: whyUnreadable(error) });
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
