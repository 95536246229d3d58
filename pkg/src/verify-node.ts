/** `remuda/verify` in Node.js. */
import { verifyApi } from "./verify/audit-api.js";
import { withVerifier } from "./verify/load-node.js";

export * from "./verify/exports.js";

export const { audit, auditTogether, checkEvidence, verifyLaneProof, verifyReceipt, verifySignature, verifySnapshotAnchor } = verifyApi(withVerifier);
