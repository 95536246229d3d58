/** The message line above the page. */
import { byTestId, type Child, element } from "../shared/dom.js";

/** An `action` note lasts until another page is opened. The others last until they are replaced. */
type Topic =
  | "upgrade"
  | "storage"
  | "sync"
  | "restart"
  | "moving"
  | "page"
  | "waiting"
  | "import"
  | "export"
  | "action"
  | "spaces"
  | TopicOfSpace;
type TopicOfSpace = `${"moved" | "merge"} ${string}`;

const notes = new Map<Topic, HTMLElement>();

/** Replaces the note on one topic. Without content, removes it. */
export function showNote(topic: Topic, ...content: Child[]): void {
  const note = element("span", {}, ...content);
  if (note.textContent === (notes.get(topic)?.textContent ?? "")) return;
  if (note.textContent) notes.set(topic, note);
  else notes.delete(topic);
  byTestId("note").hidden = notes.size === 0;
  byTestId("note").replaceChildren(...notes.values());
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

export function showError(error: unknown): void {
  showNote("action", messageOf(error));
  byTestId("note").scrollIntoView({ block: "nearest" });
}
