/** Check 4: what was deleted stays deleted. */
import { describe, type Tenant } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

/** `newcomer` has opened the tenant on a new device, after everything else. */
export function checkDeletion({ model, site }: Stage, tenant: Tenant, newcomer: Visit): void {
  // A dishonest provider keeps what it likes.
  if (model.deceived.size > 0) return;
  const texts = [...newcomer.edits, ...newcomer.messages.map(({ data }) => data)];
  const earlier = (atMs = -Infinity) =>
    texts.flatMap((it) => model.items.get(it) ?? []).filter((it) => it.madeAtMs < atMs);
  const [served] = earlier(tenant.deletion?.doneAtMs);
  if (served) model.report("deletion/tenant-served", `${newcomer} shows ${describe(served)}`);
  const edit = earlier(tenant.documentDeletion?.doneAtMs).find((it) => it.kind === "edit" && it.tenant === tenant);
  if (edit) model.report("deletion/document-served", `${newcomer} shows ${describe(edit)}`);

  const { folder } = site.providers.find(({ url }) => url === tenant.node);
  const items = tenant.deletion?.doneAtMs && !served ? model.of(tenant) : [];
  const left = items.find((it) => (it.kind !== "edit" || !tenant.documentMove) && folder.filesWith(it.text).length > 0);
  if (left) model.report("deletion/tenant-on-disk", `${folder.filesWith(left.text)} has ${describe(left)}`);
}
