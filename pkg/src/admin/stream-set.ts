/** Any number of streams of one owner, created on demand. */
import { type Abortable, abortable } from "../common/abort.js";
import { invalid, toOptions } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { adminError } from "./error.js";
import { checkUser } from "./members.js";
import { type CreateStreamOptions, createStream, findOwner, isClosed, isDeleted, openStream } from "./open.js";
import type { Platform } from "./platform.js";
import { SetState } from "./set-state.js";
import type { StateStore } from "./state.js";
import type { StreamAdmin } from "./stream.js";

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
   * It reads the state of every stream. If it throws or the process dies, call it again in any process.
   */
  removeMember(user: string, options?: Abortable): Promise<string[]>;
  /** Undoes the set's `removeMember`. A removal from a single stream stays. If this throws, call it again. */
  addMember(member: { user: string } & Abortable): Promise<void>;
}

const MAX_OPEN_STREAMS = 1_000;
const PARALLEL_READS = 8;
/** Each rotation runs a client in a thread of its own. */
const PARALLEL_CHANGES = 2;

export function streamSet(platform: Platform, given: StreamSetOptions): StreamSet {
  const options = { ...toOptions(given) };
  const state = new SetState(platform, options);
  /** Least recently used first. */
  const streams = new Map<string, Promise<StreamAdmin>>();

  async function open(name: string): Promise<StreamAdmin> {
    const stream = await createStream(platform, { ...options, name });
    await state.addName(name);
    stream.guard = async (user) => {
      if (!(await state.removalOf(user)).isRemoved) return;
      // A request that overlaps the removal may have added the user after the removal read this stream.
      if (await state.involves(name, user)) await state.startRemoval([name], user);
      throw adminError("admin/member-removed");
    };
    return stream;
  }

  function get(name: string): Promise<StreamAdmin> {
    const stream = streams.get(name) ?? open(name);
    if (!streams.delete(name)) stream.catch(() => streams.get(name) === stream && streams.delete(name));
    streams.set(name, stream);
    if (streams.size > MAX_OPEN_STREAMS) streams.delete(streams.keys().next().value as string);
    return stream;
  }

  /** A closed or deleted stream takes no change. Its state has the removal, in case the provider's word is false. */
  async function ifOpen(name: string, change: (stream: StreamAdmin) => Promise<void>): Promise<void> {
    // The stream may belong to a set with other options.
    const named = { ...options, name, authors: false };
    try {
      const stream = await openStream(platform, named);
      if (!isClosed((await stream.read()).stream)) await change(stream);
    } catch (thrown) {
      const isMissing = RemudaError.from(thrown).code === "admin/no-stream";
      if (!isMissing || !(await isDeleted(await findOwner(platform, named)))) throw thrown;
    }
  }

  /** Every intent is stored before the provider is asked, so a stream's next access request can finish its part. */
  async function removeMember(user: string): Promise<string[]> {
    await state.setRemoved(user, true);
    for await (const names of state.names()) {
      const involved: string[] = [];
      await each(names, PARALLEL_READS, async (name) => (await state.involves(name, user)) && involved.push(name));
      if (involved.length > 0) await state.startRemoval(involved, user);
    }
    const { unfinished, removedFrom } = await state.removalOf(user);
    await each(unfinished, PARALLEL_CHANGES, async (name) => {
      await ifOpen(name, (stream) => stream.removeMember(user));
      await state.forget(user, name, "unfinished");
    });
    return removedFrom.sort();
  }

  async function addMember(user: string): Promise<void> {
    await state.setRemoved(user, false);
    await each((await state.removalOf(user)).removedFrom, PARALLEL_CHANGES, async (name) => {
      // This finishes an unfinished rotation first.
      await ifOpen(name, (stream) => stream.addMember({ user }));
      await state.forget(user, name, "unfinished", "removedFrom");
    });
  }

  return {
    get: (name, options = {}) => abortable(options, () => get(checkName(name))),
    removeMember: (user, options = {}) =>
      abortable(options, () => state.exclusive(checkUser(user), () => removeMember(user))),
    addMember: (member) =>
      abortable({ ...member }, () => state.exclusive(checkUser(member?.user), () => addMember(member.user))),
  };
}

function checkName(name: string): string {
  if (typeof name === "string" && name && name.length <= 256) return name.normalize();
  throw invalid("name", "a string of 1 to 256 characters", name);
}

/** One failing stream does not hold up the others, unless the provider is down. Throws the first failure at the end. */
async function each(names: string[], parallel: number, task: (name: string) => Promise<unknown>): Promise<void> {
  const waiting = names.values();
  const failures: RemudaError[] = [];
  const work = async (): Promise<void> => {
    for (const name of waiting) {
      await task(name).catch((thrown: unknown) => failures.push(RemudaError.from(thrown)));
      if (failures.at(-1)?.code === "admin/unreachable") return;
    }
  };
  await Promise.all(Array.from({ length: parallel }, work));
  if (failures.length > 0) throw failures[0];
}
