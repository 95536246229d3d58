/** Following and editing links. */
import type { Editor } from "@tiptap/core";
import { element } from "../../shared/dom.js";
import { openDialog, submitForm } from "../dialog.js";
import { parseFileAddress } from "../files/address.js";
import { download } from "../files/dialogs.js";
import type { FileSource } from "../files/file-index.js";
import { showError } from "../note.js";
import { addressOf, isThisWiki } from "../route.js";
import { isRelative } from "./addresses.js";
import { findPlace } from "./anchors.js";
import { findTarget, type LinkTarget } from "./link-targets.js";

const PROTOCOLS = ["http:", "https:", "mailto:", "tel:"];

/** The address of the current history entry fires no `hashchange`, but its place must be shown again. */
function goTo({ hash }: URL): void {
  if (hash === location.hash) dispatchEvent(new HashChangeEvent("hashchange"));
  else location.hash = hash;
}

/** Opens a wiki page in this tab, downloads a file, and opens anything else in a new tab. `text` holds the link. */
export function openLink(href: string, text: HTMLElement, files: FileSource, isNewTab = false): void {
  const file = parseFileAddress(href);
  const [isAnchor, lane] = [/^#(?!\/)/.test(href), text.closest("article")?.dataset.lane];
  const address = isAnchor && lane ? addressOf({ lane }) + href : href;
  const url = URL.canParse(address, location.href) ? new URL(address, location.href) : null;
  if (file) download(files, file).catch(showError);
  else if (isAnchor && !lane) findPlace(text, href)?.scrollIntoView();
  else if (isRelative(href) && !(url && isThisWiki(url)))
    showError(`This link leads to ${href}, which is not a page of this wiki.`);
  else if (!url || !PROTOCOLS.includes(url.protocol)) showError("Only web, email and telephone links can be opened.");
  else if (isThisWiki(url) && !isNewTab) goTo(url);
  else window.open(url, "_blank", "noopener,noreferrer");
}

/** Opens a clicked link. Alt-click only places the cursor. */
export function followLink(event: MouseEvent, files: FileSource): void {
  const link = (event.target as Element).closest("a");
  if (!link || event.button > 1) return;
  event.preventDefault();
  const selection = getSelection();
  const isSelecting = selection && !selection.isCollapsed && link.contains(selection.anchorNode);
  const href = link.getAttribute("href");
  if (href && !event.altKey && !isSelecting)
    openLink(href, event.currentTarget as HTMLElement, files, event.ctrlKey || event.metaKey || event.button === 1);
}

function toAddress(text: string): string {
  if (text.startsWith("#") || parseFileAddress(text)) return text;
  if (/^[^\s@:/]+@[^\s@/]+$/.test(text)) return `mailto:${text}`;
  const address = /^[\w-]+(\.[\w-]+)+([:/?#]|$)/.test(text) ? `https://${text}` : text;
  if (URL.canParse(address) && PROTOCOLS.includes(new URL(address).protocol)) return address;
  throw new Error("Enter a page title, a web address or an email address.");
}

export function openLinkDialog(editor: Editor, targets: readonly LinkTarget[]): void {
  const offered = targets.filter(({ page }) => !page.isArchived);
  const input = element("input", { list: "link-pages", autocomplete: "off", "data-testid": "link-target" });
  input.value = editor.getAttributes("link").href ?? "";
  const apply = (): void => {
    const text = input.value.trim();
    const page = findTarget(targets, text);
    const href = page ? addressOf(page) : text && toAddress(text);
    dialog.close();
    const chain = editor.chain().focus().extendMarkRange("link");
    if (!href) chain.unsetLink();
    else if (!editor.state.selection.empty || editor.isActive("link")) chain.setLink({ href });
    else chain.insertContent({ type: "text", text: page?.title ?? text, marks: [{ type: "link", attrs: { href } }] });
    chain.run();
  };
  const dialog = openDialog(
    "link",
    "Link",
    submitForm("Apply", apply, element("label", {}, "Page title or web address", input)),
    element("datalist", { id: "link-pages" }, ...offered.map(({ label }) => element("option", { value: label }))),
    element("p", { class: "fine" }, "Leave the field empty to remove the link."),
  );
  input.focus();
}
