/** Following and editing links. */
import type { Editor } from "@tiptap/core";
import { element } from "../../shared/dom.js";
import type { Catalog } from "../catalog.js";
import { openDialog, submitForm } from "../dialog.js";
import { addressOf, isThisWiki } from "../route.js";

const PROTOCOLS = ["http:", "https:", "mailto:", "tel:"];

/** Opens a clicked link: a wiki page in this tab, anything else in a new one. Alt-click only places the cursor. */
export function followLink(event: MouseEvent): void {
  const link = (event.target as Element).closest("a");
  if (!link) return;
  event.preventDefault();
  const selection = getSelection();
  const isSelecting = selection && !selection.isCollapsed && link.contains(selection.anchorNode);
  if (event.altKey || isSelecting || !link.getAttribute("href") || !PROTOCOLS.includes(link.protocol)) return;
  if (isThisWiki(new URL(link.href)) && !event.ctrlKey && !event.metaKey) location.hash = link.hash;
  else window.open(link.href, "_blank", "noopener,noreferrer");
}

function toAddress(text: string): string {
  if (text.startsWith("#/")) return text;
  if (/^[^\s@:/]+@[^\s@/]+$/.test(text)) return `mailto:${text}`;
  const address = /^[\w-]+(\.[\w-]+)+([:/?#]|$)/.test(text) ? `https://${text}` : text;
  if (URL.canParse(address) && PROTOCOLS.includes(new URL(address).protocol)) return address;
  throw new Error("Enter a page title, a web address or an email address.");
}

export function openLinkDialog(editor: Editor, catalog: Catalog): void {
  const pages = catalog.outline();
  const input = element("input", { list: "link-pages", autocomplete: "off", "data-testid": "link-target" });
  input.value = editor.getAttributes("link").href ?? "";
  const apply = (): void => {
    const text = input.value.trim();
    const page = pages.find((page) => catalog.path(page) === text) ?? pages.find(({ title }) => title === text);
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
    element("datalist", { id: "link-pages" }, ...pages.map((page) => element("option", { value: catalog.path(page) }))),
    element("p", { class: "fine" }, "Leave the field empty to remove the link."),
  );
  input.focus();
}
