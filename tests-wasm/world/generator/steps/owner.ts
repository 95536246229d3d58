/** The owner's calls, on either server or from the command line. A call that fails is repeated. */
import { wasDisturbed } from "../checks/calls.js";
import type { Decision, Tenant } from "../model.js";
import { type Owner, RETENTIONS_MS } from "../site.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { type StepKind, TENANTS, VIA } from "./step.js";

const USERS = ["alice", "bob", "carol", "mallory"];
/** The manual promises that a change of `authorize` reaches an open page within a minute. The revocation follows. */
const AUTHORIZE_MS = 65_000;

/** Runs one call for a tenant, unless the same one is still pending. `begin` notes its start, and may refuse it with false. */
export function decide(
  { model, site, world }: Stage,
  [subject, name, via]: string[],
  begin: (tenant: Tenant, decision: Decision) => unknown,
  task: (owner: Owner, tenant: Tenant) => Promise<unknown>,
): false | Promise<boolean> {
  const [tenant, title] = [model.tenants[name] as Tenant, `${subject} in ${name}`];
  const decision: Decision = { startedAtMs: world.now };
  if (!tenant.exists || tenant.deletion || site.isPending(title) || begin(tenant, decision) === false) return false;
  const isMoot = (): boolean => Boolean(tenant.deletion) && tenant.deletion !== decision;
  return site
    .call(title, via, (owner) => task(owner, tenant), isMoot)
    .then((isDone) => {
      if (isDone) decision.doneAtMs = world.now;
      return isDone;
    });
}

const keysGivenBy = ({ site }: Stage): string[] => [...site.keysGiven.values()].flatMap((given) => [...given]);

/** A decision that ends every grant of its tenant. */
function revoking(...args: Parameters<typeof decide>): false | Promise<boolean> {
  const [[{ model, world }, [, name]], deciding] = [args, decide(...args)];
  const [startedAtMs, keys] = [world.now, keysGivenBy(args[0])];
  const note = (isDone: boolean): unknown =>
    isDone && model.tenants[name].revocations.set({ startedAtMs, doneAtMs: world.now }, keys);
  if (deciding) void deciding.then(note);
  return deciding && model.during("revocation", name, deciding);
}

/** The owner calls nothing. An undisturbed page must get its role by itself, and a writer's demotion must revoke its grant. */
async function awaitRole(stage: Stage, visit: Visit, role: string, decision: Decision): Promise<boolean> {
  const { model, site, world } = stage;
  const { tenant, client, device } = visit;
  const keys = keysGivenBy(stage);
  const entry = { name: `revoke in ${tenant.name}` };
  let wasWriter = false;
  void visit.attempt("access", async () => {
    wasWriter = (await client.access()).role !== "viewer";
  });
  site.pending.add(entry);
  await world.timer(AUTHORIZE_MS);
  site.pending.delete(entry);
  if (!visit.isOpen || model.had("tab-change", device, decision.startedAtMs)) return false;
  if (wasDisturbed(stage, visit, decision.startedAtMs, "demotion", "revocation")) return false;
  decision.doneAtMs = world.now;
  if (wasWriter && role === "viewer") tenant.revocations.set(decision, keys);
  const access = await client.access();
  if (access.role !== role) model.report("access/keeps-role", `${visit} is ${access.role}, not ${role}`);
  return true;
}

function changeRole(stage: Stage, name: string, via: string, user: string, role: string): false | Promise<boolean> {
  const [{ model }, tenant] = [stage, stage.model.tenants[name] as Tenant];
  const isPromotion = role !== "viewer" && tenant.demotions.has(user);
  const begin = ({ roles, demotions }: Tenant, decision: Decision): void => {
    roles[user] = role;
    if (role !== "viewer") demotions.delete(user);
    else if (!demotions.has(user)) model.begin("demotion", demotions.set(user, decision) && tenant.member(user));
  };
  const task = async (owner: Owner): Promise<unknown> => (await owner.stream(tenant)).revokeGrants();
  const isOfUser = (it: Visit): boolean => it.user === user && it.tenant === tenant && it.hasConnected && !it.error;
  const visit =
    stage.features.has("passive") && !stage.site.isPending(`revoke in ${name}`) && stage.visits.find(isOfUser);
  const decision = { startedAtMs: stage.world.now };
  if (visit) begin(tenant, decision);
  const changing = visit
    ? awaitRole(stage, visit, role, decision)
    : revoking(stage, ["revoke", name, via], begin, task);
  if (changing && isPromotion) void changing.then(() => model.end("demotion", tenant.member(user)));
  return changing;
}

function configure(
  stage: Stage,
  name: string,
  via: string,
  field: string,
  retention = "kept",
): false | Promise<boolean> {
  const { model, site, world } = stage;
  const [value, { config }] = [field === "retentionMs" ? RETENTIONS_MS[retention] : 2 ** 31 + model.items.size, site];
  const others = stage.options.draw("configure");
  const begin = (tenant: Tenant): void => {
    tenant.configuredAtMs = world.now;
    tenant.isConfigured ||= field === "retentionMs";
    if (field === "retentionMs") tenant.retentionMs = Math.min(tenant.retentionMs, value);
    model.age();
  };
  return decide(stage, ["configure", name, via], begin, async (owner, tenant) => {
    await (await owner.stream(tenant)).configure({ ...others, [field]: value });
    Object.assign(tenant.settings, others);
    const isOverlapped = field === "retentionMs" && site.config !== config;
    tenant.settings[field] = isOverlapped ? null : value;
    if (field === "retentionMs" && !isOverlapped) tenant.retentionMs = value;
    tenant.configuredAtMs = world.now;
  });
}

