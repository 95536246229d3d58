/** Check 7: an honest provider is never accused, and kept evidence convicts a dishonest one. `calls.ts` judges each failure. */
import type { AuditReport } from "remuda/verify";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

const VERDICT = /^(verify|evidence|protocol)\//;

/** A restored provider has really gone back on its word. */
const isHonestTo = ({ model }: Stage, { device, tenant }: Visit): boolean =>
  !model.had("lie", device) && !model.had("restore", tenant.name);

/** `failures` are those that the page got while it recorded. */
export function checkRecording(
  stage: Stage,
  visit: Visit,
  { verdict, findings }: AuditReport,
  failures: string[],
): void {
  // The manual names this verdict as the result of a clock that is set back.
  const isClock = findings[0]?.code === "evidence/stale-head" && stage.model.had("clock", "provider");
  if (verdict !== "consistent" && isHonestTo(stage, visit) && !(isClock && stage.model.excuse("clock-set-back", visit)))
    stage.model.report(`accusations/honest-recording:${findings[0]?.code}`, `${visit}: ${findings[0]?.detail}`);
  const proof = failures.find((code) => code.startsWith("evidence/"));
  if (proof && verdict === "consistent")
    stage.model.report("accusations/evidence-lost", `${visit} saw ${proof}, but its recording is consistent`);
}

/** The bytes of one answer show these verdicts, so the manual promises their evidence. */
const SELF_EVIDENT = /^verify\/(signature|.*-(root|hash))$/;

export function checkLackOfEvidence({ model }: Stage, visit: Visit, code: string): void {
  if (SELF_EVIDENT.test(code)) model.report(`accusations/no-evidence:${code}`, `${visit}`);
}

/** The client has stored the evidence of each failure that had some, and an audit of a failed check finds a violation. */
export function checkEvidence(stage: Stage, visit: Visit): Promise<unknown> {
  const { model } = stage;
  return visit.attempt("evidence", async () => {
    const shown = [...visit.withEvidence];
    const kept = visit.isOpen && visit.client && !visit.client.status.halted ? await visit.client.evidence() : null;
    if (!kept || visit.client.status.halted) return;
    for (const code of shown)
      if (!kept.some((it) => it.code === code)) model.report(`accusations/evidence-not-stored:${code}`, `${visit}`);
    for (const { code, evidence } of kept) {
      const isEarlyExpiry = code === "client/unexplained-gap" && model.had("backdating", visit.tenant.name);
      if (isHonestTo(stage, visit) && !isEarlyExpiry) model.report(`accusations/honest-evidence:${code}`, `${visit}`);
      const { audit } = visit.tab.imports.verify;
      const { subject } = await audit(evidence);
      const trust = { providerKey: subject?.provider_key ?? undefined, authority: visit.client.session.authority };
      const { verdict } = await audit(evidence, { trust });
      if (!subject?.provider_key || (VERDICT.test(code) && verdict !== "violations"))
        model.report(`accusations/evidence-shows-nothing:${code}`, `${visit}: ${verdict}`);
    }
  });
}
