/** A tab that was frozen during a sign-out may store rows before it hears of that sign-out. This module deletes them. */
import type { Remuda } from "../cbqs/remuda.js";
import type { UserStore } from "../keys/user-store.js";
import { documentTable } from "./table.js";

const watched = new WeakSet<Remuda>();

export function deleteLateRowsOnSignOut(remuda: Remuda): void {
  const { store } = remuda.session;
  if (store.profile !== globalThis || watched.has(remuda)) return;
  watched.add(remuda);
  const onStatus = (): void => {
    if (remuda.status.halted?.code !== "client/signed-out") return;
    remuda.removeEventListener("status", onStatus);
    deleteLateRows(store).catch((thrown: unknown) => remuda.report(thrown));
  };
  remuda.addEventListener("status", onStatus);
}

async function deleteLateRows(store: UserStore): Promise<void> {
  // An empty write ends after this page's earlier writes.
  await documentTable.write([]);
  // The keys are listed before the check, so none of them belongs to a session that starts after it.
  const keys = (await documentTable.keys([])).filter(([owner]) => owner?.startsWith(store.id));
  if (keys.length === 0 || !(await store.isSignedOut())) return;
  await documentTable.write(keys.map((key) => [key, undefined]));
}