export function restoreDocument(stage: Stage, name: string, via: string): false | Promise<boolean> {
  const { model, ledger, world } = stage;
  const task = async (owner: Owner, tenant: Tenant): Promise<void> => {
    if (!hasDocument(stage, tenant)) return;
    const [startMs, stream] = [world.now, await owner.stream(tenant)];
    if ((await owner.process.imports.keeper.restoreDocument(stream, "page").catch(unlessMissing)) === true) return;
    const isPublished = ledger.snapshots.some(({ from, atMs }) => from === owner.process.link.name && atMs >= startMs);
    const isDisturbed = model.had("lie", "owner", startMs) || model.had("restore", name, startMs);
    if (!isPublished && !isDisturbed && hasDocument(stage, tenant))
      model.report("owner-calls/restore-publishes-nothing", `restoreDocument in ${name}`);
  };
  return decide(stage, ["restore the document", name, via], (tenant) => hasDocument(stage, tenant), task);
}

export const hasDocument = ({ model }: Stage, tenant: Tenant): boolean =>
  !tenant.documentDeletion &&
  !tenant.documentMove &&
  model.of(tenant, "edit").some((it) => it.durableAtMs && !it.loss && !it.isUnauthorized);

/** A restore can take the provider back to before the document. Then there is nothing left to do. */
const unlessMissing = (thrown: { code?: string }): unknown =>
  thrown.code === "admin/no-document" || Promise.reject(thrown);

export const OWNER_STEPS: Record<string, StepKind> = {
  changeRole: { args: [TENANTS, VIA, USERS, ["viewer", "editor"]], isProbe: true, run: changeRole },
  remove: {
    args: [TENANTS, VIA, USERS],
    isProbe: true,
    run(stage, name, via, user) {
      const begin = (tenant: Tenant, decision: Decision): unknown =>
        !tenant.removals.has(user) &&
        tenant.removals.set(user, decision) &&
        stage.model.begin("removal", tenant.member(user));
      const task = async (owner: Owner, tenant: Tenant) =>
        (await owner.stream(tenant)).removeMember(user, { force: true });
      return revoking(stage, [`membership of ${user}`, name, via], begin, task);
    },
  },
  readmit: {
    args: [TENANTS, VIA, USERS],
    needs: ["remove"],
    run(stage, name, via, user) {
      const task = async (owner: Owner, tenant: Tenant) => (await owner.stream(tenant)).addMember({ user });
      const adding = decide(stage, [`membership of ${user}`, name, via], ({ removals }) => removals.delete(user), task);
      if (adding) void adding.then(() => stage.model.end("removal", stage.model.tenants[name].member(user)));
      return adding;
    },
  },
  configure: {
    args: [TENANTS, VIA, ["retentionMs", "retentionMs", "retainedBytesLimit"], Object.keys(RETENTIONS_MS)],
    isProbe: true,
    needs: ["deploy"],
    run: configure,
  },
  deploy: {
    args: [["same", ...Object.keys(RETENTIONS_MS)]],
    run({ site, model }, retention) {
      if (site.isStopped) return false;
      if (retention !== "same") site.setConfig(RETENTIONS_MS[retention]);
      model.age();
      site.restartServers();
      return Promise.resolve();
    },
  },
  loseState: {
    args: [["server1", "server2"]],
    run({ site, model }, server) {
      if (site.isStopped) return false;
      if (site.isPending("migrate")) model.happened.add("migrate without state");
      site.restartServer(server, true);
      return Promise.resolve();
    },
  },
  interrupt: {
    args: [VIA],
    needs: ["changeRole"],
    run({ site, model }, via) {
      if (site.pending.size === 0 || (via !== "command" && site.isStopped)) return false;
      model.note("outage", "owner");
      if (via === "command") for (const process of site.commands) process.kill();
      else site.restartServer(via);
      return Promise.resolve();
    },
  },
  deleteTenant: {
    isFinal: true,
    args: [TENANTS, VIA],
    run: (stage, name, via) =>
      decide(
        stage,
        ["delete", name, via],
        (tenant, deletion) => Object.assign(tenant, { deletion }),
        async (owner, tenant) =>
          stage.site.commands.has(owner.process)
            ? owner.admin.deleteStream(owner.options(tenant))
            : (await owner.stream(tenant)).deleteStream(),
      ),
  },
  deleteDocument: {
    isFinal: true,
    args: [TENANTS, VIA],
    streamClass: "fast",
    run: (stage, name, via) =>
      decide(
        stage,
        ["delete the document", name, via],
        (tenant, documentDeletion) => hasDocument(stage, tenant) && Object.assign(tenant, { documentDeletion }),
        async (owner, tenant) => (await owner.stream(tenant)).deleteDocument("page").catch(unlessMissing),
      ),
  },
  restoreDocument: { args: [TENANTS, VIA], streamClass: "fast", isProbe: true, run: restoreDocument },
  moveDocument: {
    isFinal: true,
    args: [VIA],
    streamClass: "fast",
    run(stage, via) {
      const to = stage.model.tenants.globex;
      const begin = (tenant: Tenant, decision: Decision): unknown =>
        hasDocument(stage, tenant) && Object.assign(tenant, { documentMove: Object.assign(decision, { to }) });
      return decide(stage, ["move the document", "acme", via], begin, async (owner, tenant) => {
        if (to.deletion || to.documentDeletion) return;
        const target = await owner.serve(to);
        // A move copies the lane's records as they are.
        if (stage.model.had("litter", tenant.name)) stage.model.note("litter", to.name);
        const clients = { from: await (await owner.stream(tenant)).connect(), to: await target.connect() };
        await owner.admin
          .moveDocument({ ...clients, document: "page" })
          .catch(unlessMissing)
          .finally(() => Promise.all([clients.from.close(), clients.to.close()]));
      });
    },
  },
};
