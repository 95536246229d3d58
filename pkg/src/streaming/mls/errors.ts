import { RemudaError } from "../../common/error.js";

const CODES = {
  "processor/no-key-package": [
    "fix-request",
    "The backend has no key package for this installation. Check the id, and have its owner go online once.",
  ],
  "processor/key-package-invalid": [
    "fix-request",
    "The installation's key package is invalid. Its owner must publish a new one.",
  ],
  "processor/not-allowed": [
    "fix-request",
    "`checkCredential` or `checkChange` refused this. Use a member or identity that they accept.",
  ],
  "processor/not-a-member": ["fix-request", "This installation is not in the group. Ask a member to add it."],
  "processor/identity-changed": [
    "fix-request",
    "This database belongs to another identity. Pass a different `user` for each identity.",
  ],
  "processor/out-of-step": [
    "surface",
    "This installation may no longer share the group's state. If no member answers, have one invite it again with `addMembers`.",
  ],
  "processor/members-out-of-step": [
    "surface",
    "Some members may no longer share the group's state. See `unheard` in `groupInfo`, and invite them again with `addMembers`.",
  ],
  "processor/stale-commit": [
    "fix-request",
    "The group changed after this was queued, so it was not sent. Check the members and repeat it.",
  ],
  "processor/group-too-large": [
    "fix-request",
    "The invitation exceeds a size limit. Invite fewer installations at once, or use a smaller group.",
  ],
  "processor/welcome-refused": [
    "surface",
    "`checkCredential` or `checkChange` refused an invitation. Ask for a new one after they accept the group.",
  ],
} as const;

export function mlsError(code: keyof typeof CODES, details: string): RemudaError {
  const [remedy, meaning] = CODES[code];
  return new RemudaError({ code, remedy, meaning, details });
}
