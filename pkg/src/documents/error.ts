/** The errors that only documents have. A page without documents does not download their messages. */
import { type DocumentCode, RemudaError } from "../common/error.js";
import { TOO_DEEP } from "../common/nesting.js";

const MEANINGS: Record<DocumentCode, string> = {
  "client/not-an-update":
    "A record in the document's lane is not a Yjs update, and was skipped. Use another lane for other data.",
  "client/history-missing":
    "Part of the document is missing. A member who has it must come online, or call `acceptGap()` to continue without it.",
  "client/stream-rolled-back":
    "The provider has lost durable records, for example by restoring a backup. A writer appends its copy of the document again.",
};

export function documentError(code: DocumentCode, details = ""): RemudaError {
  return new RemudaError({ code, remedy: "surface", meaning: MEANINGS[code], details });
}

/** Without `isVerified`, it is the word of the provider's index. */
export function deletedError(isVerified = false): RemudaError {
  const source = isVerified ? "The" : "The provider says that the";
  const meaning = `${source} owner has deleted this document. Remove your application's links to it.`;
  return new RemudaError({ code: "client/history-missing", remedy: "surface", meaning });
}

/** It has the code with which the provider refuses such changes. */
export function droppedChangesError(details = ""): RemudaError {
  const meaning = "The owner has deleted this document. Its unsent changes cannot be saved, and leave this device.";
  return new RemudaError({ code: "provider/lane-closed", remedy: "surface", meaning, details });
}

/** The provider refuses a document's subscription with this code if the stream is a standard one. */
export const WRONG_CLASS = "provider/verification-mode-incompatible";

export function wrongClassError(): RemudaError {
  const meaning = 'Documents need a fast stream, and this one is standard. Create a stream with `class: "fast"`.';
  return new RemudaError({ code: WRONG_CLASS, remedy: "fix-request", meaning });
}

export function noProgressError(awaited: string): RemudaError {
  return new RemudaError({
    code: "client/no-progress",
    remedy: "retry",
    meaning: "The document makes no progress, and keeps waiting. Check the network and the server.",
    details: `it waits for ${awaited}`,
  });
}

export function tooLargeError(details: string): RemudaError {
  return new RemudaError({
    code: "client/document-too-large",
    remedy: "fix-request",
    meaning: "A document or an edit has too many objects. Split it, or give Node more heap with --max-old-space-size.",
    details,
  });
}

export function tooDeepError(): RemudaError {
  const meaning = `A value of this edit is ${TOO_DEEP}.`;
  const details = "call `discardEdits()`, and make the edit again";
  return new RemudaError({ code: "client/document-too-large", remedy: "fix-request", meaning, details });
}

/** `details` names the content and the way out. More heap does not help here. */
export function overLimitsError(details: string): RemudaError {
  const meaning = "Part of the document exceeds the limits of a document. It is kept, but not shown.";
  return new RemudaError({ code: "client/document-too-large", remedy: "surface", meaning, details });
}

export function unacceptedError(): RemudaError {
  const meaning =
    "This page shows text that the stream lacks, and that no current writer has sent. Other members do not see it, or edits inside it. Copy any of it that you need, call `acceptGap()`, and open the document again.";
  return new RemudaError({ code: "client/stream-rolled-back", remedy: "surface", meaning });
}

export function disputedError(): RemudaError {
  const [code, meaning] = [
    "client/changes-disputed",
    "Changes were made on this user's stored copy while another may have been signed in. They are not sent. Reload the page to send or delete them, or pass `onDisputed`.",
  ];
  return new RemudaError({ code, remedy: "surface", meaning });
}

export function stuckViewError(): RemudaError {
  return new RemudaError({
    code: "client/document-stuck",
    remedy: "surface",
    meaning:
      "An exception has interrupted a Yjs transaction, so new edits cannot be saved. Apply the document's state to a new Y.Doc with a new provider.",
  });
}
