/** Time passes: a lease, many leases, a grant's life or the retention. */
import { GRANT_MS } from "../model.js";
import type { StepKind } from "./step.js";

const DAY_MS = 86_400_000;
/** `retention` exceeds the default of both classes. */
const SPANS_MS = { lease: 35_000, leases: 360_000, grant: GRANT_MS + 300_000, retention: 9 * DAY_MS };

export const TIME_STEPS: Record<string, StepKind> = {
  wait: { args: [], blocks: true, run: ({ world }) => world.sleep(SPANS_MS.lease) },
  waitLong: { args: [], streamClass: "standard", blocks: true, run: ({ world }) => world.sleep(SPANS_MS.leases) },
  skip: {
    args: [["grant", "retention"]],
    run({ world, model, liar, devices }, span) {
      const ms = SPANS_MS[span];
      if (liar.fork?.isFrozen) for (const host of [liar.fork, devices.get("m") ?? { skewMs: 0 }]) host.skewMs -= ms;
      for (const tenant of ms > DAY_MS ? Object.values(model.tenants) : []) {
        const isKept = tenant.settings.retentionMs === Infinity;
        tenant.mayHaveGap ||= !isKept;
        for (const item of model.of(tenant)) {
          item.mayExpire ||= !isKept;
          // A job's deadline is one day.
          item.isForfeit ||= item.kind === "job";
        }
      }
      return world.skip(ms);
    },
  },
};
