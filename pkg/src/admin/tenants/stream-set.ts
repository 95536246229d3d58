/** Any number of streams of one owner, created on demand. */

import { type Abortable, abortable } from "../../common/abort.js";
import { invalid, toOptions } from "../../common/arguments.js";
import { refuseEdgeRuntime } from "../../common/edge-runtime.js";
import { each, mapParallel } from "../base/each.js";
import { adminError, nullFor, nullIfLost } from "../base/error.js";
import { checkOwnerKeys } from "../base/keys.js";
import { type UnreadHandlerOptions, unreadHandler } from "../endpoint/unread.js";
import { isAuthentic, type RenewalToken } from "../members/renewal-token.js";
import type { RemovalOptions } from "../members/revocation.js";
import { BackgroundTask } from "../owner/background-task.js";
import { type ErasedAuthor, neverAuthor } from "../owner/erase-author.js";
import { Owner } from "../owner/owner.js";
import { settingsOf } from "../owner/settings.js";
import { Chain } from "../provider/chain.js";
import { isDeletedAtProvider, listStreams } from "../provider/operator.js";
import type { Platform } from "../provider/platform.js";
import { noteDeployment } from "../state/deployments.js";
import { Directory, type Summary } from "../state/directory.js";
import { isClosed } from "../state/generation.js";
import { checkUser, neverAdmitted } from "../state/members.js";
import { hasOldTenants, migrateState } from "../state/migration.js";
import { SetState } from "../state/set-state.js";
import { findCurrent, requireInCharge, unknownStream } from "../state/standing.js";
import { isBlank, type StateStore, toStore } from "../state/state.js";
import { type CreateStreamOptions, createStream, findOwner, openStream } from "../streams/open.js";
import { addFinder } from "../streams/opened.js";
import type { StreamAdmin } from "../streams/stream.js";
import { type ChangePages, type ChangesOptions, followChanges } from "./changes.js";
import { followMessages, type TenantMessages, type TenantMessagesOptions } from "./messages.js";
import { storeLineages } from "./stored-lineages.js";
import { upgradeTenants } from "./upgrade-tenants.js";

/** The options of `createStream`, without a name. They apply to every stream of the set. */
export interface StreamSetOptions extends Omit<CreateStreamOptions, "name" | "state"> {
  /** Shared by all servers. A store of your own needs `compareAndSet`. */
  state: StateStore | string;
}

/** Made by `streamSet`. Sets with the same `keys` and `state` share their streams and removals, in any process. */
export interface StreamSet {
  /**
   * Creates or opens the stream of this name, which has 1 to 256 characters. Call it for each request.
   * Concurrent calls share one opening, and the 1,000 most recently used streams stay in memory.
   * Throws `client/invalid-argument`, or an `admin/…` code such as `admin/refused` when the provider is full.
   */
  get(name: string, options?: Abortable): Promise<StreamAdmin>;
  /**
   * Removes a user from every stream that `get` has ever returned, and refuses the user in later streams.
   * Only streams that had the user void their grants and rotate their key. It resolves to their names.
   * Throws `client/invalid-argument` for a user whom no stream has ever admitted, unless `force` is set.
   * After another error, or if the process dies, call it again in any process.
   */
  removeMember(user: string, options?: RemovalOptions): Promise<string[]>;
  /** Undoes the set's `removeMember`. A removal from a single stream stays. If this throws, call it again. */
  addMember(member: { user: string } & Abortable): Promise<void>;
  /**
   * Calls `eraseAuthor` for every stream that has had the user. `tenants` has each result by name.
   * `keptTenants` are closed or have no authors, so nothing was erased there. Call `removeMember` first.
   * Throws `client/invalid-argument` for a user whom no stream has ever admitted. After another error, call it again.
   */
  eraseAuthor(
    user: string,
    options?: Abortable,
  ): Promise<{ tenants: Record<string, ErasedAuthor>; keptTenants: string[] }>;
  /**
   * The changes of every named stream of these keys and this state since a cursor, in pages. Store each page's `cursor`
   * after handling it. A lane that has changed many times appears once, and an idle tenant costs nothing.
   * It needs Remuda's provider and its operator token.
   * Iterating throws `client/invalid-argument`, `admin/operator-token`, `admin/state`, and without `follow` `admin/unreachable`.
   */
  changes(options?: ChangesOptions): ChangePages;
  /**
   * The verified messages of every tenant since a cursor, in the order of each lane. Store each one's `cursor` after handling it.
   * A migration repeats none and skips none. A restore repeats those that were handled after its backup, because it has undone their answers.
   * A tenant that is being copied waits until the copy has ended.
   * It needs what {@link changes} needs, and throws as that does. Without `follow`, it also throws the failure of a tenant, after serving the others.
   */
  messages<T = unknown>(options?: TenantMessagesOptions<T>): TenantMessages<T>;
  /**
   * A `Request` to `Response` function that answers a page's `fetchUnread`. It creates no stream.
   * It needs Remuda's provider and its operator token.
   */
  unreadHandler(options: UnreadHandlerOptions): (request: Request) => Promise<Response>;
}

