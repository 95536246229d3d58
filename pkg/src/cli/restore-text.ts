/** The sentences for a restore's plan. Names are quoted, because they may hold control characters. */
import type { Refusal, Step } from "../admin/restore/plan.js";
import type { Relation } from "../admin/restore/tenant-record.js";
import { shownUrl } from "./address.js";

export const DRILL = "A drill needs a --node, --data and --state of its own.";

const PREFER = "add --prefer-backup, which keeps --state aside";
const quoted = JSON.stringify;

const RELATIONS: Record<Relation, string> = {
  missing: "--state lacks the tenant",
  older: "--state is older than the backup",
  equal: "--state has the same decisions as the backup",
  newer: "--state continues the backup",
  diverged: "--state lacks a decision of the backup, so only its removals and deletions apply",
  unrelated: "--state has another stream of this name",
};

export function describeStep(step: Step, target: string): string {
  switch (step.step) {
    case "choose-state": {
      const choice = step.from === "backup" ? "is restored from the backup" : "is kept";
      const removed = step.removed.length > 0 ? ` Also removed: ${quoted(step.removed)}.` : "";
      return `state  ${quoted(step.name)}: its state ${choice} (${RELATIONS[step.surviving]}).${removed}`;
    }
    case "keep-aside":
      return "aside  a copy of the present --state";
    case "place-data":
      return `data   ${target}`;
    case "write-state":
      return `write  ${step.entries} entries of --state`;
    case "recover": {
      const hasMembers = step.action === "copy" || step.action === "lost";
      const members = hasMembers ? `, members ${quoted(step.members)}, removed ${quoted(step.removed)}` : "";
      return `${step.action.padEnd(7)}${quoted(step.name)}${members}`;
    }
  }
}

export function describeRefusal(refusal: Refusal): string {
  switch (refusal.reason) {
    case "in-use":
      return `--state is in use: the provider at ${shownUrl(refusal.node)} still serves it. To replace that provider, stop it first. ${DRILL}`;
    case "no-state":
      return "This backup has no state of its streams, and --state has no tenant of them with these keys. Check --keys, and put the state back first.";
    case "foreign-state":
      return `Every tenant of --state is at another provider than the backup's. Correct --state, or ${PREFER}.`;
    case "unrelated":
      return `${quoted(refusal.name)} has unrelated streams in --state and in the backup. Correct --state, or ${PREFER}.`;
    case "moved":
      return `${quoted(refusal.name)} has moved to another provider or other keys since the backup. Restore a later backup. To undo the move, ${PREFER}.`;
    case "outdated":
      return `The backup has no state of ${quoted(refusal.name)}, and --state lacks a revocation that its data has. Pass a later --state. Or pass --remove USER for each user who has left, and --force.`;
    case "unlisted-members":
      return `The backup admits ${quoted(refusal.items)} to ${quoted(refusal.name)}, but the confirmed list in --state lacks them. Pass --remove USER for each who has left. To admit the others, ${PREFER}.`;
    case "unknown-lanes":
      return `--state has removed the documents ${quoted(refusal.items)} of ${quoted(refusal.name)}, whose lanes in the backup are unknown. To let those documents return, ${PREFER}.`;
  }
}
