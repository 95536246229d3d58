/** The application's side: its providers, two servers behind one address, and the owner's command line. */
import type { AccessAnswer } from "remuda";
import type { OwnerKeys, StateStore, StreamAdmin, StreamSet } from "remuda/admin";
import type { Folder } from "../support/folder.js";
import type { Link } from "../support/network.js";
import type { NodeProcess } from "../support/node-process.js";
import type { Provider } from "../support/provider.js";
import { MemoryState } from "../support/team.js";
import { APP, type World } from "../support/world.js";
import type { Feature } from "./history.js";
import type { Model, Tenant } from "./model.js";

const USERS = ["alice", "bob", "carol", "mallory", "victor", "fred", "worker", "witness"];
const RETRY_MS = 2_000;
const MAX_RETRY_MS = 60_000;
/** An operator interrupts a command that has not ended by then. */
const PATIENCE_MS = 120_000;

/** One process of the owner. */
export interface Owner {
  process: NodeProcess;
  admin: NodeProcess["imports"]["admin"];
  /** The options of `createStream` for a tenant. */
  options(tenant: Tenant, node?: string);
  /** A server's stream set for a provider. A command makes its own. */
  set(node: string): StreamSet;
  stream(tenant: Tenant): Promise<StreamAdmin>;
}

export class Site {
  /** The last is the current one. */
  readonly providers: Provider[] = [];
  readonly roles: Record<string, string> = { mallory: "editor", victor: "viewer", worker: "admin" };
  /** By machine: until when the endpoint answers it with 502. */
  readonly outages = new Map<string, number>();
  /** By machine and tenant: the endpoint's last answer. */
  readonly answers = new Map<string, AccessAnswer>();
  /** By machine: when the endpoint last admitted it. */
  readonly answeredAtMs = new Map<string, number>();
  /** The owner's calls that have not succeeded yet, with their last error. */
  readonly pending = new Map<string, string>();
  readonly commands = new Set<NodeProcess>();
  readonly #state = new MemoryState();
  readonly #servers = new Map<string, Owner & { hasOwnState: boolean }>();
  keys: OwnerKeys;
  /** The `config` in the application's code. */
  config: { retentionMs?: number };
  backup: { folder: Folder; atMs: number };
  /** The operator has stopped the servers. */
  isStopped = false;
  /** The servers use a provider that lacks a tenant's stream. One without the state would take that for a first start. */
  isAheadOfCopy = false;
  onProvider: (provider: Provider) => void = () => {};

