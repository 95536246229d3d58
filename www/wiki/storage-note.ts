/** The warning before the wiki's storage is full. */
import type { Membership } from "./membership.js";
import { showNote } from "./note.js";

export function warnOfFullStorage(membership: Membership): void {
  const draw = (): void => {
    const { storagePercent, me } = membership;
    if (storagePercent === undefined || me.role === "reader") {
      showNote("storage");
      return;
    }
    const remedy = me.role === "owner" ? "Restart its server with a larger --budget-gib." : "Please tell an owner.";
    showNote(
      "storage",
      `The wiki's storage is ${storagePercent}% full. Once it is full, edits are not saved. ${remedy}`,
    );
  };
  membership.addEventListener("change", draw);
  draw();
}
