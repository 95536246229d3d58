/** The operator's procedures, as the manual gives them. Two may run at once, and a command that fails is repeated. */
import { isUncertified } from "../excuses.js";
import type { Item, Tenant } from "../model.js";
import { type Backup, type Owner, type Site, USERS } from "../site.js";
import type { Stage } from "../stage.js";
import { DURATIONS, type StepKind, TENANTS } from "./step.js";

const PROCEDURES = ["restore", "recover", "migrate", "replaceKey"];

/** How many backups a restore goes back beyond the last. */
const AGES = ["0", "0", "1", "2"];

/** The backups from which each side can be restored, oldest first. */
const shelves = new WeakMap<Site, Record<"provider" | "state", Backup[]>>();

function shelfOf(site: Site): Record<"provider" | "state", Backup[]> {
  if (!shelves.has(site)) shelves.set(site, { provider: [site.backup], state: [site.backup] });
  return shelves.get(site);
}

/** During a migration the tenants are at two providers, so the copy of one of them is no backup. */
function backUp(site: Site, isMigrating = site.isPending("migrate")): void {
  const shelf = shelfOf(site);
  site.backUp();
  shelf.state.push(site.backup);
  if (!isMigrating) shelf.provider = [...shelf.provider.filter((it) => it.provider === site.provider), site.backup];
}

/** The later backups are of a history that the restore ends. */
function takeBackup(backups: Backup[], age: string): Backup {
  backups.length = Math.max(1, backups.length - Number(age));
  return backups.at(-1);
}

/** An operator does not start a procedure that is running already. */
const procedure =
  (name: string, run: (stage: Stage, ...args: string[]) => Promise<unknown>): StepKind["run"] =>
  (stage, ...args) => {
    const [{ site, model }, entry] = [stage, { name }];
    if (site.isPending(name)) return false;
    for (const other of PROCEDURES.filter((it) => site.isPending(it))) model.happened.add(`${name} during ${other}`);
    site.pending.add(entry);
    return run(stage, ...args).then(() => site.pending.delete(entry));
  };

/** Runs a command for each tenant that exists, in turn. */
async function forTenants(
  { model, site }: Stage,
  title: string,
  task: (owner: Owner, tenant: Tenant) => Promise<unknown>,
  tenants: Tenant[] = Object.values(model.tenants),
): Promise<void> {
  for (const tenant of tenants) {
    const isMoot = (): boolean => !tenant.exists || tenant.deletion?.doneAtMs !== undefined;
    await site.call(`${title} ${tenant.name}`, "command", (owner) => task(owner, tenant), isMoot);
  }
}

async function copying({ model }: Stage, tenants: Tenant[], work: () => Promise<unknown>): Promise<void> {
  for (const { name } of tenants) model.begin("copy", name);
  await work();
  for (const { name } of tenants) model.end("copy", name);
}

/** A copy says that it lacks something, unless it is of the second history. A dishonest provider chooses what. */
function noteCopy({ model }: Stage, tenant: Tenant, startMs: number, { hasGap, incomplete = [] }): void {
  if (!model.had("lie", "owner", startMs)) return;
  const isTold = hasGap || incomplete.length > 0 || model.had("fork", "owner", startMs);
  for (const item of model.of(tenant)) {
    const isCopied = item.records.some(({ atMs }) => atMs >= startMs);
    // The provider's list of files and jobs has no proof.
    if (item.durableAtMs && (item.kind === "job" || (!isCopied && (isTold || item.kind === "file"))))
      item.loss ??= "copy-deceived";
  }
}

async function recover(stage: Stage, { admin, options }: Owner, tenant: Tenant, more = {}): Promise<void> {
  const startMs = stage.world.now;
  noteCopy(stage, tenant, startMs, await admin.recoverStream({ ...options(tenant), ...more, confirm: () => true }));
}

