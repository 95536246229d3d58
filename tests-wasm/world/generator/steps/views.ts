/** A page's other views of its data: the chat as a list, the document's head, and an export. */
import type { ListedMessage } from "remuda";
import type { ExportEntry } from "remuda/inspect";
import { type Audited, exported } from "../../support/exports.js";
import { put } from "../../support/team.js";
import { wasDisturbed } from "../checks/calls.js";
import { confirmDurable } from "../checks/log.js";
import { count } from "../coverage.js";
import { isOwed, mayBeAnothers } from "../excuses.js";
import { describe, type Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { edit } from "./editor.js";
import { type Action, inTab, make, type StepKind, TABS } from "./step.js";
import { send } from "./user.js";

const OTHER_LANE = "a message of another lane";
/** A list shows a durable message within this time, also on a slow link. */
const DRAW_MS = 2_000;

/** The user writes to two lanes. The chat's list has only its own message, once and under one key. */
const list: Action = async (stage, visit) => {
  const { model, world } = stage;
  const startMs = world.now;
  const from = visit.options.from === "last" ? { last: 2 } : undefined;
  const lists = (await visit.client.messages<string>("chat", { from })).list();
  const item = make(stage, visit, "message");
  const keys = new Set<string>();
  let own: ListedMessage<string>[] = [];
  const draw = async (): Promise<void> => {
    for await (const shown of lists) {
      if (shown.some(({ data, message }) => data === OTHER_LANE && !message))
        model.report("results/list:other-lane", `${visit}`);
      own = shown.filter(({ data }) => data === item.text);
      for (const { key } of own) keys.add(key);
      if (own[0]?.state === "confirmed") confirmDurable(stage, visit.device, item);
    }
  };
  const write = async (): Promise<void> => {
    count(model.unfinishedAsides, visit.device);
    await Promise.all([send(stage, visit, item), put(visit.client, JSON.stringify(OTHER_LANE), "log")]);
    count(model.unfinishedAsides, visit.device, -1);
    const found = await lists.loadEarlier(1);
    await world.timer(DRAW_MS);
    const isRight = own.length === 1 && own[0].state === "confirmed" && keys.size === 1 && found <= 1;
    if (!isRight && visit.isOpen && !item.isRepeated && !wasDisturbed(stage, visit, startMs))
      model.report("results/list", `${visit} lists ${describe(item)} as [${own.map(({ state }) => state)}]`);
  };
  await Promise.all([draw(), write().finally(() => lists.return())]);
};

/** A durable edit changes the document's version. */
const heads: Action = async (stage, visit) => {
  const { documentHeads, lanesOf } = visit.tab.imports.yjs;
  const startMs = stage.world.now;
  const lanes = [(await lanesOf(visit.client, "page")).document];
  const [before] = await documentHeads(visit.client, lanes);
  if (visit.isUnmounted) return;
  await edit(stage, visit);
  const [after] = await documentHeads(visit.client, ["page"]);
  if ((after.version === before.version || !after.last) && !wasDisturbed(stage, visit, startMs))
    stage.model.report("results/documentHeads", `${visit} gets the version "${after.version}" again`);
};

/** An export with options has exactly the entries of the whole export that they select. */
async function exportPart(stage: Stage, visit: Visit, whole: Audited & { file: Buffer }): Promise<void> {
  const [{ model, world }, { tab, client, tenant }] = [stage, visit];
  const dateOf = ({ committedAt }: ExportEntry): number => Date.parse(committedAt);
  const options = stage.options.draw("exportEntries", { datesMs: whole.list.map(dateOf), file: whole.file });
  // The end of an earlier file is after each of these dates.
  if (options.from || options.to) delete options.after;
  if (options.from >= options.to) delete options.from;
  if (Object.keys(options).length === 0) return;
  const startMs = world.now;
  const part = await exported(tab.imports, client, { lanes: ["chat"], ...options });
  if (model.had("lie", visit.device) && model.excuse("reader-deceived", visit)) return;
  const has = ({ list }: Audited, { messageId }: ExportEntry): boolean => list.some((it) => it.messageId === messageId);
  const isSelected = (entry: ExportEntry): boolean =>
    options.after ? !has(whole, entry) : !(dateOf(entry) < options.from || dateOf(entry) >= options.to);
  const extra = part.list.find((it) => !isSelected(it));
  if (extra && !model.had("litter", tenant.name))
    model.report("results/export:discloses", `${visit} exports ${extra.text}`);
  if (part.list.some(({ author, authorLabel }) => authorLabel !== options.labels?.[author]))
    model.report("results/export:labels", `${visit}`);
  // A copy has new dates, so a period that ends before them is incomplete.
  const isCopy = model.had("copy", tenant.name);
  // Only signed terms show that a standard stream existed before its first record (`spec/EXPORTS.md`, rule 8).
  const hasNoTerms = stage.features.has("standard") && !stage.features.has("authors");
  const mayBeCopy = hasNoTerms && options.to && whole.list.every((it) => dateOf(it) >= options.to);
  const mayBeIncomplete = tenant.mayHaveGap || isCopy || mayBeCopy || wasDisturbed(stage, visit, startMs);
  if (part.result !== "verified" && !(part.result === "incomplete" && mayBeIncomplete))
    model.report(`results/export:part-${part.result}`, `${visit}: ${part.problems}`);
  const lacked = part.result === "verified" && whole.list.find((it) => isSelected(it) && !has(part, it));
  if (lacked) model.report("results/export:part-lacks-message", `${visit} exports no ${lacked.text}`);
}

/** An export of the chat has every retained message with its author, and does not accuse an honest provider. */
const exportChat: Action = async (stage, visit) => {
  const { model, world } = stage;
  const { tab, tenant, client, device } = visit;
  const startMs = world.now;
  const whole = await exported(tab.imports, client, { lanes: ["chat"] });
  const { result, problems, list: entries, file } = whole;
  if (model.had("lie", device) && model.excuse("reader-deceived", visit)) return;
  const mayBeIncomplete = tenant.mayHaveGap || wasDisturbed(stage, visit, startMs);
  const isExplained = model.had("litter", tenant.name) || (result === "incomplete" && mayBeIncomplete);
  if (result !== "verified" && !isExplained) model.report(`results/export:${result}`, `${visit}: ${problems}`);
  const blob = new Blob([file]);
  if (!(await tab.imports.inspect.isExport(blob))) model.report("results/isExport", `${visit}`);
  const latest = await tab.imports.inspect.latestExport([blob, blob.slice(0, 20), new Blob(["notes"])]);
  if (latest !== blob) model.report("results/latestExport", `${visit}`);
  const isRetained = (item: Item): boolean =>
    item.durableAtMs < startMs && isOwed(stage, item) && !item.mayExpire && !item.mayExpireEarly;
  for (const item of result === "verified" ? model.of(tenant, "message").filter(isRetained) : []) {
    const entry = entries.find(({ text }) => text.includes(item.text));
    // A page on a replaced stream exports that one.
    if (!entry && !model.had("copy", tenant.name, visit.openedAtMs))
      model.report("results/export:lacks-message", `${visit} exports no ${describe(item)}`);
    if (entry && !tab.imports.inspect.csvLine(entry).includes(item.text)) model.report("results/csvLine", `${visit}`);
    if (entry?.author && entry.author !== item.user && !mayBeAnothers(stage, item))
      model.report("results/export:wrong-author", `${visit} exports ${describe(item)} as by ${entry.author}`);
  }
  if (result === "verified" && entries.length > 0) await exportPart(stage, visit, whole);
};

export const VIEW_STEPS: Record<string, StepKind> = {
  list: { args: [TABS], isProbe: true, run: inTab("list", list) },
  heads: { args: [TABS], streamClass: "fast", isProbe: true, run: inTab("documentHeads", heads) },
  export: { args: [TABS], isProbe: true, needs: ["send"], run: inTab("exportEntries", exportChat) },
};
