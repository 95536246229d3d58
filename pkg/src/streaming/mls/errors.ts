import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";

const MEANINGS = {
  "processor/no-key-package":
    "The backend has no key package for this installation. Check the id, and have its owner go online once.",
  "processor/key-package-invalid": "The installation's key package is invalid. Its owner must publish a new one.",
  "processor/not-allowed":
    "`checkCredential` or `checkChange` refused this. Use a member or identity that they accept.",
  "processor/not-a-member": "This installation is not in the group. Ask a member to add it.",
  "processor/identity-changed": "This database belongs to another identity. Pass a different `user` for each identity.",
  "processor/out-of-step":
    "This installation may no longer share the group's state. If no member answers, have one invite it again with `addMembers`.",
  "processor/members-out-of-step":
    "Some members may no longer share the group's state. See `unheard` in `groupInfo`, and invite them again with `addMembers`.",
  "processor/stale-commit":
    "The group changed after this was queued, so it was not sent. Check the members and repeat it.",
  "processor/group-too-large":
    "The invitation exceeds a size limit. Invite fewer installations at once, or use a smaller group.",
  "processor/welcome-refused":
    "`checkCredential` or `checkChange` refused an invitation. Ask for a new one after they accept the group.",
};

export function mlsError(code: keyof typeof MEANINGS, details: string): RemudaError {
  const remedy = hasCode({ code }, [
    "processor/out-of-step",
    "processor/members-out-of-step",
    "processor/welcome-refused",
  ])
    ? "surface"
    : "fix-request";
  return new RemudaError({ code, remedy, meaning: MEANINGS[code], details });
}
