/** What the application's servers do beside admitting users. */
import { reflects } from "../checks/assurances.js";
import { wasDisturbed } from "../checks/calls.js";
import { confirmDurable } from "../checks/log.js";
import { isOwed } from "../excuses.js";
import { describe, type Item, TEXTS, type Tenant } from "../model.js";
import type { Owner } from "../site.js";
import type { Stage } from "../stage.js";
import { type Action, inTab, type StepKind, TABS, TENANTS, VIA } from "./step.js";

type Task = (stage: Stage, owner: Owner, tenant: Tenant) => Promise<unknown>;

/** A server's call about a tenant's document, which is repeated until it succeeds. */
const onDocument =
  (name: string, task: Task): StepKind["run"] =>
  (stage, tenantName, via) => {
    const tenant: Tenant = stage.model.tenants[tenantName];
    const isMoot = (): boolean => Boolean(tenant.deletion ?? tenant.documentDeletion ?? tenant.documentMove);
    return tenant.exists && !isMoot() && stage.site.call(name, via, (owner) => task(stage, owner, tenant), isMoot);
  };

/** The copy has every edit that was in the log when the call began. */
const read: Task = async (stage, owner, tenant) => {
  const [{ model }, startMs] = [stage, stage.world.now];
  const doc = await owner.process.imports.keeper.readDocument(await owner.stream(tenant), "page");
  const texts = new Set([...doc.getMap().keys(), ...(doc.getText("text").toString().match(TEXTS) ?? [])]);
  const logged = model.of(tenant, "edit").filter((it) => it.durableAtMs < startMs && isOwed(stage, it));
  const missing = logged.find((it) => !reflects(texts, it));
  if (!missing) return;
  // A provider can withhold the latest records, but none before one that it serves.
  const isLatest = !logged.some((it) => it.durableAtMs > missing.durableAtMs && texts.has(it.text));
  if (model.had("lie", "owner", startMs) && (isLatest || model.had("fork", "owner")))
    model.excuse("reader-deceived", missing);
  else if (model.had("overwrite", tenant.name, startMs)) model.excuse("false-snapshot", missing);
  else if (model.had("restore", tenant.name, startMs)) model.excuse("lost-in-restore", missing);
  else model.report("delivery/server-lacks-edit", `readDocument gives no ${describe(missing)}`);
};

function write(stage: Stage, name: string, via: string): false | Promise<unknown> {
  let item: Item;
  const task: Task = async (_, owner, tenant) => {
    item ??= stage.model.add("edit", { tenant, user: "owner", device: "owner" });
    const stream = await owner.stream(tenant);
    await owner.process.imports.keeper.editDocument(stream, "page", (doc) => doc.getMap().set(item.text, true));
    confirmDurable(stage, "owner", item);
  };
  return onDocument("editDocument", task)(stage, name, via);
}

/** A follower learns of each tenant that has had a message since its last call. */
async function follow({ model, site, world }: Stage, owner: Owner): Promise<void> {
  const [{ url }, startMs, changed] = [site.provider, world.now, new Set<string>()];
  const earlier = site.cursors.get(url);
  let cursor = earlier?.cursor;
  for await (const page of owner.set(url).changes({ cursor })) {
    for (const { tenant } of page.changes) changed.add(tenant);
    cursor = page.cursor;
  }
  site.cursors.set(url, { cursor, atMs: world.now });
  const sinceMs = earlier?.atMs ?? 0;
  for (const tenant of Object.values(model.tenants)) {
    const isNew = ({ records, mayExpire, mayExpireEarly }: Item): boolean =>
      !mayExpire &&
      !mayExpireEarly &&
      records.some((it) => it.provider.url === url && !it.isLost && it.atMs > sinceMs && it.atMs < startMs);
    const missed = !changed.has(tenant.name) && !tenant.deletion && model.of(tenant, "message").find(isNew);
    if (!missed) continue;
    if (model.had("lie", "owner", sinceMs)) model.excuse("reader-deceived", missed);
    // A tenant that is being copied is reported when the copy has ended.
    else if (!model.had("copy", tenant.name, startMs) && !model.had("stale-owner", "owner", startMs))
      model.report("delivery/change-missed", `changes() passes over ${describe(missed)}`);
  }
}

/** The chat is unread after the last message but one, and read after the position that the answer names. */
const unread: Action = async (stage, visit) => {
  const [{ model, features }, { tenant, tab, user, messages }, startMs] = [stage, visit, stage.world.now];
  const ask = async (position: string | null) => {
    const options = features.has("tokens") ? { token: user } : undefined;
    const marks = [{ tenant: tenant.name, lane: "chat", position }];
    return (await tab.imports.remuda.fetchUnread(`/${tenant.name}/unread`, marks, options))[0];
  };
  const last = model.items.get(messages.at(-1)?.data);
  if (!last || last.mayExpire || last.mayExpireEarly) return;
  const before = await ask(messages.at(-2)?.position ?? null);
  const after = before && (await ask(before.position));
  const hasNews = model.of(tenant, "message").some(({ records }) => records.some(({ atMs }) => atMs >= startMs));
  if (last.deletion) return;
  if ((!before?.isUnread || (after?.isUnread && !hasNews)) && !wasDisturbed(stage, visit, visit.openedAtMs))
    model.report("delivery/unread-mark", `${visit} gets ${JSON.stringify([before, after])}`);
};

export const SERVER_STEPS: Record<string, StepKind> = {
  serverRead: { args: [TENANTS, VIA], streamClass: "fast", isProbe: true, run: onDocument("readDocument", read) },
  serverEdit: { args: [TENANTS, VIA], streamClass: "fast", isProbe: true, run: write },
  follow: {
    args: [VIA],
    isProbe: true,
    run: (stage, via) =>
      !stage.site.isPending("changes") && stage.site.call("changes", via, (owner) => follow(stage, owner)),
  },
  unread: { args: [TABS], isProbe: true, run: inTab("fetchUnread", unread) },
  /** Bob is given more documents. His grant names them from its next renewal. */
  assign: {
    args: [],
    run({ site: { assigned }, features }) {
      if (!features.has("assigned")) return false;
      return Promise.resolve(assigned.push(...Array.from({ length: 20 }, (_, at) => `task ${assigned.length + at}`)));
    },
  },
};
