/** Check 7: an honest provider is never accused. Evidence that a client keeps convicts a dishonest one. */
import type { AuditReport } from "remuda/verify";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

const ACCUSATION = /^(verify|evidence|protocol)\//;

/** A restored provider has really gone back on its word. A lie to one member can reach another through a snapshot. */
const isHonest = ({ model }: Stage, { tenant }: Visit): boolean => model.deceived.size === 0 && !tenant.rollback;

export function checkAccusations(stage: Stage, visit: Visit): void {
  const code = isHonest(stage, visit) && visit.failures.find((it) => ACCUSATION.test(it));
  if (code) stage.model.report(`accusations/honest-provider:${code}`, `${visit}`);
  const fault = visit.failures.find((it) => /^client\/(trap|unexpected)$|^store\/corrupt/.test(it));
  if (fault) stage.model.report(`crash/${fault}`, `${visit}`);
}

/** `failures` are those that the page got while it recorded. */
export function checkRecording(
  stage: Stage,
  visit: Visit,
  { verdict, findings }: AuditReport,
  failures: string[],
): void {
  if (verdict !== "consistent" && isHonest(stage, visit))
    stage.model.report(`accusations/honest-recording:${findings[0]?.code}`, `${visit}: ${findings[0]?.detail}`);
  const proof = failures.find((code) => code.startsWith("evidence/"));
  if (proof && verdict === "consistent")
    stage.model.report("accusations/evidence-lost", `${visit} saw ${proof}, but its recording is consistent`);
}

/** The client has stored the evidence of each failure that had some, and an audit of a failed check finds a violation. */
export function checkEvidence(stage: Stage, visit: Visit): Promise<unknown> {
  const { model } = stage;
  return visit.attempt(async () => {
    const shown = [...visit.withEvidence];
    const kept = visit.isOpen && visit.client ? await visit.client.evidence() : null;
    if (!kept || visit.client.status.halted) return;
    for (const code of shown)
      if (!kept.some((it) => it.code === code)) model.report(`accusations/evidence-not-stored:${code}`, `${visit}`);
    for (const { code, evidence } of kept) {
      if (isHonest(stage, visit)) model.report(`accusations/honest-evidence:${code}`, `${visit}`);
      const { audit } = visit.tab.imports.verify;
      const { subject } = await audit(evidence);
      const { verdict } = await audit(evidence, { trust: { providerKey: subject?.provider_key ?? undefined } });
      if (!subject?.provider_key || (ACCUSATION.test(code) && verdict !== "violations"))
        model.report(`accusations/evidence-shows-nothing:${code}`, `${visit}: ${verdict}`);
    }
  });
}