const MAX_OPEN_STREAMS = 1_000;
const PARALLEL_READS = 8;
/** Each rotation runs a client in a thread of its own. */
const PARALLEL_CHANGES = 2;

export function streamSet(platform: Platform, given: StreamSetOptions): StreamSet {
  const options = { ...toOptions(given) };
  const [keys, store] = [checkOwnerKeys(options.keys), toStore(platform, options.state)];
  const address = keys.owner;
  if (typeof store?.compareAndSet !== "function")
    throw invalid("state", "a string, or an object with `get` and `compareAndSet`", options.state);
  platform.requireState({ ...options, keys });
  platform.recordState({ ...options, keys });
  const [state, startedAtMs] = [new SetState(new Directory(store, address)), Date.now()];
  /** Least recently used first. */
  const streams = new Map<string, Promise<StreamAdmin>>();

  let migrating: Promise<void> | undefined;

  /** Calls share one migration, and the next call repeats a failed one. */
  function migrate(): Promise<void> {
    migrating ??= migrateTenants().catch((thrown: unknown) => {
      migrating = undefined;
      throw thrown;
    });
    return migrating;
  }

  async function migrateTenants(): Promise<void> {
    refuseEdgeRuntime();
    if (!(await hasOldTenants(state.directory))) return;
    // A server that cannot use its provider must not stop those of an earlier release.
    await new Chain(platform, options).context();
    await migrateState(state.directory);
  }

  async function note(): Promise<void> {
    const settings = settingsOf({ deliveryClass: options.class ?? "fast" }, options.config);
    await migrate();
    await noteDeployment(state.directory, settings, startedAtMs);
    void upgradeTenants(platform, options, state.directory);
  }

  const ownerOf = (streamId: string): Owner => new Owner(new Chain(platform, options), streamId, keys, store);
  let hasLineages = false;
  const storingLineages = new BackgroundTask("Storing the predecessors of each tenant", async () => {
    if (!hasLineages) await storeLineages(state.directory, ownerOf);
    hasLineages = true;
  });

  let noted = note();
  // Each opening repeats them after a failure, and throws that of `note`.
  void Promise.allSettled([noted.then(() => storingLineages.run())]);

  async function open(spelling: string): Promise<StreamAdmin> {
    noted = noted.catch(note);
    await noted;
    void storingLineages.run();
    const name = spelling.normalize();
    const guard = async (user: string): Promise<void> => {
      if (!(await state.removalOf(user)).isRemoved) return;
      // A request that overlaps the removal may have added the user after the removal read this stream.
      if (await state.involves(name, user)) await state.startRemoval([name], user);
      throw adminError("admin/member-removed");
    };
    return createStream(platform, { ...options, name: spelling }, { startedAtMs, guard });
  }

  function get(name: string): Promise<StreamAdmin> {
    const stream = streams.get(name) ?? open(name);
    if (!streams.delete(name)) stream.catch(() => streams.get(name) === stream && streams.delete(name));
    streams.set(name, stream);
    if (streams.size > MAX_OPEN_STREAMS) streams.delete(streams.keys().next().value as string);
    return stream;
  }

  /** A closed or deleted stream takes no change. Its state has the removal, in case the provider's word is false. */
  async function ifOpen(
    name: string,
    change: (stream: StreamAdmin) => Promise<void>,
    onClosed?: () => void,
  ): Promise<void> {
    // The stream may belong to a set with other options.
    const named = { ...options, name: await (await state.directory.record(name)).spelling(), authors: false };
    const owner = await findOwner(platform, named);
    const { state: current } = await findCurrent(state.directory, owner.streamId);
    if (current.life.phase === "deleted" || (current.name ?? name) !== name) return;
    requireInCharge(await owner.state.load());
    const stream = await openStream(platform, named).catch(nullFor("admin/no-stream"));
    if (!stream && !(await isDeletedAtProvider(owner))) throw adminError("admin/no-stream", owner.streamId);
    if (stream && !isClosed((await stream.read()).stream)) await change(stream);
    else if (stream) onClosed?.();
  }

  /** A removal in a state without tenants would reach nobody. That is a mistake if the provider has streams of these keys. */
  async function requireOwnState(): Promise<void> {
    const [{ directory }, chain] = [state, new Chain(platform, options)];
    if (chain.isIndependent || !(await directory.names.isEmpty())) return;
    await mapParallel(await listStreams(chain), PARALLEL_READS, async ({ streamId }) => {
      const isOwn = (await chain.find(streamId).catch(nullIfLost))?.stream.owner === address;
      if (isOwn && isBlank(await directory.stream(streamId).load())) throw unknownStream(streamId);
    });
  }

  /** Every intent is stored before the provider is asked, so a stream's next access request can finish its part. */
  async function removeMember(user: string, { onOpenPlace, force }: RemovalOptions): Promise<string[]> {
    await migrate();
    await requireOwnState();
    if (!force && !(await state.knows(user))) throw neverAdmitted(user);
    await state.setRemoved(user, true);
    const involved: string[] = [];
    const check = async (name: string): Promise<unknown> => (await state.involves(name, user)) && involved.push(name);
    await each(await state.directory.namesOf(user).all(), PARALLEL_READS, check);
    if (involved.length > 0) await state.startRemoval(involved, user);
    const { unfinished, removedFrom } = await state.removalOf(user);
    await each(unfinished, PARALLEL_CHANGES, async (name) => {
      await ifOpen(name, (stream) => stream.removeMember(user, { onOpenPlace, force: true }));
      await state.forget(user, name, "unfinished");
    });
    return removedFrom.sort();
  }

  async function addMember(user: string): Promise<void> {
    await migrate();
    await state.setRemoved(user, false);
    await (await state.directory.summary()).change(({ restore }: Summary) => {
      if (restore) restore.removed = restore.removed.filter((it) => it !== user);
    });
    await each((await state.removalOf(user)).removedFrom, PARALLEL_CHANGES, async (name) => {
      // This finishes an unfinished rotation first.
      await ifOpen(name, (stream) => stream.addMember({ user }));
      await state.forget(user, name, "unfinished", "removedFrom");
    });
  }

  async function eraseAuthor(user: string): ReturnType<StreamSet["eraseAuthor"]> {
    await migrate();
    await requireOwnState();
    if (!(await state.knows(user))) throw neverAuthor(user);
    const erased = new Map<string, ErasedAuthor>();
    const keptTenants: string[] = [];
    const names = new Set(await state.directory.namesOf(user).all());
    await each([...names], PARALLEL_CHANGES, (name) => {
      const keep = (): void => void keptTenants.push(name);
      const erase = async (stream: StreamAdmin): Promise<void> => {
        if ((await stream.state.load()).authors) erased.set(name, await stream.eraseAuthor(user));
        else keep();
      };
      return ifOpen(name, erase, keep);
    });
    return { tenants: Object.fromEntries(erased), keptTenants: keptTenants.sort() };
  }

  async function findIssuer(token: RenewalToken): Promise<Owner | undefined> {
    const owner = ownerOf(token.streamId);
    if (!(await isAuthentic(owner, token))) return undefined;
    // A set at another provider may have the same keys and state.
    const { facts } = await owner.state.load();
    return !facts || facts.context === (await owner.chain.context()) ? owner : undefined;
  }
  addFinder(streams, findIssuer);

  const set: StreamSet = {
    get: (name, options = {}) => abortable(options, async () => (await get(checkName(name))).latest()),
    removeMember: (user, options = {}) =>
      abortable(options, () => state.exclusive(checkUser(user), () => removeMember(user, options))),
    addMember: (member) =>
      abortable({ ...member }, () => state.exclusive(checkUser(member?.user), () => addMember(member.user))),
    eraseAuthor: (user, options = {}) => abortable(options, () => eraseAuthor(checkUser(user))),
    changes: (given) => followChanges(new Chain(platform, options), state.directory, migrate, given),
    messages: (given) => followMessages({ ...set, directory: state.directory, ownerOf }, given),
    unreadHandler: (given) => unreadHandler(new Chain(platform, options), state, ownerOf, given),
  };
  return set;
}

function checkName(name: string): string {
  if (typeof name === "string" && name && name.length <= 256) return name;
  throw invalid("name", "a string of 1 to 256 characters", name);
}
