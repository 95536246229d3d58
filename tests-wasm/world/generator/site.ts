/** The application's side: its providers, two servers behind one address, and the owner's command line. */
import type { AccessAnswer } from "remuda";
import type { Admission, OwnerKeys, StateStore, StreamAdmin, StreamSet } from "remuda/admin";
import type { Folder } from "../support/folder.js";
import type { Link } from "../support/network.js";
import type { NodeProcess } from "../support/node-process.js";
import type { Provider } from "../support/provider.js";
import { MemoryState } from "../support/team.js";
import { APP, type World } from "../support/world.js";
import type { Feature } from "./history.js";
import type { Ledger } from "./ledger.js";
import { DAY_MS, type Model, type Tenant } from "./model.js";
import { OTHER_PAGES } from "./visit.js";

export const USERS = ["alice", "bob", "carol", "mallory", "victor", "fred", "nina", "robot", "worker", "witness"];
/** The user whose admission a step chooses. */
export const GUEST = "guest";
/** The values of `retentionMs` that the owner chooses from. */
export const RETENTIONS_MS = { kept: Infinity, short: 6 * 3_600_000 };
/** Code that has never named a retention. A later deploy names it, also to keep the records again. */
const FIRST_CONFIG = { retentionMs: RETENTIONS_MS.kept };
/** The endpoint has revoked a withdrawn grant by then. */
export const WITHDRAWAL_MS = 5_000;
const RETRY_MS = 2_000;
const MAX_RETRY_MS = 60_000;
/** An operator interrupts a command that has not ended by then. */
const PATIENCE_MS = 120_000;

/** A token or cookie starts with its user's name. */
const userOf = (headers: Headers): string | undefined =>
  /^[a-z]+/.exec(headers.get("authorization")?.slice(7) ?? headers.get("cookie") ?? "")?.[0];

function signInPage({ redirect }: Request): Response {
  if (redirect !== "follow") return new Response(null, { status: 302, headers: { location: "/login" } });
  return new Response('<input type="password">', { headers: { "content-type": "text/html" } });
}

/** The options of a new stream in the application's code. */
function kindOf(features: Set<Feature>, config: Site["config"]): object {
  const streamClass = features.has("fast") ? "fast" : "standard";
  const kind = { class: streamClass, encrypted: features.has("encrypted"), authors: features.has("authors"), config };
  const defaults = { class: "fast", encrypted: true, authors: true, config: features.has("kept") && FIRST_CONFIG };
  return Object.fromEntries(
    Object.entries(kind).filter(([name, value]) => !features.has("defaults") || value !== defaults[name]),
  );
}

/** One process of the owner. */
export interface Owner {
  process: NodeProcess;
  admin: NodeProcess["imports"]["admin"];
  /** The options of `createStream` for a tenant. */
  options(tenant: Tenant, node?: string);
  /** A server's stream set for a provider. A command makes its own. */
  set(node: string): StreamSet;
  stream(tenant: Tenant): Promise<StreamAdmin>;
  /** Opens a tenant through the stream set, which creates it if necessary. */
  serve(tenant: Tenant): Promise<StreamAdmin>;
}

/** An owner's call or an operator's procedure that has not succeeded yet. */
interface Pending {
  name: string;
  /** Its last error. A procedure has none, because its calls have. */
  error?: string;
  /** Another call has run at the same time. */
  hasRival?: boolean;
}

export interface Backup {
  provider: Provider;
  folder: Folder;
  /** The owner's state. */
  rows: Map<string, string>;
  /** How many records of the ledger it has. */
  records: number;
  /** By tenant. */
  retentionsMs: Record<string, number>;
  atMs: number;
}