  constructor(
    private readonly world: World,
    private readonly model: Model,
    private readonly features: Set<Feature>,
  ) {
    this.config = features.has("kept") ? { retentionMs: Infinity } : {};
    world.network.listen(APP, { fetch: (request, from) => this.#balance(request, from) });
  }

  get provider(): Provider {
    return this.providers.at(-1);
  }

  async start(): Promise<void> {
    const { url } = this.addProvider();
    for (const tenant of Object.values(this.model.tenants)) tenant.node = url;
    this.keys = this.world.process("keygen").imports.admin.generateOwnerKeys();
    this.restartServers();
    await this.#servers.get("server1").stream(this.model.tenants.acme);
    this.backUp();
  }

  addProvider(): Provider {
    this.providers.push(this.world.provider());
    this.onProvider(this.provider);
    return this.provider;
  }

  backUp(): void {
    this.backup = { folder: this.provider.folder.copy(), atMs: this.world.now };
  }

  stopServers(): void {
    this.isStopped = true;
    for (const { process } of this.#servers.values()) process.kill();
  }

  restartServers(): void {
    this.isStopped = false;
    for (const name of ["server1", "server2"]) this.restartServer(name);
  }

  /** With `hasOwnState` the server starts on an empty state folder, as in a new container. */
  restartServer(name: string, hasOwnState = false): void {
    this.#servers.get(name)?.process.kill();
    const server = this.#owner(name, hasOwnState ? new MemoryState() : this.#state, true);
    this.#servers.set(name, { ...server, hasOwnState });
    const tenantOf = ({ url }: Request): Tenant => this.model.tenants[new URL(url).pathname.slice(1)];
    const handler = server.admin.accessHandler({
      stream: (request) => server.stream(tenantOf(request)),
      authorize: ({ headers }) => {
        const user = headers.get("authorization")?.slice(7) ?? headers.get("cookie");
        return user && { user, role: this.roles[user] };
      },
      // The page gets the error's code, and the checks judge what follows.
      onError: () => undefined,
    });
    server.process.serve(`http://${name}`, handler);
  }

  giveBackState(): void {
    for (const [name, { hasOwnState }] of this.#servers) if (hasOwnState && !this.isStopped) this.restartServer(name);
  }

  /**
   * Runs an owner's call on a server or as a command. After a failure the operator repeats it as a command,
   * until it succeeds or `isMoot`. Resolves to whether it succeeded.
   */
  async call(name: string, via: string, task: (owner: Owner) => Promise<unknown>, isMoot = () => false) {
    this.pending.set(name, "no answer");
    let retryMs = RETRY_MS;
    for (let server = this.#servers.get(via); !isMoot(); server = undefined) {
      const owner = server && !server.process.realm.isEnded ? server : this.command();
      const error = await Promise.race([
        task(owner).then(
          () => null,
          (thrown) => (thrown?.code ? thrown.message : Promise.reject(thrown)),
        ),
        new Promise((resolve) => owner.process.realm.onEnd(() => resolve("interrupted"))),
        this.world.timer(PATIENCE_MS).then(() => "no answer"),
      ]);
      if (owner !== server) owner.process.kill();
      if (!error) return this.pending.delete(name);
      this.pending.set(name, error);
      await this.world.timer(retryMs);
      retryMs = Math.min(2 * retryMs, MAX_RETRY_MS);
    }
    this.pending.delete(name);
    return false;
  }

  command(): Owner {
    const owner = this.#owner("command", this.#state, false);
    this.commands.add(owner.process);
    owner.process.realm.onEnd(() => this.commands.delete(owner.process));
    return owner;
  }

  /** A server with a state of its own has created the tenant. The others' error tells the operator to confirm its members. */
  #confirmMembers(tenant: Tenant): Promise<boolean> {
    const confirm = async (owner: Owner): Promise<void> => {
      const stream = await owner.stream(tenant);
      await stream.confirmMembers(USERS.filter((user) => !tenant.removals.has(user)));
      for (const user of tenant.removals.keys()) await stream.removeMember(user);
    };
    return this.call(`confirm ${tenant.name}`, "command", confirm, () => Boolean(tenant.deletion));
  }

  /** A process that has the owner's keys, and a copy of the state that it may spoil. */
  impostor(name: string): Owner {
    return this.#owner(name, new MemoryState(new Map(this.#state.rows)), false);
  }

  #owner(name: string, shared: MemoryState, isServer: boolean): Owner {
    const [process, { keys, config }, features] = [this.world.process(name), this, this.features];
    const { admin } = process.imports;
    const later = <T>(work: () => T): Promise<T> =>
      new Promise((resolve) => process.realm.scope.setTimeout(() => resolve(work()), 1));
    const state: StateStore = {
      get: (key) => later(() => shared.get(key)),
      compareAndSet: (...args) => later(() => shared.compareAndSet(...args)),
    };
    const streamClass = features.has("fast") ? "fast" : "standard";
    const kind = { class: streamClass, encrypted: features.has("encrypted"), authors: features.has("authors"), config };
    const sets = new Map<string, StreamSet>();
    const owner: Owner = {
      process,
      admin,
      options: (tenant, node = tenant.node) => ({ ...kind, keys, state, node, name: tenant.name }),
      set: (node) => sets.get(node) ?? sets.set(node, admin.streamSet({ ...kind, keys, state, node })).get(node),
      stream: async (tenant) => {
        if (!isServer) return admin.openStream(owner.options(tenant));
        const stream = await owner.set(tenant.node).get(tenant.name);
        if (!tenant.exists && shared !== this.#state) void this.#confirmMembers(tenant);
        tenant.exists = true;
        Object.assign(tenant.settings, config);
        return stream;
      },
    };
    return owner;
  }

  /** The device `b` reaches the second server, and all others the first. */
  async #balance(request: Request, from: Link): Promise<Response> {
    const name = from.name === "b" ? "server2" : "server1";
    const { realm } = this.#servers.get(name).process;
    const failure = new Response("Bad gateway", { status: 502 });
    if (realm.isEnded || this.world.now < this.outages.get(from.name)) return failure;
    const response = await Promise.race([
      this.world.network.server(name).fetch(request, from),
      new Promise<Response>((resolve) => realm.onEnd(() => resolve(failure))),
    ]);
    if (!response.ok) return response;
    const answer = await response.json();
    this.answers.set(from.name + new URL(request.url).pathname, answer);
    this.answeredAtMs.set(from.name, this.world.now);
    return Response.json(answer, response);
  }
}
