import { RemudaError } from "../../../common/error.js";

export function noMessage(lane: string): RemudaError {
  const meaning =
    "The lane has no such message. Its position is of another lane or tenant, or it has expired or was lost in a restore.";
  return new RemudaError({ code: "client/no-message", remedy: "surface", meaning, details: `lane ${lane}` });
}

export function notAuthor(): RemudaError {
  const meaning = "Only its author can edit a message. Offer that only for the user's own messages.";
  return new RemudaError({ code: "client/not-author", remedy: "fix-request", meaning });
}

export function viewerError(): RemudaError {
  const meaning = "A viewer can neither edit nor react. Admit the user as an editor.";
  return new RemudaError({ code: "provider/verb-denied", remedy: "fix-request", meaning });
}

export function offlineError(): RemudaError {
  const meaning = "This needs records that the device has not stored. Try again once the client is connected.";
  return new RemudaError({ code: "client/no-session", remedy: "retry", meaning });
}
