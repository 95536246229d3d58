/** Check 1 for a refused append: the outbox lists it until its user dismisses it, also after a recovery. */
import { mayBeAnothers } from "../excuses.js";
import { describe, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

export async function checkFailedAppends(stage: Stage, visit: Visit): Promise<void> {
  const { model } = stage;
  const { client, device, user, tenant } = visit;
  const mustStay = (item: Item): boolean =>
    item.device === device &&
    item.user === user &&
    Boolean(item.refusal?.startsWith("provider/")) &&
    !item.isDismissed &&
    !model.had("sign-out", `${user} on ${device}`, item.madeAtMs);
  const failed = model.of(tenant).filter(mustStay);
  if (failed.length === 0 || !client || visit.error) return;
  await visit.attempt("outbox", async () => {
    const listed: Buffer[] = [];
    for await (const { state, payload } of client.outbox())
      if (state === "failed" && payload) listed.push(Buffer.from(payload));
    for (const item of failed.filter(({ text }) => !listed.some((payload) => payload.includes(text))))
      if (mayBeAnothers(stage, item)) model.excuse("held-on-shared-device", item);
      else model.report("outbox/failed-append-gone", `${visit} does not list ${describe(item)}`);
  });
}
