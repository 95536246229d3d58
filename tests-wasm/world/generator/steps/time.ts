/** Time passes: a lease, many leases, a grant's life, a short retention or the default one. */
import { DAY_MS, GRANT_MS } from "../model.js";
import type { Stage } from "../stage.js";
import type { StepKind } from "./step.js";

const SPANS_MS = {
  lease: 35_000,
  leases: 360_000,
  grant: GRANT_MS + 300_000,
  hours: 7 * 3_600_000,
  retention: 9 * DAY_MS,
};

export function skip({ world, model, liar, devices }: Stage, span: string): Promise<void> {
  const ms = SPANS_MS[span];
  if (liar.fork?.isFrozen) for (const host of [liar.fork, devices.get("m") ?? { skewMs: 0 }]) host.skewMs -= ms;
  const skipping = world.skip(ms);
  // Every timeout that was running has now passed.
  model.note("outage", "provider");
  model.age();
  return skipping;
}

export const TIME_STEPS: Record<string, StepKind> = {
  wait: { args: [], blocks: true, run: ({ world }) => world.sleep(SPANS_MS.lease) },
  waitLong: { args: [], streamClass: "standard", blocks: true, run: ({ world }) => world.sleep(SPANS_MS.leases) },
  skip: { args: [["grant", "hours", "retention"]], run: skip },
};
