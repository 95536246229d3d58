/** Decides whether the changes of an unconfirmed page are those of the user whom the endpoint names. */

import { loadCalls } from "../../cbqs/messages/conversation/actions.js";
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Changes } from "../../cbqs/page/session.js";
import { RemudaError } from "../../common/error.js";
import { page as thisPage } from "../../documents/database.js";
import { disputedError } from "../../documents/error.js";
import type { AccessAnswer, AccessOptions, PageStart } from "../types.js";
import type { HeldPage } from "./held-pages.js";

/** Whether the user of a fresh answer counts as the author of a page's changes. `remuda::membership::evidence` decides. */
export function isAuthor(remuda: Remuda, held: HeldPage, answer: AccessAnswer): Promise<boolean> {
  const port: Port<"isAuthor"> = remuda.port;
  return port.call("isAuthor", [held, answer]);
}

/** The default of `onDisputed`. */
export async function askInDialog(changes: Changes): Promise<boolean | undefined> {
  return (await loadCalls()).askInDialog(changes);
}

/** Throws unless the user of `answer` has made the edits that a page took while its attempts to connect failed. */
export async function requireAuthor(start: PageStart, answer: AccessAnswer, options: AccessOptions): Promise<void> {
  if ((answer.signedInAtMs ?? 0) <= start.atMs) return;
  const { onDisputed = askInDialog } = options;
  requireClaim(await onDisputed({ sinceMs: start.atMs, appends: 0, documents: thisPage.earlyEditors.size }));
}

/** Throws unless the user has answered that an open page's changes are theirs. */
export function requireClaim(isOwn: unknown): void {
  if (isOwn === false) throw RemudaError.client("client/user-changed", "the user has disowned this page's changes");
  if (isOwn !== true) throw disputedError();
}
