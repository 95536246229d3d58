/** Clears this tab when the wiki is signed out in any tab of the browser. */
import { closePage } from "../shared/dom.js";
import type { Remembered } from "./memory.js";

let isLeaving = false;

// Registered before the guards of unsaved edits, which must not keep a signed-out page open.
addEventListener("beforeunload", (event) => isLeaving && event.stopImmediatePropagation());

/** Removes the text at once, because the reload can wait for the network. */
export function leave(): void {
  isLeaving = true;
  document.title = "Signed out";
  closePage("You have signed out.");
  location.reload();
}

export function leaveAfterSignOut(remembered: Remembered): void {
  const token = remembered.get("token");
  const check = (): void => {
    if (!isLeaving && remembered.get("token") !== token) leave();
  };
  // A frozen tab, or a page in the back-forward cache, misses the storage event.
  for (const name of ["storage", "pageshow", "visibilitychange"]) addEventListener(name, check);
}