/** `recover --all`. The operator names each stream that the state lacks, and with `byName` also each tenant that has failed. */
async function recoverAll(
  stage: Stage,
  owner: Owner,
  backup: Backup,
  what: string,
  remove: string[],
  finish: string,
): Promise<void> {
  const [{ tenants }, startMs] = [stage.model, stage.world.now];
  const options = owner.options(tenants.acme, backup.provider.url);
  // The operator names every removal that the state lacks.
  const corrections = what === "provider" ? {} : { remove, admitNew: true };
  const outcomes = await owner.admin.recoverTenants({ ...options, ...corrections, confirm: () => true });
  for (const { name, result } of outcomes) if (result) noteCopy(stage, tenants[name], startMs, result);
  // A plain copy of the folder expires records by its own retention until it is recovered. The error names the way out.
  for (const { name, error } of outcomes) {
    const { configuredAtMs, restores } = tenants[name];
    const hasExpired = configuredAtMs >= backup.atMs && startMs - restores.at(-1).fromMs > backup.retentionsMs[name];
    if (!hasExpired || error?.code !== "client/unexplained-gap") continue;
    tenants[name].mayHaveGap = true;
    for (const item of stage.model.of(tenants[name]).filter(({ durableAtMs }) => durableAtMs <= backup.atMs))
      item.mayExpire = item.mayExpireEarly = true;
    await (await owner.stream(tenants[name])).acceptGap();
  }
  // The operator repeats a deletion afterwards.
  const failures = outcomes.filter(({ name, error }) => error && !tenants[name].deletion);
  if (failures.length > 0 && finish !== "byName") throw failures[0].error;
  for (const tenant of Object.values(tenants).filter(({ exists }) => exists)) {
    const outcome = outcomes.find(({ name }) => name === tenant.name);
    const missing = (thrown: { code?: string }): unknown => thrown.code === "admin/no-stream" || Promise.reject(thrown);
    const isUnknown = !outcome && (await owner.stream(tenant).then(() => false, missing));
    if (isUnknown) {
      // A visit would create it too. The operator needs it now, to repeat the decisions about it.
      const deleted = (thrown: { code?: string }): unknown =>
        (tenant.deletion && thrown.code === "admin/refused") || Promise.reject(thrown);
      await owner.set(tenant.node).get(tenant.name).catch(deleted);
    } else if (outcome ? outcome.error && !tenant.deletion : true) {
      const add = USERS.filter((user) => what !== "provider" && !tenant.removals.has(user) && !remove.includes(user));
      await recover(stage, owner, tenant, { ...corrections, add, node: tenant.sourceNode ?? tenant.node });
    }
  }
}

/** Notes what a provider's backup lacks. Only the text of documents returns from browsers. */
function rollBack({ model, ledger }: Stage, { provider, records, atMs }: Backup): void {
  ledger.rollBack(provider, records);
  for (const item of model.items.values()) {
    item.place = undefined;
    const isKept =
      item.records.length > 0 && !item.reversal ? item.records.some(({ isLost }) => !isLost) : item.durableAtMs < atMs;
    // A file that was queued during an earlier restore is confirmed without a time.
    const wasDurable = item.durableAtMs !== undefined || (item.kind === "file" && item.isConfirmed);
    if (wasDurable && !isKept) loseInRestore(item);
  }
}

function loseInRestore(item: Item): void {
  item.durableAtMs = undefined;
  if (item.kind !== "edit" || item.storedAtMs === undefined) item.loss ??= "lost-in-restore";
}

/** Readers skip an edit whose certificate is lost. It is still owed once its browser returns. */
function loseUncertifiedEdits(stage: Stage, sinceMs: number): void {
  for (const item of stage.model.items.values()) {
    const isSkipped = item.kind === "edit" && item.durableAtMs >= sinceMs && isUncertified(stage, item);
    if (!isSkipped) continue;
    for (const record of item.records) record.isLost = true;
    loseInRestore(item);
  }
}

/** A migration of a recovered stream starts again with an empty target. No member reads its earlier copy. */
function abandonCopy({ ledger }: Stage, target: string): void {
  const records = ledger.records.filter(({ stream }) => stream === target);
  for (const record of records) record.isLost = true;
  for (const item of records.flatMap(({ items }) => items))
    if (item.records.every(({ isLost }) => isLost)) loseInRestore(item);
}

/** Puts the owner's state back. Returns the users whom the operator must remove again. */
function rollBackState({ model, site }: Stage, { rows, atMs, retentionsMs }: Backup): string[] {
  const tenants = Object.values(model.tenants);
  const removed = tenants.flatMap(({ removals }) =>
    [...removals].flatMap(([user, it]) => (it.doneAtMs < atMs ? [] : user)),
  );
  site.state.rows = new Map(rows);
  model.happened.add("older state");
  for (const tenant of tenants) {
    for (const field of tenant.configuredAtMs >= atMs ? Object.keys(tenant.settings) : [])
      tenant.settings[field] = null;
    if (tenant.configuredAtMs >= atMs) tenant.retentionMs = Math.min(tenant.retentionMs, retentionsMs[tenant.name]);
  }
  return [...new Set(removed)];
}

