/** `remuda/verify`: the verifier alone, without client or storage. */
import { verifyApi } from "./verify/audit-api.js";
import { withVerifier } from "./verify/load.js";

export * from "./verify/exports.js";

export const { audit, auditTogether, checkEvidence, summarize, verifyLaneProof, verifyReceipt, verifySignature, verifySnapshotAnchor } = verifyApi(withVerifier);
