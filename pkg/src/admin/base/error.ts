import { RemudaError } from "../../common/error.js";

const CODES = {
  "admin/copy-incomplete": [
    "retry",
    "The provider's lists leave out records that it has signed, so the old stream stays open. Call it again, or tell the provider's operator.",
  ],
  "admin/member-removed": ["surface", "This member was removed. Call `addMember` to admit them again."],
  "admin/member-unlisted": [
    "surface",
    "This user is not on the confirmed member list. Call `addMember` to admit them.",
  ],
  "admin/migrating": [
    "retry",
    "The stream is being migrated. Run `migrateStream` or the recovery to its end, then use the new stream.",
  ],
  "admin/migration-mismatch": [
    "surface",
    "The new stream's records differ from the old stream's, which stays open. Migrate to an empty stream, or run the recovery again.",
  ],
  "admin/no-document": ["fix-request", "The stream has no such document. Check its name, which is case-sensitive."],
  "admin/no-message": [
    "fix-request",
    "The stream has no message at this position, so nothing was erased. It may have expired, or been lost in a restore. Read the message again for its position.",
  ],
  "admin/no-stream": ["fix-request", "The provider has no such stream. Check the name, keys and URL, or create it."],
  "admin/not-confirmed": [
    "fix-request",
    "The member list was not confirmed, so nothing was changed. Check it, then add --yes or return true from `confirm`.",
  ],
  "admin/not-finalized": [
    "retry",
    "The instruction has not taken effect. `submit` must resolve only once it is finalized.",
  ],
  "admin/not-stored": [
    "retry",
    "The provider has not stored the document. Check the stream's quota and who is writing, then call it again.",
  ],
  "admin/operator-token": ["fix-request", "The provider refused the operator token. Pass it as `token`."],
  "admin/provider-outdated": [
    "surface",
    "The provider is of an earlier release than this package. Upgrade the provider.",
  ],
  "admin/refused": ["fix-request", "The provider refused the request, and changed nothing."],
  "admin/registry-mismatch": [
    "surface",
    "The provider's record of the stream disagrees with the owner's state, so nothing was done. Check `node`, and that the provider has its own data.",
  ],
  "admin/rolled-back": [
    "surface",
    "The provider was restored to a time before a revocation, so nobody is admitted. Run `remuda stream recover`.",
  ],
  "admin/state": ["surface", "The stream's state could not be read or written. Check `state`."],
  "admin/state-stale": [
    "surface",
    "The owner's state is missing or outdated and may lack a removal, so nobody is admitted. Pass the current `state`, as --state or REMUDA_STATE for a command. If it is gone, run `remuda stream confirm-members`.",
  ],
  "admin/stream-closed": [
    "surface",
    "The stream is closed. If it was recovered, restore the owner's state from a later backup. Otherwise use another name.",
  ],
  "admin/stream-exists": ["fix-request", "A different stream has this name. Use another name."],
  "admin/stream-lost": [
    "surface",
    "The provider cannot serve this stream. Check the URL and its data folder, restore a backup, or run `remuda stream recover` with --lost.",
  ],
  "admin/stream-quarantined": [
    "surface",
    "The provider cannot read the stream's files. Restore them from a backup, or delete the stream.",
  ],
  "admin/stream-replaced": [
    "fix-request",
    "A recovery has replaced this stream, so nothing was deleted. Call `deleteStream` with `name` to delete the tenant, or with `streamId` to delete only the old stream.",
  ],
  "admin/unreachable": ["retry", "The provider did not answer. Check `node`, and that the provider is running."],
  "admin/wrong-key": ["fix-request", "A key is not the one that the stream names. Use the keys that created it."],
} as const;

export function adminError(code: keyof typeof CODES, details = "", cause?: unknown): RemudaError {
  const [remedy, meaning] = CODES[code];
  return new RemudaError({ code, remedy, meaning, details }, cause === undefined ? undefined : { cause });
}

/** A rejection handler that turns the errors with these codes into null, and throws all others. */
export function nullFor(...codes: string[]): (thrown: unknown) => null {
  return (thrown) => {
    if (codes.includes(RemudaError.from(thrown).code)) return null;
    throw thrown;
  };
}

/** Gives null if the provider cannot serve a stream. */
export const nullIfLost = nullFor("admin/no-stream", "admin/stream-lost", "admin/stream-quarantined");
