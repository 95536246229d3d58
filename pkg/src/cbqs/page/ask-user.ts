/** The default of `onDisputed`: the browser's own dialog, which needs no markup, style or content security policy. */

import type { Changes } from "./session.js";

/** Cancelling deletes nothing, because a browser may also cancel a dialog that it does not show. */
export async function askInDialog(changes: Changes): Promise<boolean | undefined> {
  if (!globalThis.confirm) return undefined;
  await untilVisible();
  const what = describe(changes);
  const found = `This browser has unsent changes (${what}). Somebody else may have made them.`;
  if (globalThis.confirm(`${found}\n\nIf they are yours, choose OK to send them under your name.`)) return true;
  return globalThis.confirm(`Delete these changes (${what})?\n\nChoose Cancel to decide at your next visit.`)
    ? false
    : undefined;
}

function describe({ sinceMs, appends, documents }: Changes): string {
  const counts = [
    appends > 0 && (appends === 1 ? "1 message or file" : `${appends} messages or files`),
    documents > 0 && (documents === 1 ? "edits of 1 document" : `edits of ${documents} documents`),
  ];
  const since = new Date(sinceMs).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });
  return `${counts.filter(Boolean).join(" and ")}, since ${since}`;
}

/** A browser cancels the dialog of a hidden tab. */
async function untilVisible(): Promise<void> {
  while (globalThis.document?.visibilityState === "hidden")
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
}
