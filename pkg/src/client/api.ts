/** What the entries of the client have in common; they differ in what they bring along. */
import { connectThrough } from "../access/start/connect.js";
import type { AccessOptions, FirstRead } from "../access/types.js";
import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import type { MemberKey } from "../keys/agreement.js";
import { RemudaError } from "../common/error.js";
import { loadImportedModules, PRELOAD_MS } from "../common/lazy.js";
import { endsWithin } from "../common/scheduling.js";
import type { KeyOptions } from "../common/profile.js";
import { restartable } from "../common/restart.js";
import type { WorkerLike } from "../runtime/supervisor.js";
import { newMemberKey, storedMemberKey } from "../keys/member-key.js";
import { invalid, toId } from "../common/arguments.js";
import { sharedWorker } from "../runtime/shared-worker.js";
import { requireBrowser } from "../runtime/supervisor.js";
import { page } from "../documents/database.js";
import { type CallOnRows, callInWorker, countUnsent, signOut } from "../access/membership/sign-out.js";
import { StartGuard } from "../access/start/start-guard.js";
import type { UnsentCounts } from "../unsent/index.js";
import type { RemovalMethods } from "../cbqs/worker/removal.js";
import { setPageUser } from "../access/membership/page-user.js";
import { isDurable } from "../keys/user-store.js";
import { Membership } from "../cbqs/page/membership.js";
import { Remuda } from "../cbqs/page/remuda.js";
import type { ConnectOptions } from "../cbqs/types.js";
import { SharedModule } from "../common/shared-module.js";
import type { WasmSource } from "../common/wasm.js";
import { Sessions } from "../runtime/sign-out/sessions.js";
import { afterSignOuts } from "./stored-keys.js";
import { followErasures, forgetTenant } from "./erasures.js";

/** The functions of an entry of the client. */
export interface ClientApi {
  /**
   * Loads the WebAssembly ahead of `connect`, which does it by itself: to have it ready, or to say where it is. The first call that succeeds
   * decides; calling again is harmless. `remuda/slim` knows no place of its own: there this comes first, and what needs the WebAssembly throws
   * `client/not-initialised` before.
   *
   * Throws `RemudaError`: `client/wasm-missing`, `client/wasm-forbidden`, `client/wasm-unreachable`, `client/wasm-invalid`, `client/no-wasm`;
   * or the reason of `signal`.
   */
  init(source?: WasmSource | Promise<WasmSource>, options?: Abortable): Promise<void>;

  /**
   * Connects through an access endpoint: `npx remuda dev`, or `accessHandler` of `remuda/admin`. A bare origin means its `/access`.
   * It makes the keys, fetches and renews grants, and caches them for an offline start.
   *
   * Throws `client/access-denied`. Without a cached answer it throws `client/access-unreachable` or `client/access-invalid`.
   */
  connect(url: string | URL, options?: AccessOptions): Promise<Remuda>;

  /**
   * Starts the worker and opens the database. The network is not waited for: what is stored can be read at once, offline too.
   *
   * Throws `RemudaError`:
   * - `client/no-worker` when the worker does not load, what `init` throws when its WebAssembly does not, `client/no-locks` outside of secure contexts;
   * - `client/invalid-argument` when an option is malformed, `endpoint/…` when an endpoint is not admitted;
   * - a `store/…` code when the database cannot be opened, a `decode/…` code when context or grant are not canonical bytes;
   *
   * or the reason of `signal`.
   */
  connect(options: ConnectOptions): Promise<Remuda>;

  /**
   * Deletes a user's records, positions, unsent appends and data keys, and the holder and member keys of that name. The user's open clients end with
   * `client/signed-out`, in every tab. Other users are untouched. Without `user`, it is the user of this tab's latest `connect`.
   * After a refusal that names nobody, it deletes no unsent work. Keys that another user of the browser needs stay. It needs no network.
   *
   * Throws `RemudaError`: a `store/…` code, `client/key-store`, what `init` throws; or the reason of `signal`. Call it again, or the next start finishes it.
   */
  signOut(user?: string, options?: { database?: string } & KeyOptions): Promise<void>;

