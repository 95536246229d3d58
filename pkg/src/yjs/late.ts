/** The code that a document needs only after its first text: cursors and proofs. `load-late.ts` loads it. */
export { joinLane } from "../presence/documents.js";
export { Pass } from "./outline.js";
export { ReplayProof } from "./replay-proof.js";
