/** Failed checks in plain words. */

/** What a code means to somebody who does not know the protocol. */
const PLAIN: Record<string, string> = {
  "decode/truncated": "It ends in the middle of something.",
  "decode/unknown-version": "It does not begin as such a file does.",
  "decode/trailing-bytes": "Something follows where the file should be over.",
  "decode/payload-hash": "A record’s content is not what its receipt was signed for.",
  "decode/header-hash": "A record’s header is not what its receipt was signed for.",
  "protocol/epoch-without-transition":
    "The provider’s broker restarted, and the signed explanation of it was withheld.",
  "protocol/unknown-subscription": "Something was sent for a subscription that nobody opened.",
  "protocol/unknown-group": "A group’s state came though nobody follows that group.",
  "protocol/unexpected-checkpoint": "A checkpoint came where none belongs.",
  "protocol/unexpected-frame": "Something came that this subscription never receives.",
  "protocol/out-of-scope-record": "A record came of a lane that was not asked for.",
  "protocol/record-order": "Records came out of order.",
  "protocol/coverage-missing": "A lane has no proof in a checkpoint.",
  "protocol/transition-mid-batch": "A restart came while records still waited for their checkpoint.",
  "protocol/anchor-missing": "The provider said that a position is gone, and showed no signed floor for it.",
  "protocol/coverage-extraneous": "A checkpoint came with a proof for a lane that was not asked for.",
  "protocol/coverage-order": "The lane proofs of a checkpoint are out of order.",
  "protocol/credit-exceeded": "More records came than the reader had asked for.",
  "protocol/stale-lineage": "Something from before a restart came after that restart.",
  "protocol/watermark-anchor": "A subscription’s starting point contradicts its own checkpoint.",
  "verify/anchor-scope": "A signed retention floor is for another lane, group or epoch than the one asked for.",
  "verify/delivery-lifecycle": "A record in a group changed to a state that cannot follow its previous one.",
  "verify/derived-id": "The id of a lane, delivery or lease is not the one that its contents give.",
  "verify/envelope-root": "The keys that were delivered are not those that the receipt was signed for.",
  "verify/final-append-receipt": "A checkpoint names another last record than the one that was served.",
  "verify/group-lifecycle": "A group changed before it was created or after it was deleted, or was created twice.",
  "verify/holder": "A lease was issued to another reader.",
  "verify/queue-sequence": "A record’s place in a group’s queue changed, or was given twice.",
  "verify/result-binding": "An answer does not describe the request that it answers.",
  "verify/served-at-mismatch": "An object names two different chains.",
  "verify/snapshot-receipt-binding": "The snapshot’s receipt is for another chain or stream.",
  "verify/signature": "A signature was not made by the key that it should be of.",
  "verify/key-unresolved": "The file has no chain read that says which key signed this.",
  "verify/chain-inconsistent": "Two chain reads in the file contradict each other.",
  "verify/context-mismatch": "Something signed for another chain is in here.",
  "verify/stream-mismatch": "Something signed for another stream is in here.",
  "verify/checkpoint-predecessor":
    "A checkpoint does not follow the one before it: something between them is missing or was replaced.",
  "verify/checkpoint-gap": "Sequences are missing between two checkpoints.",
  "verify/transition-lineage": "A restart does not follow the epoch that was known.",
  "verify/transition-checkpoint": "A restart names another last durable checkpoint than the one that was served.",
  "verify/record-outside-batch": "A record lies outside the batch that should prove it.",
  "verify/proof-disagreement": "Two lane proofs of one checkpoint cannot both be true.",
  "verify/range-root": "The lane proofs do not fold into the root that the checkpoint signs.",
  "verify/lane-count":
    "The checkpoint commits to another number of records than were served: some were withheld, or made up.",
  "verify/lane-range": "A lane’s first or last record is not the committed one.",
  "verify/lane-root": "A lane’s records are not those that were committed: at least one was changed or replaced.",
  "verify/batch-incomplete": "A sequence of the batch is missing.",
  "verify/global-chain": "The chain of receipts has a hole: a record of the stream is missing.",
  "verify/lane-chain": "The chain of receipts of a lane has a hole: a record of it is missing.",
  "verify/group-chain": "A group’s history has a hole: a change of its state is missing.",
  "verify/snapshot-hash": "The snapshot’s bytes are not those whose hash was signed.",
  "verify/snapshot-anchor": "The snapshot names another receipt than the one bundled with it.",
  "verify/snapshot-coverage": "The snapshot says that it covers another position than its receipt does.",
  "verify/unjustified-refusal": "The provider turned a reader away, though its own signed floor does not justify it.",
  "verify/summary": "The provider left out batches, and the owner’s summary does not prove that it may.",
  "verify/erasure-order": "A record’s content is missing, and the stream’s owner did not sign the order to erase it.",
  "verify/erasure-scope": "A record’s content is missing, and the order that comes with it is for other records.",
  "admission/erasure-authority":
    "A record’s content is missing, and its order cannot be checked without the owner’s key.",
  "evidence/append-fork": "Two receipts were signed for one record.",
  "evidence/global-fork": "Two receipts were signed to follow one and the same in the stream.",
  "evidence/lane-fork": "Two receipts were signed to follow one and the same in a lane.",
  "evidence/checkpoint-fork": "Two checkpoints were signed for one place in the history: two histories exist.",
  "evidence/transition-fork": "Two different restarts of one epoch were signed.",
  "evidence/transition-contradicts-checkpoint":
    "A checkpoint was signed as durable, and then a restart was signed that drops it.",
  "evidence/group-fork": "Two changes of a group’s state were signed for one place in its history.",
  "evidence/key-batch-fork": "Two key batches were signed for one place.",
  "evidence/floor-regression": "A later floor says that records are there which an earlier one said were gone.",
  "evidence/anchor-fork": "Two floors at one place name different predecessors.",
  "evidence/anchor-contradicts-receipt": "A floor names another predecessor than the receipt that was signed for it.",
  "evidence/false-claim": "The provider signed that a lane has no record where it has also signed one.",
  "evidence/stale-head": "The provider signed that the stream had ended, after it had committed a later record.",
  "verify/lane-withheld": "The provider signed that a lane has a record, and the subscription never received it.",
  "evidence/view-conflict": "Two things were signed at one height of the chain under different blocks.",
  "watchtower/equivocation": "Two messages were signed for one sequence.",
  "bps contradiction": "Two updates were signed for one index.",
  "verify/aead": "An entry does not open with the key that the file gives for it.",
  // The faults that only an export can have.
  malformed: "A part of the file is malformed or out of place.",
  boundary: "The entries do not join their signed start or end, so some are missing.",
  certificate: "The stream’s owner did not sign an author’s certificate.",
  "lane-name": "A lane does not have the name that the file gives it.",
  attachment: "An attached file does not match its digest.",
  terms: "The stream’s owner did not sign the rights or the settings that the file states.",
  seal: "The file was changed after it was exported.",
};

/** For the rarer codes, whose own meanings use the protocol's field names. */
const BY_FAMILY: Record<string, string> = {
  decode: "An object is malformed.",
  protocol: "Something was sent that the protocol does not allow at that point.",
  verify: "An object does not match what was signed.",
  evidence: "Two signed objects contradict each other.",
};

/** A plain sentence for the `code` of a finding. `detail` is the finding's own text, which a rare code falls back to. */
export function explain(code: string, detail = ""): string {
  const general = /[_A-Z]/.test(detail) ? BY_FAMILY[code.split("/")[0] ?? ""] : undefined;
  return (
    PLAIN[code] ??
    general ??
    (detail === "" ? "A rule of the protocol is broken." : `${detail.charAt(0).toUpperCase()}${detail.slice(1)}.`)
  );
}
