import { RemudaError } from "../../common/error.js";

const MEANINGS = {
  "processor/no-key-package":
    "The backend has no key package for this installation. Check the id, and have its owner go online once.",
  "processor/key-package-invalid": "The installation's key package is invalid. Its owner must publish a new one.",
  "processor/not-allowed":
    "`checkCredential` or `checkChange` refused this. Use a member or identity that they accept.",
  "processor/not-a-member": "This installation is not in the group. Ask a member to add it.",
  "processor/identity-changed": "This database belongs to another identity. Pass a different `user` for each identity.",
};

export function mlsError(code: keyof typeof MEANINGS, details: string): RemudaError {
  return new RemudaError({ code, remedy: "fix-request", meaning: MEANINGS[code], details });
}
