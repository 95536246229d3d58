/** The owner erases a message that some page has shown. A seed gets this step only with the habit `erasing`. */
import type { Decision, Tenant } from "../model.js";
import type { Stage } from "../stage.js";
import { decide } from "./owner.js";
import { CHOICES, chosen, type StepKind, VIA } from "./step.js";

function eraseMessage(stage: Stage, via: string, choice: string): false | Promise<boolean> {
  const { model, allVisits } = stage;
  const shown = allVisits.filter((it) => !model.had("lie", it.device)).flatMap(({ messages }) => messages);
  const { data, position } = chosen(shown, choice) ?? {};
  const item = model.items.get(data);
  if (!item || item.deletion) return false;
  const deletion: Decision & { device: string } = { startedAtMs: stage.world.now, device: "owner" };
  const mayBeGone = (): boolean =>
    item.mayExpire || item.mayExpireEarly || item.records.some(({ isLost }) => isLost) || model.had("lie", "owner");
  const begin = (): unknown => Object.assign(item, { deletion });
  return decide(stage, [`erase ${data}`, item.tenant.name, via], begin, async (owner, tenant: Tenant) => {
    try {
      await (await owner.stream(tenant)).erase(position);
      deletion.doneAtMs = stage.world.now;
    } catch (thrown) {
      if (thrown.code !== "admin/no-message" || !mayBeGone()) throw thrown;
    }
  });
}

export const ERASURE_STEPS: Record<string, StepKind> = {
  eraseMessage: { args: [VIA, CHOICES], isHabit: true, run: eraseMessage },
};
