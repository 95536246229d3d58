/** Check 4: an erased message is on no disk of its provider, and on no device that has returned. */
import { storedText } from "../../support/stored-text.js";
import { describe, type Item, type Tenant } from "../model.js";
import type { Stage } from "../stage.js";

/** An open page learns of an erasure in a replaced stream from its endpoint, which it asks about once a minute. */
const ORDER_ARRIVES_MS = 75_000;

/** Why a copy of the message may be left. */
function excuseOf({ model }: Stage, { tenant, deletion, records, isRepeated }: Item): string | undefined {
  if (model.had("lie", "owner", deletion.startedAtMs)) return "decision-hidden";
  if (tenant.restores.some(({ knownUntilMs }) => knownUntilMs <= deletion.doneAtMs)) return "lost-in-restore";
  const streams = new Set(records.map(({ stream }) => stream));
  return isRepeated || streams.size < records.length ? "repeated-at-another-position" : undefined;
}

export async function checkErased(stage: Stage, tenant: Tenant): Promise<void> {
  const { model, features } = stage;
  const erased = model.of(tenant, "message").filter(({ deletion }) => deletion?.doneAtMs);
  const report = (symptom: string, where: unknown, item: Item): void => {
    const excuse = excuseOf(stage, item);
    if (excuse) model.excuse(excuse, item);
    else model.report(`erasure/${symptom}`, `${where} has ${describe(item)}`);
  };
  const marksOf = (item: Item): Buffer[] =>
    features.has("encrypted") ? item.records.map(({ mark }) => mark) : [Buffer.from(item.text)];
  const newcomer = stage.tabs.get(`w ${tenant.name}`);
  for (const item of erased) {
    if (newcomer.openedAtMs > item.deletion.doneAtMs && newcomer.messages.some(({ data }) => data === item.text))
      report("served", newcomer, item);
    const { folder } = stage.site.providers.find(({ url }) => url === tenant.node);
    const files = marksOf(item).flatMap((mark) => folder.filesWith(mark));
    if (files.length > 0) report("on-disk", files, item);
  }
  // The data of a device's other user waits for that user's next visit.
  const hasReturned = ({ device, error, hasConnected, isAway }): boolean =>
    hasConnected && !error && !isAway && !model.had("sign-in", device) && !model.had("lie", device);
  for (const visit of erased.length > 0 ? stage.visits.filter((it) => it.tenant === tenant && hasReturned(it)) : []) {
    const isStored = (stored: string, item: Item): boolean =>
      marksOf(item).some((mark) => stored.includes(new TextDecoder("latin1").decode(mark)));
    const findKept = async (): Promise<Item | undefined> => {
      const stored = await storedText(visit.tab);
      return erased.find((item) => isStored(stored, item));
    };
    if (!(await findKept())) continue;
    await stage.world.sleep(ORDER_ARRIVES_MS);
    const kept = await findKept();
    if (kept) report("on-device", visit, kept);
  }
}
