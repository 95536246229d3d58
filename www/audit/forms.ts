/** Reads the page's forms. */
import { hasKeyLine } from "remuda/inspect";
import type { TrustRoot } from "remuda/verify";
import { hex } from "../lanes/setup.js";
import { byTestId, element } from "../shared/dom.js";
import { reportFailure } from "./notice.js";

export const MAX_FIELD_BYTES = 1 << 20;

export const field = (id: string): string | undefined => byTestId<HTMLInputElement>(id).value.trim() || undefined;

/** It is never filled from a link or a file, whose sender could then choose what is trusted. */
export function trustRoot(): TrustRoot {
  const chain = field("trust-chain");
  return {
    providerKey: field("trust-key"),
    authority: field("trust-authority"),
    streamId: field("trust-stream"),
    node: field("trust-node")?.split(/[\s,]+/),
    ...(chain && (chain.length > 20 ? { context: chain } : { chainId: chain })),
  };
}

export function onSubmit(id: string, submit: () => void): void {
  byTestId(id).addEventListener("submit", (event) => {
    event.preventDefault();
    submit();
  });
}

export function button(id: string, label: string, click: () => unknown): HTMLButtonElement {
  const made = element("button", { type: "button", class: "plain", "data-testid": id }, label);
  made.addEventListener("click", () => Promise.resolve().then(click).catch(reportFailure(label)));
  return made;
}

/** Text stays text, and a binary file such as a DER key becomes hex. */
export async function textOf(file: Blob): Promise<string> {
  if (file.size > MAX_FIELD_BYTES) throw new Error("it is too large for a key, a grant or a signed object");
  const bytes = new Uint8Array(await file.arrayBuffer());
  const text = new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8").decode(bytes);
  return /[^\s -~]/.test(text) && !hasKeyLine(text) ? hex(bytes) : text;
}

async function fill(id: string, file: File): Promise<void> {
  byTestId<HTMLInputElement>(id).value = await textOf(file);
}

export function showForm(id: "record" | "paste", isShown: boolean): void {
  const form = byTestId(id);
  form.hidden = !isShown;
  byTestId(`${id}-toggle`).setAttribute("aria-expanded", String(isShown));
  if (isShown) form.querySelector<HTMLElement>("input, textarea")?.focus();
}

export function setUpForms(): void {
  for (const id of ["record", "paste"] as const)
    byTestId(`${id}-toggle`).addEventListener("click", () => showForm(id, Boolean(byTestId(id).hidden)));
  for (const input of document.querySelectorAll<HTMLInputElement>("[data-fills]")) {
    input.addEventListener("change", () => {
      const [file] = input.files ?? [];
      if (file) fill(input.dataset.fills ?? "", file).catch(reportFailure(`${file.name} was not loaded`));
      // The same file can be chosen again after Apply has emptied the line.
      if (input.dataset.fills === "trust-line") input.value = "";
    });
  }
}