export class Site {
  /** The last is the current one. */
  readonly providers: Provider[] = [];
  /** By machine: what a proxy answers in place of the endpoint. */
  readonly outages = new Map<string, ResponseInit>();
  /** By machine: whether its expired sign-in gets a `401` from the endpoint, or a `redirect` to the sign-in page. */
  readonly expiredSignIns = new Map<string, string>();
  /** By `USER on DEVICE/STREAM`: when the endpoint first admitted it. Each stream has its own certificates. */
  readonly firstAnswersMs = new Map<string, number>();
  /** By machine and tenant: the endpoint's last answer. */
  readonly answers = new Map<string, AccessAnswer>();
  /** By user: every data key that the endpoint has given out. */
  readonly keysGiven = new Map<string, Set<string>>();
  /** With the feature `assigned`, Bob's grant has only these documents. */
  readonly assigned = ["page", ...Array.from({ length: OTHER_PAGES }, (_, at) => `page ${at}`)];
  /** By provider: where the follower of changes stands, and since when. */
  readonly cursors = new Map<string, { cursor: string; atMs: number }>();
  readonly pending = new Set<Pending>();
  readonly commands = new Set<NodeProcess>();
  readonly state = new MemoryState();
  readonly #servers = new Map<string, Owner & { hasOwnState: boolean }>();
  /** The retention in the code of the server that last opened each tenant. */
  readonly #servedRetentionsMs = new Map<Tenant, number | undefined>();
  /** What `authorize` answers for the guest. */
  guest: Partial<Admission> | "forbidden" = {};
  keys: OwnerKeys;
  /** The `config` in the application's code. */
  config: { retentionMs?: number } = {};
  backup: Backup;
  /** The operator has stopped the servers. */
  isStopped = false;
  onProvider: (provider: Provider) => void = () => {};
  onError: (call: string, error: string, startMs: number, hasRival: boolean) => void = () => {};

  constructor(
    private readonly world: World,
    private readonly model: Model,
    private readonly ledger: Ledger,
    private readonly features: Set<Feature>,
  ) {
    for (const tenant of Object.values(model.tenants)) tenant.retentionMs = this.#defaultRetentionMs;
    this.config = { retentionMs: this.#defaultRetentionMs };
    const retention = (["kept", "short"] as const).find((it) => features.has(it));
    if (retention) this.setConfig(RETENTIONS_MS[retention]);
    if (retention === "kept") this.config = FIRST_CONFIG;
    world.network.listen(APP, { fetch: (request, from) => this.#balance(request, from) });
  }

  /** The application's code names it, so that records expire in a history without `kept`. */
  get #defaultRetentionMs(): number {
    return this.features.has("fast") ? DAY_MS : 7 * DAY_MS;
  }

  /**
   * Changes the retention in the application's code. It overrides each earlier `configure`.
   * A tenant that no server has opened since the code last had this value sees no change.
   */
  setConfig(retentionMs: number): void {
    if (retentionMs === this.config.retentionMs) return;
    this.config = { retentionMs };
    for (const tenant of Object.values(this.model.tenants)) {
      const isUnchanged = this.#servedRetentionsMs.get(tenant) === retentionMs && tenant.isConfigured;
      tenant.settings.retentionMs = isUnchanged || this.isPending(`configure in ${tenant.name}`) ? null : retentionMs;
      tenant.retentionMs = tenant.exists ? Math.min(tenant.retentionMs, retentionMs) : retentionMs;
      tenant.configuredAtMs = this.world.now;
    }
  }

  isPending(name: string): boolean {
    return [...this.pending].some((it) => it.name === name);
  }

  get provider(): Provider {
    return this.providers.at(-1);
  }

  async start(): Promise<void> {
    const { url } = this.addProvider();
    for (const tenant of Object.values(this.model.tenants)) tenant.node = url;
    this.keys = this.world.process("keygen").imports.admin.generateOwnerKeys();
    if (this.features.has("encrypted")) this.ledger.root = Buffer.from(this.keys.root, "hex");
    this.restartServers();
    await this.#servers.get("server1").stream(this.model.tenants.acme);
    this.backUp();
  }

  addProvider(): Provider {
    this.world.holdsBatches = !this.features.has("prompt");
    this.providers.push(this.world.provider());
    this.ledger.watch(this.world.network, this.provider);
    this.onProvider(this.provider);
    return this.provider;
  }

  backUp(): void {
    const [{ provider }, records, atMs] = [this, this.ledger.records.length, this.world.now];
    const retentionsMs = Object.fromEntries(Object.values(this.model.tenants).map((it) => [it.name, it.retentionMs]));
    const [folder, rows] = [provider.folder.copy(), new Map(this.state.rows)];
    this.backup = { provider, folder, rows, records, retentionsMs, atMs };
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
    const before = this.#servers.get(name);
    before?.process.kill();
    if (before) this.model.note("outage", "owner");
    if (before?.hasOwnState) this.model.end("stale-owner", "owner");
    if (hasOwnState) this.model.begin("stale-owner", "owner");
    const server = this.#owner(name, hasOwnState ? new MemoryState() : this.state, true);
    this.#servers.set(name, { ...server, hasOwnState });
    // As in the guide, a server makes its stream set when it starts.
    server.set(this.provider.url);
    const tenantOf = ({ url }: Request): Tenant => this.model.tenants[new URL(url).pathname.slice(1).split("/")[0]];
    // The page gets the error's code, and the checks judge what follows.
    const onError = (error: unknown): void => {
      if (process.env.REMUDA_TRACE) process.stderr.write(`${this.world.now} == ${name}: ${error}\n`);
    };
    const authorize = (request: Request) => this.#admit(request, tenantOf(request));
    const access = server.admin.accessHandler({
      stream: (request) => server.stream(tenantOf(request)),
      authorize,
      onError,
    });
    const unread = (request: Request): Promise<Response> =>
      server.set(tenantOf(request).node).unreadHandler({ authorize, onError })(request);
    server.process.serve(`http://${name}`, (request) => (request.url.endsWith("/unread") ? unread : access)(request));
  }

  #admit({ headers }: Request, tenant: Tenant) {
    const user = userOf(headers);
    if (user === GUEST && this.guest === "forbidden") this.#noteWithdrawal(tenant.name);
    if (user === GUEST) return this.guest === "forbidden" ? this.guest : { user, ...this.guest };
    const isAssigned = user === "bob" && this.features.has("assigned");
    const scope = { lanes: ["chat", "log", "packed", "jobs"], documents: [...this.assigned] };
    const role = tenant.roles[user];
    const sessionId = /^[a-z]+-(\d+)/.exec(headers.get("cookie") ?? "")?.[1];
    return user && { user, sessionId, ...(role ? { role } : { closeLanes: true }), ...(isAssigned && scope) };
  }

  /** The endpoint revokes by itself, and answers before it has finished. */
  #noteWithdrawal(tenant: string): void {
    void this.model.during("revocation", tenant, this.world.timer(WITHDRAWAL_MS));
  }

