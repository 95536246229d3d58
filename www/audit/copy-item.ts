/** Copies a signed item of a recording, so that it can be checked by itself. */
import type { TrustRoot } from "remuda/verify";
import { hex } from "../lanes/setup.js";
import { byTestId, element, say } from "../shared/dom.js";
import { button, showForm } from "./forms.js";

/** The keys of the open file, if it is a sample. */
let openKeys: TrustRoot | undefined;
let copied: { text: string; sampleKeys: TrustRoot | undefined } | undefined;

export function setSampleKeys(keys: TrustRoot | undefined): void {
  openKeys = keys;
}

/** A sample's keys confirm only the item that was copied from it. */
export const sampleKeysOf = (text: string): TrustRoot | undefined =>
  copied?.text === text ? copied.sampleKeys : undefined;

export function copyButtons(bytes: Uint8Array): HTMLElement {
  const status = element("span", { class: "fine", role: "status" });
  const copy = (): string => {
    copied = { text: hex(bytes), sampleKeys: openKeys };
    return copied.text;
  };
  const toForm = button("item-to-paste", "Copy into “Paste a receipt or proof”", () => {
    byTestId<HTMLTextAreaElement>("paste-text").value = copy();
    byTestId("open").hidden = false;
    showForm("paste", true);
  });
  const toClipboard = button("item-copy", "Copy as hex", async () => {
    await navigator.clipboard.writeText(copy());
    say(status, "Copied.");
  });
  // Only a secure context has a clipboard.
  return element("p", { class: "actions" }, toForm, isSecureContext && toClipboard, status);
}
