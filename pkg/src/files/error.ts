import { RemudaError } from "../common/error.js";

const CODES = {
  "client/file-cache": [
    "surface",
    "The file cache could not be read or written, so the transfer continues without it. Allow site storage, or free space.",
  ],
  "client/file-changed": ["surface", "The data changed or became unreadable during the upload. Select the file again."],
  "client/file-corrupt": [
    "surface",
    "The file does not match its reference, and no unverified byte was returned. Ask its sender to upload it again.",
  ],
  "client/file-denied": [
    "fix-request",
    "The provider refused the file request. Check that the lane is open, and that the grant covers it with APPEND to upload or REPLAY to read.",
  ],
  "client/file-not-found": [
    "surface",
    "The provider does not have this file. It is still queued on its sender's device, or was deleted, or was lost in a restore.",
  ],
  "client/file-quota": [
    "surface",
    "The stream's budget for files, or this member's share of it, is used up. Delete files, or raise `retainedBytesLimit`.",
  ],
  "client/file-too-large": [
    "fix-request",
    "A file may have at most 256 MiB, and nothing was uploaded. Split the file.",
  ],
  "client/file-unreachable": [
    "retry",
    "The file store gave no usable answer. Check the network and that the proxy forwards /snapshots, then repeat the call to resume.",
  ],
  "client/file-unsupported": [
    "fix-request",
    "The node does not serve files for this stream. Use Remuda's provider, and check that the proxy forwards /snapshots with bodies of 1 MiB.",
  ],
} as const;

export type FileErrorCode = keyof typeof CODES;

export function fileError(code: FileErrorCode, details = "", cause?: unknown): RemudaError {
  const [remedy, meaning] = CODES[code];
  return new RemudaError({ code, remedy, meaning, details }, cause === undefined ? undefined : { cause });
}

export function hasCode(thrown: unknown, code: FileErrorCode): boolean {
  return RemudaError.is(thrown) && thrown.code === code;
}