  giveBackState(): void {
    for (const [name, { hasOwnState }] of this.#servers) if (hasOwnState && !this.isStopped) this.restartServer(name);
  }

  /**
   * Runs an owner's call on a server or as a command. After a failure the operator repeats it as a command,
   * until it succeeds or `isMoot`. Resolves to whether it succeeded.
   */
  async call(name: string, via: string, task: (owner: Owner) => Promise<unknown>, isMoot = () => false) {
    const call: Pending = { name, error: "no answer" };
    this.pending.add(call);
    const calls = [...this.pending].filter(({ error }) => error);
    if (calls.length > 1) for (const it of calls) it.hasRival = true;
    let retryMs = RETRY_MS;
    for (let server = this.#servers.get(via); !isMoot(); server = undefined) {
      const [owner, startMs] = [server && !server.process.realm.isEnded ? server : this.command(), this.world.now];
      const error = await Promise.race([
        task(owner).then(
          () => null,
          (thrown) => (thrown?.code ? thrown.message : Promise.reject(thrown)),
        ),
        new Promise((resolve) => owner.process.realm.onEnd(() => resolve("interrupted"))),
        this.world.timer(PATIENCE_MS).then(() => "no answer"),
      ]);
      if (owner !== server) owner.process.kill();
      if (!error) return this.pending.delete(call);
      if (process.env.REMUDA_TRACE) process.stderr.write(`${this.world.now} == ${name}: ${error}\n`);
      call.error = error;
      // A call about a document may ask to be repeated when a member has replaced its snapshot.
      const hasLostRace = /snapshot/.test(error) && this.ledger.snapshots.some(({ atMs }) => atMs >= startMs);
      if (!isMoot()) this.onError(name, error, startMs, Boolean(call.hasRival) || hasLostRace);
      await this.world.timer(retryMs);
      retryMs = Math.min(2 * retryMs, MAX_RETRY_MS);
    }
    this.pending.delete(call);
    return false;
  }

  command(): Owner {
    const owner = this.#owner("command", this.state, false);
    this.commands.add(owner.process);
    owner.process.realm.onEnd(() => this.commands.delete(owner.process));
    return owner;
  }

  /** A server with a state of its own has created the tenant. The others' error tells the operator to confirm its members. */
  #confirmMembers(tenant: Tenant): Promise<boolean> {
    const confirm = async (owner: Owner): Promise<void> => {
      const stream = await owner.stream(tenant);
      await stream.confirmMembers(USERS.filter((user) => !tenant.removals.has(user)));
      for (const user of tenant.removals.keys()) await stream.removeMember(user, { force: true });
    };
    return this.call(`confirm ${tenant.name}`, "command", confirm, () => Boolean(tenant.deletion));
  }