/** `what` is `provider`, `state` or `both`. Each side goes back to a backup of its own age. */
async function restore(
  stage: Stage,
  what = "provider",
  finish = "again",
  providerAge = "0",
  stateAge = "0",
): Promise<void> {
  const { site, model, world } = stage;
  const [shelf, tenants] = [shelfOf(site), Object.values(model.tenants)];
  const backup = takeBackup(shelf.provider, what === "state" ? "0" : providerAge);
  const stateBackup = takeBackup(shelf.state, what === "provider" ? "0" : stateAge);
  const knownUntilMs = what === "both" ? Math.max(backup.atMs, stateBackup.atMs) : Infinity;
  const span = { fromMs: world.now, toMs: Infinity, knownUntilMs };
  const interrupted = what === "state" ? [] : [...model.unfinishedCopies];
  site.stopServers();
  model.begin("outage", "owner");
  for (const tenant of tenants) {
    model.begin("restore", tenant.name);
    tenant.restores.push(span);
  }
  if (what !== "state") {
    backup.provider.restart(backup.folder);
    model.note("outage", "provider");
    rollBack(stage, backup);
  }
  const remove = what === "provider" ? [] : rollBackState(stage, stateBackup);
  const repeats =
    what === "provider" ? [] : tenants.flatMap((tenant) => repeatsOf(stage, tenant, remove, stateBackup.atMs));
  await copying(stage, tenants, () =>
    site.call("recover all", "command", (owner) => recoverAll(stage, owner, backup, what, remove, finish)),
  );
  for (const [source, target] of interrupted) if (model.unfinishedCopies.delete(source)) abandonCopy(stage, target);
  if (stage.features.has("authors")) loseUncertifiedEdits(stage, span.fromMs);
  for (const repeat of repeats) await repeat();
  span.toMs = world.now;
  for (const tenant of tenants) model.end("restore", tenant.name);
  model.end("outage", "owner");
  backUp(site);
  site.restartServers();
}

/** The commands that bring an older state up to date. `--remove` applies to every tenant, and knows no readmission. */
function repeatsOf(
  { model, site, world }: Stage,
  tenant: Tenant,
  remove: string[],
  sinceMs: number,
): (() => Promise<unknown>)[] {
  const call = (task: (owner: Owner) => Promise<unknown>) => () =>
    site.call(
      `repeat in ${tenant.name}`,
      "command",
      task,
      () => !tenant.exists || (Boolean(tenant.deletion) && task !== deletion),
    );
  const deletion = (owner: Owner): Promise<unknown> => owner.admin.deleteStream(owner.options(tenant));
  if (tenant.deletion) return [call(deletion)];
  // A tenant that is created later refuses these users too.
  for (const user of remove.filter((it) => !tenant.exists && !tenant.removals.has(it))) {
    tenant.removals.set(user, { startedAtMs: world.now, doneAtMs: world.now });
    model.begin("removal", tenant.member(user));
  }
  const isBack = (user: string): boolean =>
    !tenant.removals.has(user) && (remove.includes(user) || model.had("removal", tenant.member(user), sinceMs));
  const users = USERS.filter(isBack);
  for (const user of users) model.note("removal", tenant.member(user));
  const missing = (thrown: { code?: string }): unknown => thrown.code === "admin/no-document" || Promise.reject(thrown);
  // The operator may remove the user during the recovery, and does not undo that.
  const readmit = (user: string) => () =>
    site.call(
      `membership of ${user} in ${tenant.name}`,
      "command",
      async (owner) => (await owner.stream(tenant)).addMember({ user }),
      () => !tenant.exists || Boolean(tenant.deletion) || tenant.removals.has(user),
    );
  return [
    ...users.map(readmit),
    ...(tenant.documentDeletion
      ? [call(async (owner) => (await owner.stream(tenant)).deleteDocument("page").catch(missing))]
      : []),
  ];
}

async function migrate(stage: Stage, order: string): Promise<void> {
  const { site, model, world } = stage;
  const [old, { url }, tenants] = [site.provider.url, site.addProvider(), Object.values(model.tenants)];
  const unborn = tenants.filter(({ exists }) => !exists);
  const redirected = new Set<string>();
  for (const tenant of unborn) tenant.node = url;
  // The manual creates the targets before the servers switch, so that a server without the state cannot.
  const reserve = async ({ admin, options }: Owner, tenant: Tenant): Promise<void> => {
    if (!unborn.includes(tenant)) {
      await admin.createStream(options(tenant, url));
      tenant.sourceNode = old;
    }
    tenant.node = url;
  };
  const move = async ({ admin, options }: Owner, tenant: Tenant): Promise<void> => {
    const startMs = world.now;
    // A tenant that a server has created meanwhile, or again after a restore, may be at either provider.
    const mayBeNew = (): boolean => unborn.includes(tenant) || (tenant.node === url && tenant.restores.length > 0);
    const from = await admin.openStream(options(tenant, old)).catch((thrown) => {
      // Until its recovery, a restored provider may lack a stream that it will have again.
      if (thrown.code !== "admin/no-stream" || !mayBeNew() || model.had("restore", tenant.name, startMs)) throw thrown;
    });
    if (!from) return;
    const to = await admin.createStream(options(tenant, url));
    if (from.streamId === to.streamId) return;
    const source = from.streamId;
    if (!redirected.has(source)) model.unfinishedCopies.set(source, to.streamId);
    const redirect = (): void => {
      redirected.add(source);
      model.unfinishedCopies.delete(source);
      tenant.node = url;
      tenant.sourceNode = undefined;
    };
    noteCopy(stage, tenant, startMs, await admin.migrateStream({ from, to, redirect }));
  };
  await copying(stage, tenants, async () => {
    if (order === "serversFirst") await forTenants(stage, "migrate", reserve);
    await forTenants(stage, "migrate", move);
    for (const tenant of tenants) tenant.sourceNode = undefined;
  });
  backUp(site, false);
}

