/** Dialogs over the page: the browser keeps the focus inside, Escape and a click beside it close them. */
import { element } from "../shared/dom.js";
import type { Child } from "../shared/dom.js";

function isBeside(dialog: HTMLDialogElement, { target, clientX, clientY }: MouseEvent): boolean {
  const { left, right, top, bottom } = dialog.getBoundingClientRect();
  return target === dialog && (clientX < left || clientX > right || clientY < top || clientY > bottom);
}

export function openDialog(name: string, title: string, ...children: Child[]): HTMLDialogElement {
  const close = element("button", { type: "button", class: "icon", "aria-label": "Close" }, "✕");
  const dialog = element(
    "dialog",
    { class: name, "data-testid": `${name}-dialog`, "aria-labelledby": `${name}-dialog-title` },
    element("header", {}, element("h2", { id: `${name}-dialog-title` }, title), close),
    ...children,
  );
  close.addEventListener("click", () => dialog.close());
  // A drag that selects text also ends in a click, whose target is the dialog.
  let isPressedBeside = false;
  dialog.addEventListener("pointerdown", (event) => (isPressedBeside = isBeside(dialog, event)));
  dialog.addEventListener("click", (event) => isPressedBeside && isBeside(dialog, event) && dialog.close());
  dialog.addEventListener("close", () => {
    dialog.remove();
    // The button that opened this dialog may have been redrawn meanwhile.
    const below = [...document.querySelectorAll("dialog")].at(-1);
    if (below && !below.contains(document.activeElement)) below.querySelector("button")?.focus();
  });
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/** Calls `draw` after each `change` of `source`. A change under a question waits until the question has closed. */
export function follow(dialog: HTMLDialogElement, source: EventTarget, draw: () => void): void {
  const open = new AbortController();
  const drawUncovered = () => document.querySelector("dialog.question[open]") ?? draw();
  source.addEventListener("change", drawUncovered, { signal: open.signal });
  document.addEventListener("close", drawUncovered, { signal: open.signal, capture: true });
  dialog.addEventListener("close", () => open.abort());
}

/** Replaces a list's content if it differs. The focus stays at the same place among its buttons. */
export function redraw(list: HTMLElement, ...children: Child[]): void {
  const next = element("div", {}, ...children);
  if (next.innerHTML === list.innerHTML) return;
  const focused = [...list.querySelectorAll("button")].indexOf(document.activeElement as HTMLButtonElement);
  list.replaceChildren(...next.childNodes);
  if (focused >= 0) (list.querySelectorAll("button")[focused] ?? list.closest("dialog")?.querySelector("button"))?.focus();
}

/** A button that is busy while what it began goes on, and says what went wrong. */
export function action(label: string, attributes: Record<string, string>, run: () => Promise<void>): HTMLElement {
  const button = element("button", { type: "button", ...attributes }, label);
  const wrong = element("span", { class: "wrong", role: "alert" });
  button.addEventListener("click", async () => {
    const hadFocus = document.activeElement === button;
    button.disabled = true;
    wrong.textContent = "";
    try {
      await run();
    } catch (thrown) {
      wrong.textContent = thrown instanceof Error ? thrown.message : String(thrown);
    } finally {
      button.disabled = false;
      // Disabling the button took the focus from it.
      const dialog = document.activeElement?.closest("dialog");
      if (hadFocus && dialog && !dialog.contains(button)) dialog.addEventListener("close", () => button.focus());
      else if (hadFocus && document.activeElement === document.body) button.focus();
    }
  });
  return element("span", { class: "action" }, button, wrong);
}

/** A form with one button, which Enter also presses. */
export function submitForm(label: string, run: () => void | Promise<void>, ...fields: Child[]): HTMLFormElement {
  const form = element("form", { class: "fields" }, ...fields, action(label, { type: "submit" }, async () => run()));
  // The button's own listener does the work, and may remove the form before the browser would submit it.
  form.addEventListener("click", (event) => (event.target as Element).matches("[type=submit]") && event.preventDefault());
  return form;
}

/** Asks before an action that is hard to undo. The dialog stays open if the action fails. */
export function confirmAction(question: string, consequence: string, label: string, run: () => Promise<void>): void {
  const cancel = element("button", { type: "button", class: "plain" }, "Cancel");
  const accept = action(label, { class: "danger", "data-testid": "accept" }, async () => {
    await run();
    dialog.close();
  });
  const dialog = openDialog("question", question, element("p", {}, consequence), element("p", { class: "buttons" }, cancel, accept));
  cancel.addEventListener("click", () => dialog.close());
  cancel.focus();
}

/** `accept` lists file types. For "folder", the person chooses a whole folder. */
export function chooseFiles(accept: string, chosen: (files: File[]) => void): void {
  const input = element("input", { type: "file", multiple: "", ...(accept === "folder" ? { webkitdirectory: "" } : { accept }) });
  input.addEventListener("change", () => chosen([...(input.files ?? [])]));
  input.click();
}

export function copyField(label: string, id: string, value: string): HTMLElement {
  const copy = action("Copy", { class: "plain" }, async () => {
    await navigator.clipboard.writeText(value);
    copy.querySelector("button")?.replaceChildren("Copied");
  });
  return element("div", { class: "rename" }, element("input", { value, readonly: "", "aria-label": label, "data-testid": id }), copy);
}