  /** A process that has the owner's keys, and a copy of the state that it may spoil. */
  impostor(name: string): Owner {
    return this.#owner(name, new MemoryState(new Map(this.state.rows)), false);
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
    const kind = kindOf(features, config);
    const sets = new Map<string, StreamSet>();
    const owner: Owner = {
      process,
      admin,
      options: (tenant, node = tenant.node) => ({ ...kind, keys, state, node, name: tenant.name }),
      set: (node) => sets.get(node) ?? sets.set(node, admin.streamSet({ ...kind, keys, state, node })).get(node),
      stream: (tenant) => (isServer ? owner.serve(tenant) : admin.openStream(owner.options(tenant))),
      serve: async (tenant) => {
        const startMs = this.world.now;
        tenant.isRequested = true;
        const stream = await owner.set(tenant.node).get(tenant.name);
        if (!tenant.exists && shared !== this.state) void this.#confirmMembers(tenant);
        tenant.exists = true;
        tenant.createdAtMs = Math.min(tenant.createdAtMs, startMs);
        // A server applies its code's retention when it first serves a tenant.
        const isSettled =
          config === this.config && !this.isPending(`configure in ${tenant.name}`) && shared === this.state;
        if (shared === this.state) this.#servedRetentionsMs.set(tenant, config.retentionMs);
        if (isSettled && tenant.settings.retentionMs) tenant.retentionMs = tenant.settings.retentionMs;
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
    const outage = this.outages.get(from.name);
    // A request that follows the proxy's redirect ends at the maintenance page.
    const isFollowed = outage?.status === 302 && request.redirect === "follow";
    if (outage) return new Response("<h1>Back soon</h1>", isFollowed ? { status: 503 } : outage);
    const expiry = this.expiredSignIns.get(from.name);
    if (expiry === "redirect") return signInPage(request);
    if (expiry) for (const header of ["authorization", "cookie"]) request.headers.delete(header);
    if (realm.isEnded) return failure;
    if ((await request.clone().text()).includes("hasLostRights"))
      this.#noteWithdrawal(new URL(request.url).pathname.slice(1));
    const response = await Promise.race([
      this.world.network.server(name).fetch(request, from),
      new Promise<Response>((resolve) => realm.onEnd(() => resolve(failure))),
    ]);
    if (!response.ok || request.url.endsWith("/unread")) return response;
    const [answer, user] = [await response.json(), userOf(request.headers)];
    if (!answer.grant) return Response.json(answer, response);
    this.answers.set(from.name + new URL(request.url).pathname, answer);
    const seat = `${user} on ${from.name}/${answer.streamId}`;
    if (!this.firstAnswersMs.has(seat)) this.firstAnswersMs.set(seat, this.world.now);
    const keys = answer.dataKeys?.map(({ key }) => key) ?? [];
    this.keysGiven.set(user, new Set([...(this.keysGiven.get(user) ?? []), ...keys]));
    return Response.json(answer, response);
  }
}
