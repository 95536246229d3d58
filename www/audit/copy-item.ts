/** Copies a signed item of a recording, so that it can be checked by itself. */
import type { SnapshotTrustRoot } from "remuda/verify";
import { hex } from "../lanes/setup.js";
import { byTestId, element, say } from "../shared/dom.js";
import { button, showForm } from "./forms.js";

/** The keys of the open file, if it is a sample. */
let openKeys: SnapshotTrustRoot | undefined;
/** The keys of the file from which each text was last copied. */
const copied = new Map<string, SnapshotTrustRoot | undefined>();

export function setSampleKeys(keys: SnapshotTrustRoot | undefined): void {
  openKeys = keys;
}

/** A sample's keys confirm only the items that were copied from it. */
export const sampleKeysOf = (text: string): SnapshotTrustRoot | undefined => copied.get(text);

export function copyButtons(bytes: Uint8Array): HTMLElement {
  const status = element("span", { class: "fine", role: "status" });
  const copy = (): string => {
    const text = hex(bytes);
    copied.set(text, openKeys);
    return text;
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