  /**
   * Counts the appends, sends of topics, edited documents and queued files that `signOut` would delete with the same arguments. It covers all tenants, and works offline.
   *
   * Throws `RemudaError`: a `store/…` code, `client/key-store`, `client/document-store`, what `init` throws; or the reason of `signal`.
   */
  countUnsent(user?: string, options?: { database?: string } & KeyOptions): Promise<UnsentCounts>;

  /**
   * The member key of that name, made at the first call and kept in a database of its own. Two tabs that call at once get the same one.
   *
   * Throws `RemudaError`: `client/key-not-kept` when the stored key is gone or does not agree with another as its public key does, or nothing can
   * be kept here; `client/no-webcrypto` outside of secure contexts; `client/key-store` when IndexedDB refuses; or the reason of `signal`.
   */
  memberKey(name?: string, options?: KeyOptions): Promise<MemberKey>;

  /** Makes a member key, and keeps it nowhere. Throws `client/no-webcrypto` outside of secure contexts, or the reason of `signal`. */
  generateMemberKey(options?: Abortable): Promise<MemberKey>;
}

/** The page's half of the client's module, for `signOut`, for inboxes and for X25519 where WebCrypto has none. */
const loadGlue = () => import("../../generated/client/remuda_client.js");

let instantiating: Promise<unknown> | undefined;

async function loadPageModule(shared: SharedModule): ReturnType<typeof loadGlue> {
  const [glue, module] = await Promise.all([loadGlue(), shared.load()]);
  // A second instance would replace the memory that the first one's objects are in.
  instantiating ??= glue.default({ module_or_path: module }).catch((thrown: unknown) => {
    instantiating = undefined;
    throw thrown;
  });
  await instantiating;
  return glue;
}

/** Loads all that a later call may need, so that it works offline and after a deploy. A call that lacks its part reports the cause. */
const loadRest = (): Promise<unknown> => Promise.allSettled([loadGlue(), loadImportedModules()]);

