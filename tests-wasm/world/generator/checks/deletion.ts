/** Check 4: what was deleted stays deleted. */
import type { LogRecord } from "../ledger.js";
import { describe, type Item, type Model, type Tenant } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

/** A new device has read this file. */
export function checkFileServed(model: Model, item: Item): void {
  const { doneAtMs, startedAtMs, device } = item.deletion ?? {};
  if (!doneAtMs) return;
  if (model.had("restore", item.tenant.name, startedAtMs)) model.excuse("lost-in-restore", item);
  else if ([device, "owner"].some((it) => model.had("lie", it, startedAtMs))) model.excuse("decision-hidden", item);
  else model.report("deletion/file-served", describe(item));
}

/** `newcomer` has opened the tenant on a new device, after everything else. */
export function checkDeletion({ model, features }: Stage, tenant: Tenant, newcomer: Visit): void {
  const { deletion, documentDeletion } = tenant;
  // A dishonest provider can tell the owner that it has deleted what it keeps.
  const report = (symptom: string, where: unknown, item: Item): void => {
    if (model.had("lie", "owner", (deletion ?? documentDeletion).startedAtMs)) model.excuse("decision-hidden", item);
    else model.report(`deletion/${symptom}`, `${where} has ${describe(item)}`);
  };
  const isUnreported = deletion?.doneAtMs && newcomer.error !== "client/stream-deleted";
  if (isUnreported && !(model.had("lie", "owner", deletion.startedAtMs) && model.excuse("decision-hidden", newcomer)))
    model.report(`deletion/not-reported:${newcomer.error}`, `${newcomer}`);
  const texts = [...newcomer.edits, ...newcomer.messages.map(({ data }) => data)];
  const earlier = (atMs = -Infinity): Item[] =>
    texts.flatMap((it) => model.items.get(it) ?? []).filter((it) => it.madeAtMs < atMs);
  const [served] = earlier(deletion?.doneAtMs);
  if (served) report("tenant-served", newcomer, served);
  const edit = earlier(documentDeletion?.doneAtMs).find((it) => it.kind === "edit" && it.tenant === tenant);
  if (edit) report("document-served", newcomer, edit);

  for (const item of deletion?.doneAtMs && !served ? model.of(tenant) : []) {
    if (item.kind === "edit" && tenant.documentMove) continue;
    const filesOf = ({ provider, payload }: LogRecord): string[] =>
      provider.url === tenant.node
        ? provider.folder.filesWith(features.has("encrypted") ? payload.subarray(-16) : item.text)
        : [];
    const files = item.records.flatMap(filesOf);
    if (files.length > 0) report("tenant-on-disk", files, item);
  }
}