/** Backdated records expire once the clock is right. The operator accepts that loss, and the readers that met it reload. */
async function acceptGaps(stage: Stage, tenants: Tenant[]): Promise<void> {
  const { model, site, world } = stage;
  const entry = { name: "acceptGaps" };
  site.pending.add(entry);
  for (const tenant of tenants) {
    tenant.mayHaveGap = true;
    model.begin("backdating", tenant.name);
  }
  const accept = async (owner: Owner, tenant: Tenant): Promise<void> => {
    const stream = await owner.stream(tenant);
    // A visit confirms the clock, and the provider prunes within a minute.
    await stream.connect();
    await world.timer(70_000);
    await stream.acceptGap();
    for (const item of model.of(tenant)) item.mayExpire ||= item.mayExpireEarly;
  };
  await Promise.all(tenants.map((tenant) => forTenants(stage, "accept the gap of", accept, [tenant])));
  for (const [slot, visit] of [...stage.tabs])
    if (visit.isOpen && [visit.error, ...visit.failures].includes("client/unexplained-gap"))
      await stage.load(slot, visit.options);
  site.pending.delete(entry);
  for (const { name } of tenants) model.end("backdating", name);
}

export const OPERATOR_STEPS: Record<string, StepKind> = {
  kill: {
    args: [["SIGKILL", "SIGTERM"], DURATIONS],
    run(stage, signal, ms) {
      const { provider } = stage.site;
      if (!provider.isRunning) return false;
      const ended = signal === "SIGKILL" ? provider.kill() : provider.stop();
      const down = Promise.race([Promise.all([ended, stage.lasting(ms)]), stage.lasting(2 * Number(ms))]);
      return stage.model.during("outage", "provider", down).then(() => provider.restart());
    },
  },
  /** The provider restarts with a wrong clock, and later with the right one. */
  providerClock: {
    args: [["-25200000", "-25200000", "-90000", "90000", "25200000"], DURATIONS],
    run(stage, skewMs, ms) {
      const [{ model }, { provider }] = [stage, stage.site];
      if (provider.skewMs !== 0) return false;
      const step = (toMs: number): void => {
        provider.skewMs = toMs;
        model.age();
        // The clock of the provider's WebAssembly build never goes back while it runs.
        if (provider.isRunning) provider.restart();
      };
      step(Number(skewMs));
      model.happened.add(provider.skewMs > 0 ? "clock ahead" : "clock behind");
      return model.during("clock", "provider", stage.lasting(ms)).then(() => {
        step(0);
        const hit = Object.values(model.tenants).filter(({ retentionMs }) => -Number(skewMs) > retentionMs);
        return hit.length > 0 && acceptGaps(stage, hit);
      });
    },
  },
  backUp: {
    args: [],
    run: ({ site }) => Promise.resolve(backUp(site)),
  },
  restore: {
    args: [["provider", "provider", "state", "both"], ["again", "byName"], AGES, AGES],
    needs: ["backUp", "edit", "configure", "remove", "skip"],
    run: procedure("restore", restore),
  },
  recover: {
    args: [TENANTS],
    isProbe: true,
    needs: ["loseAnswer", "silence"],
    run: procedure("recover", async (stage, ...names) => {
      const tenants = names.map((name) => stage.model.tenants[name]);
      await copying(stage, tenants, () => forTenants(stage, "recover", (...args) => recover(stage, ...args), tenants));
      if (!stage.site.isPending("restore")) backUp(stage.site);
    }),
  },
  migrate: {
    args: [["copyFirst", "serversFirst"]],
    isProbe: true,
    needs: ["loseAnswer", "silence"],
    run: procedure("migrate", migrate),
  },
  replaceKey: {
    args: [],
    isProbe: true,
    run: procedure("replaceKey", async (stage) => {
      const { site, model } = stage;
      const { admin, process } = site.command();
      site.keys = admin.withNewAdminKey(site.keys);
      process.kill();
      if (!site.isStopped) site.restartServers();
      const rotate = async (owner: Owner, tenant: Tenant): Promise<unknown> =>
        model.during("revocation", tenant.name, (await owner.stream(tenant)).rotateAdminKey());
      await forTenants(stage, "rotate the key of", rotate);
    }),
  },
};