/** `wasm` is where the WebAssembly is, null when only the caller knows; `start` starts the module worker of the package. `reader` locates the first reader's module. */
export function clientApi(wasm: (() => WasmSource | Promise<WasmSource>) | null, start: () => Worker | WorkerLike, isNode = false, reader?: () => URL): ClientApi {
  const shared = new SharedModule(wasm);
  const [prepareWorker, takeWorker, discardWorker] = sharedWorker(start as () => WorkerLike);
  const software = () => loadPageModule(shared);
  const onRows = (database: string): CallOnRows => (async (method: keyof RemovalMethods, user: string) => {
    // A browser remembers a failed import until the page reloads. A failure of the WebAssembly itself recurs in the worker.
    const client = await software().catch(() => undefined);
    return client ? client.Client[method](database, user) : callInWorker(takeWorker, () => shared.load(), method, database, user);
  }) as CallOnRows;
  const api: ClientApi = {
    init: (source, options = {}) => abortable(options, async () => void (await shared.load(source))),
    async connect(target: ConnectOptions | string | URL, options: AccessOptions = {}) {
      if (typeof target !== "string" && !(target instanceof URL)) return connect(target, isNode ? start : takeWorker, shared, isNode);
      if (!isNode) requireBrowser();
      // The downloads overlap with the access request. The real start meets any failure again, and reports it.
      // The caller's own turn comes first, because it may still call `init`.
      const delayed = Promise.resolve().then((options as Partial<ConnectOptions>).delay);
      delayed
        .then(() => {
          if (!isNode && !options.worker) prepareWorker();
          if (!isNode) void loadRest();
          return shared.load();
        })
        .catch(() => undefined);
      page.usesMemory ||= !isDurable(options);
      const client = { ...api, forgetTenant };
      const follow = (remuda: Remuda): Remuda => followErasures(remuda, isDurable(options), options.keepUnsentEdits);
      if (isNode) return connectThrough(client, target, options).then(follow);
      const guard = new StartGuard(options, options.sessions as Sessions);
      return guard.run((guarded) => connectThrough(client, target, guarded, guard)).then(follow).finally(() => void delayed.then(discardWorker));
    },
    signOut: (user, { database = "remuda", signal } = {}) =>
      abortable({ signal }, () => {
        requireBrowser();
        return signOut(user, database, onRows(database)).catch((thrown) => Promise.reject(RemudaError.from(thrown)));
      }),
    countUnsent: (user, { database = "remuda", signal } = {}) =>
      abortable({ signal }, () => {
        requireBrowser();
        return countUnsent(user, database, onRows(database)).catch((thrown) => Promise.reject(RemudaError.from(thrown)));
      }),
    memberKey: (name = "default", options = {}) => afterSignOuts(options, () => storedMemberKey(name, software, options)),
    generateMemberKey: (options = {}) => abortable(options, () => newMemberKey(software)),
  };
  const connectOrRestart = (target: string, options?: AccessOptions): Promise<Remuda> => {
    let onCreated: (remuda: Remuda) => void;
    // `remuda/yjs` reads the stored documents of this client before it has opened, and sets `delay` to show them first.
    const created = new Promise<Remuda>((resolve) => (onCreated = resolve));
    let onToken: (token: unknown) => void;
    // It also files the edits of a page that is still connecting under this token.
    const token = new Promise((resolve) => (onToken = resolve));
    const pageStart = { atMs: Date.now() };
    // A page that has asked for the client's module already gains nothing from a second one.
    const isFirst = !shared.isRequested;
    const firstRead: FirstRead = {
      request() {
        firstRead.isRequested = isFirst && Boolean(reader);
        return isFirst ? reader?.() : undefined;
      },
    };
    const sessions = new Sessions(options ?? {}, options?.profile);
    const connection: Promise<Remuda> & { delay?: unknown } = Object.assign(restartable(() => api.connect(target, { ...options, onCreated, onToken, pageStart, firstRead, sessions, delay: () => connection.delay } as AccessOptions)), { created, target, token, options, firstRead, sessions });
    return connection;
  };
  return { ...api, connect: connectOrRestart as ClientApi["connect"] };
}

async function connect(options: ConnectOptions, start: () => Worker | WorkerLike, shared: SharedModule, isNode: boolean): Promise<Remuda> {
  if (!options) throw invalid("options", "a URL or an object", options);
  options.signal?.throwIfAborted();
  toId(options.streamId, "streamId");
  if ([options.endpoint ?? []].flat().length > 0 && !options.allowLoopback) {
    throw RemudaError.client("client/invalid-argument", "`endpoint` needs `allowLoopback: true`");
  }
  if (!isNode) requireBrowser();
  let loading: Promise<WebAssembly.Module>;
  const spawn = (): WorkerLike => {
    // The WebAssembly loads while the worker starts. The worker asks for it, and so receives any failure.
    const rest = isNode ? null : loadRest();
    loading = shared.load().then(async (module) => {
      if (rest) await endsWithin(rest, PRELOAD_MS);
      return module;
    });
    loading.catch(() => undefined);
    return (options.worker ?? start)() as WorkerLike;
  };
  const remuda = new Remuda(Object.assign(spawn, { isCustom: Boolean(options.worker), factory: options.worker ?? start }), options, () => loading);
  remuda.session.extend({ loadPageModule: () => loadPageModule(shared) });
  const { database, keyName, user, store, stored } = remuda.session;
  // `connect(url)` names the page's user itself.
  if (!isNode && !options.keyName) setPageUser(database, [keyName, user], store, stored);
  // Only a client of an access endpoint has `keyName`. It asks there, because the stream may have a successor.
  if (!options.keyName) new Membership(remuda);
  options.onCreated?.(remuda);
  try {
    if (options.delay) await options.delay();
    await abortable(options, () => remuda.open());
  } catch (thrown) {
    void remuda.close();
    throw thrown;
  }
  // `connect(url)` first takes over the data of earlier streams.
  return options.keyName ? remuda : followErasures(remuda, store.isDurable);
}
