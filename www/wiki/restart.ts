/** Reloads the tab after a restore, or after lost access has returned. A reload would drop the keys of a member who is typing. */
import type { RemudaProvider } from "remuda/yjs";
import { element } from "../shared/dom.js";
import { action } from "./dialog.js";
import { showNote } from "./note.js";

const POLL_MS = 200;
const WAITING = "The wiki must reload to reconnect. It waits while you write, and then sends your edits.";

/** Whether the caret is in a field, or a click is under way. */
function isBusy(): boolean {
  const field = document.activeElement as HTMLElement | null;
  const takesKeys = field?.isContentEditable || field?.matches(":is(input, textarea):read-write");
  return document.hasFocus() && Boolean(takesKeys || document.querySelector(":active"));
}

/** Every edit is stored first, so that the next start brings it along. `leave` may pass through another site. */
export async function restart(providers: () => RemudaProvider[], leave = (): void => location.reload()): Promise<void> {
  const whenStored = (): Promise<unknown> => Promise.all(providers().map((provider) => provider.whenStored()));
  const now = action("Reload now", { class: "plain", "data-testid": "restart" }, async () => {
    await whenStored();
    leave();
  });
  await whenStored();
  if (isBusy()) showNote("restart", WAITING, element("span", { class: "buttons" }, now));
  while (isBusy()) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    await whenStored();
  }
  leave();
}
