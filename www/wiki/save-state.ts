/** Chooses the badge's words. Saving covers every page; verification covers the open page and the tree. */
import type { RemudaError } from "remuda";
import type { RemudaProvider } from "remuda/yjs";

type Failure = Pick<RemudaError, "code" | "meaning">;

export interface Facts {
  /** The documents, and the files. */
  all: readonly (Pick<RemudaProvider, "stored" | "pendingDurable"> & { saveError: Failure | null })[];
  shown: readonly Pick<RemudaProvider, "historyError" | "synced" | "assurance">[];
  connection: "open" | "connecting" | "offline";
  isRemoved: boolean;
  /** Why the wiki refuses this browser, if it has said so. */
  refusal?: string | null;
  isReader?: boolean;
  /** Why the client has stopped, if it has. */
  halted: string | null;
  /** Whether edits have waited a long time without any being confirmed. */
  isStalled: boolean;
  /** Whether this device has left an edit unstored for longer than a write takes. */
  isWriteOverdue?: boolean;
  /** Whether the text of the open page has not reached this device. */
  isMissing?: boolean;
  /** Whether a lost space or a moved page has edits that cannot be sent. */
  hasStranded?: boolean;
}

export interface SaveState {
  tone: "good" | "wait" | "quiet" | "bad";
  label: string;
  detail: string;
}

/** Each such edit has a note with its way out. */
export const STRANDED: SaveState = {
  tone: "bad",
  label: "Not all saved",
  detail:
    "Some earlier edits are only on this device, because you can no longer edit their page. The note above the page lets you open or discard them. Your other edits are saved.",
};

/** The package's own messages address programmers. */
const CAUSES: Record<string, string> = {
  "client/file-denied": "the provider refused a file, because you may not edit this wiki.",
  "client/file-quota": "the wiki has no room for a file. Discard it, or ask an owner for more space.",
  "client/file-unreachable": "a file could not be uploaded. The wiki keeps trying.",
  "client/history-missing": "the provider no longer has them. They return when a member who has them comes online.",
  "encryption/no-key": "this device has not received the current key yet.",
  "provider/lane-closed": "the page was closed at the provider.",
  "provider/lane-limit-exceeded": "the provider allows no more pages. Ask the wiki's owner to raise its lane limit.",
  "provider/verb-denied": "you may only read this wiki. Your edits are sent if an owner makes you an editor.",
  "store/quota": "this device is out of storage. Free some space.",
};

const cause = ({ code, meaning }: Failure): string => CAUSES[code] ?? `${meaning} (${code})`;

/** Whether a document waits in vain for the provider. A dead connection counts as open for up to a minute. */
export const isUnanswered = ({ saveError }: Facts["all"][number]): boolean => saveError?.code === "client/no-progress";

const STORAGE_FAULTS = /^store\/|^client\/document-(store|stuck)$/;
const failsToStore = ({ stored, saveError }: Facts["all"][number]): boolean =>
  !stored && STORAGE_FAULTS.test(saveError?.code ?? "");

const state = (tone: SaveState["tone"], label: string, detail: string): SaveState => ({ tone, label, detail });

export function saveState(facts: Facts): SaveState {
  const { all, shown, isRemoved, refusal, isReader, halted, isStalled, isMissing } = facts;
  const isSilent = all.some(isUnanswered);
  const connection = isSilent && facts.connection === "open" ? "connecting" : facts.connection;
  const isStored = all.every(({ stored }) => stored);
  const isPending = !isStored || all.some(({ pendingDurable }) => pendingDurable > 0);
  // Each key is unstored for a moment. That is no reason for a warning.
  const isAtRisk = !isStored && (facts.isWriteOverdue || all.some(failsToStore));
  const unsent = isAtRisk
    ? "Your latest edits will be lost if you close this tab. Export the page to keep them."
    : "Your latest edits are only on this device.";
  const stopped = (label: string, reason: string): SaveState =>
    isPending ? state("bad", "Not saved", `${unsent} ${reason}`) : state("bad", label, reason);

  if (isRemoved)
    return stopped(
      "No access",
      `${refusal ?? "You are no longer a member of this wiki."} You can still read and export the pages on this device.`,
    );
  if (halted) return stopped("Stopped", `Reload the page to reconnect. Cause: ${halted}`);
  const isOutage = (it: Facts["all"][number]): boolean =>
    isUnanswered(it) || (isSilent && it.stored && it.saveError?.code === "client/file-unreachable");
  const saveError = all.find((it) => it.saveError && !isOutage(it))?.saveError;
  if (saveError) return state("bad", "Not saved", `${unsent} Cause: ${cause(saveError)}`);
  if (isStalled) return stopped("Not saved", "Saving is taking too long. The wiki keeps trying.");
  if (!isStored) return state("wait", "Saving", "Your edits are being saved on this device.");
  if (connection !== "open") {
    const label = isPending ? "Offline, saved here" : connection === "offline" ? "Offline" : "Connecting";
    if (isMissing && !isPending) return state("quiet", label, "This page has not reached this device yet.");
    if (isReader && !isPending) return state("quiet", label, "You are reading the copy on this device.");
    return state(
      "quiet",
      label,
      "You can keep writing. Edits are saved on this device and sent when the connection returns.",
    );
  }
  const historyError = shown.find(({ historyError }) => historyError)?.historyError;
  if (historyError) return state("bad", "Incomplete", `Some edits may be missing. Cause: ${cause(historyError)}`);
  if (isPending) return state("wait", "Saving", "Your edits are saved on this device and are being sent.");
  if (isMissing) return state("wait", "Waiting", "This page has not reached this device yet.");
  if (shown.some(({ synced, assurance }) => !synced || assurance === "none")) {
    return state("wait", "Checking", "The latest edits are being verified.");
  }
  if (facts.hasStranded) return STRANDED;
  if (isReader)
    return state("good", "Read only", "This browser checked the page’s edits against the provider’s signatures.");
  return state(
    "good",
    "Saved",
    "Your edits are saved. This browser checked the page’s edits against the provider’s signatures.",
  );
}
