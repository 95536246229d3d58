/** The owner's calls, on either server or from the command line. A call that fails is repeated. */
import type { Decision, Tenant } from "../model.js";
import type { Owner } from "../site.js";
import type { Stage } from "../stage.js";
import { type StepKind, TENANTS } from "./step.js";

const VIA = ["server1", "server2", "command"];
const USERS = ["alice", "bob", "carol", "mallory"];

/** Runs one call for a tenant, unless the same one is still pending. `begin` notes its start, and may refuse it. */
function decide(
  { model, site, world }: Stage,
  [subject, name, via]: string[],
  begin: (tenant: Tenant) => Decision | false,
  task: (owner: Owner, tenant: Tenant) => Promise<unknown>,
): false | Promise<boolean> {
  const [tenant, title] = [model.tenants[name] as Tenant, `${subject} in ${name}`];
  const decision = tenant.exists && !tenant.deletion && !site.pending.has(title) && begin(tenant);
  if (!decision) return false;
  const isMoot = (): boolean => Boolean(tenant.deletion) && tenant.deletion !== decision;
  return site
    .call(title, via, (owner) => task(owner, tenant), isMoot)
    .then((isDone) => {
      if (isDone) decision.doneAtMs = world.now;
      return isDone;
    });
}

const hasDocument = ({ model }: Stage, tenant: Tenant): boolean =>
  !tenant.documentDeletion &&
  !tenant.documentMove &&
  model.of(tenant, "edit").some((it) => it.durableAtMs && !it.isForfeit);

/** A restore can take the provider back to before the document. Then there is nothing left to do. */
const unlessMissing = (thrown: { code?: string }): unknown =>
  thrown.code === "admin/no-document" || Promise.reject(thrown);

export const OWNER_STEPS: Record<string, StepKind> = {
  changeRole: {
    args: [TENANTS, VIA, USERS, ["viewer", "editor"]],
    run(stage, name, via, user, role) {
      const begin = (): Decision => {
        stage.site.roles[user] = role;
        if (role === "viewer") for (const { restricted } of Object.values(stage.model.tenants)) restricted.add(user);
        return {};
      };
      return decide(stage, ["revoke", name, via], begin, async (owner, it) => (await owner.stream(it)).revokeGrants());
    },
  },
  remove: {
    args: [TENANTS, VIA, USERS],
    run(stage, name, via, user) {
      const begin = ({ removals, restricted }: Tenant): Decision | false =>
        !removals.has(user) && restricted.add(user) && removals.set(user, {}).get(user);
      const task = async (owner: Owner, tenant: Tenant) => (await owner.stream(tenant)).removeMember(user);
      return decide(stage, [`membership of ${user}`, name, via], begin, task);
    },
  },
  readmit: {
    args: [TENANTS, VIA, USERS],
    needs: ["remove"],
    run(stage, name, via, user) {
      const begin = ({ removals }: Tenant): Decision | false => removals.delete(user) && {};
      const task = async (owner: Owner, tenant: Tenant) => (await owner.stream(tenant)).addMember({ user });
      return decide(stage, [`membership of ${user}`, name, via], begin, task);
    },
  },
  configure: {
    args: [TENANTS, VIA, ["retentionMs", "retainedBytesLimit"]],
    run(stage, name, via, field) {
      const change = { [field]: field === "retentionMs" ? Infinity : 2 ** 31 + stage.model.items.size };
      const task = async (owner: Owner, tenant: Tenant): Promise<void> => {
        await (await owner.stream(tenant)).configure(change);
        Object.assign(tenant.settings, change);
      };
      return decide(stage, ["configure", name, via], () => ({}), task);
    },
  },
  deploy: {
    args: [["same", "kept"]],
    run({ site }, config) {
      if (site.isStopped) return false;
      if (config === "kept") site.config = { retentionMs: Infinity };
      site.restartServers();
      return Promise.resolve();
    },
  },
  loseState: {
    args: [["server1", "server2"]],
    run({ site }, server) {
      if (site.isStopped || site.isAheadOfCopy) return false;
      site.restartServer(server, true);
      return Promise.resolve();
    },
  },
  interrupt: {
    args: [VIA],
    run({ site }, via) {
      if (site.pending.size === 0 || (via !== "command" && site.isStopped)) return false;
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
        (tenant) => Object.assign(tenant, { deletion: {} }).deletion,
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
        (tenant) => hasDocument(stage, tenant) && Object.assign(tenant, { documentDeletion: {} }).documentDeletion,
        async (owner, tenant) => (await owner.stream(tenant)).deleteDocument("page").catch(unlessMissing),
      ),
  },
  restoreDocument: {
    args: [TENANTS, VIA],
    streamClass: "fast",
    run: (stage, name, via) =>
      decide(
        stage,
        ["restore the document", name, via],
        (tenant) => hasDocument(stage, tenant) && {},
        async (owner, tenant) =>
          hasDocument(stage, tenant) &&
          owner.process.imports.keeper.restoreDocument(await owner.stream(tenant), "page").catch(unlessMissing),
      ),
  },
  moveDocument: {
    isFinal: true,
    args: [VIA],
    streamClass: "fast",
    run(stage, via) {
      const to = stage.model.tenants.globex;
      const begin = (tenant: Tenant): Decision | false =>
        hasDocument(stage, tenant) && Object.assign(tenant, { documentMove: { to } }).documentMove;
      return decide(stage, ["move the document", "acme", via], begin, async (owner, tenant) => {
        if (to.deletion || to.documentDeletion) return;
        const target = await owner.set(to.node).get(to.name);
        to.exists = true;
        const clients = { from: await (await owner.stream(tenant)).connect(), to: await target.connect() };
        await owner.admin
          .moveDocument({ ...clients, document: "page" })
          .catch(unlessMissing)
          .finally(() => Promise.all([clients.from.close(), clients.to.close()]));
      });
    },
  },
};
