/** The page's side of MLS. */
import type { Abortable } from "../../common/abort.js";
import { toOptions, toPayload, toText } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { ReadableGenerator, type ReadableIterator } from "../../runtime/readable.js";
import type { Supervisor } from "../../runtime/supervisor.js";
import { Topics, topicOf } from "../topics.js";
import type { DeliveryCursor, Message, MessagesOptions, Topic } from "../types.js";
import type { MlsMethods } from "./methods.js";
import { decode, type Intent, type MessageHeader, toMember } from "./records.js";
import type { GroupInfo, Member, MlsMessage, MlsMessagesOptions, MlsOptions } from "./types.js";

/** Leaves room for MLS framing in the backend's envelope of 1 MiB. */
const MAX_CONTENT_BYTES = 1_000_000;
const MAX_IDENTITY_BYTES = 16_384;
/** One send can be followed by this many welcomes. */
const MAX_INSTALLATIONS = 1_000;

/** One installation and its groups. Made by `openMls`. Sends and membership changes resolve once they are stored in the queue. */
export class MlsClient implements AsyncDisposable {
  /** The connection below: `status`, events, `sync`, `catchUp`, `rejections` and `prune`. */
  readonly topics: Topics;
  readonly #worker: Supervisor<MlsMethods>;

  /** @internal Use `openMls`. */
  constructor(topics: Topics) {
    this.topics = topics;
    this.#worker = topics.worker as Supervisor<MlsMethods>;
  }

  /** This installation. */
  self(options: Abortable = {}): Promise<Member> {
    return this.#worker.call("self", [], options.signal);
  }

  /** Resolves once others can invite this installation. It also happens in the background. `rotate` makes new keys first. */
  publishKeyPackage(options: { rotate?: boolean } & Abortable = {}): Promise<void> {
    return this.#worker.call("publishKeyPackage", [options.rotate ?? false], options.signal);
  }

  /** Creates a group, also offline. `id` has 16 or 32 bytes; the default is 16 random bytes. */
  async createGroup(options: { id?: Uint8Array | string } & Abortable = {}): Promise<Topic> {
    const group = topicOf("group", options.id ?? crypto.getRandomValues(new Uint8Array(16)));
    await this.#worker.call("createMlsGroup", [group], options.signal);
    return group;
  }

  /** Every group that this installation is or was in. */
  groups(options: Abortable = {}): Promise<Topic[]> {
    return this.#worker.call("groups", [], options.signal);
  }

  /** The stored epoch and members. Throws `processor/not-a-member` for a group that was never joined. */
  async groupInfo(group: Topic, options: Abortable = {}): Promise<GroupInfo> {
    return this.#worker.call("groupInfo", [toText(group, "group")], options.signal);
  }

  /** Queues a message of at most 1,000,000 bytes. Text is encoded as UTF-8. Throws `processor/not-a-member`. */
  async send(group: Topic, content: Uint8Array | string, options: Abortable = {}): Promise<{ number: bigint }> {
    return {
      number: await this.#worker.call(
        "sendMessage",
        [toText(group, "group"), toBytes(content, "content", MAX_CONTENT_BYTES)],
        options.signal,
      ),
    };
  }

  /**
   * Fetches the installations' key packages and queues a commit that adds them. It needs the network.
   * Throws `processor/no-key-package`, `processor/key-package-invalid` or `processor/not-allowed`.
   */
  async addMembers(
    group: Topic,
    installations: readonly string[],
    options: Abortable = {},
  ): Promise<{ number: bigint }> {
    return {
      number: await this.#worker.call("addMembers", [toText(group, "group"), toIds(installations)], options.signal),
    };
  }

  /** Queues a commit that removes those of the installations that are members by then. Throws `processor/not-allowed`. */
  async removeMembers(
    group: Topic,
    installations: readonly string[],
    options: Abortable = {},
  ): Promise<{ number: bigint }> {
    return {
      number: await this.#worker.call("removeMembers", [toText(group, "group"), toIds(installations)], options.signal),
    };
  }

  /** Queues a commit that replaces this installation's encryption keys in the group. */
  updateKeys(group: Topic, options: Abortable = {}): Promise<{ number: bigint }> {
    return this.removeMembers(group, [], options);
  }

  /**
   * Waits until a send is applied and its welcomes are published.
   *
   * Throws:
   * - `send/published-unconfirmed` or `send/unconfirmed` after `timeoutMs`. The send itself continues.
   * - `send/backend-refused` or `send/processor-refused` if the send was refused.
   * - `misuse/argument` for a number that no send returned.
   */
  confirmed(group: Topic, number: bigint, options: { timeoutMs?: number } & Abortable = {}): Promise<void> {
    return this.topics.confirmed(group, number, options);
  }

  /** The messages that wait to be sent, in order. */
  async queued(group: Topic, options: Abortable = {}): Promise<{ number: bigint; content: Uint8Array }[]> {
    return (await this.topics.queued(group, options)).flatMap(({ number, content: record }) => {
      const [{ type }, content] = decode<Intent>(record);
      return type === "message" ? [{ number, content }] : [];
    });
  }

  /** Unacknowledged messages, including our own. Asking for the next one acknowledges the last. See `Topics.messages`. */
  messages(options: MlsMessagesOptions = {}): ReadableIterator<MlsMessage> {
    return new ReadableGenerator(decodeAll(this.topics.messages(options as MessagesOptions)));
  }

  /** Stored messages after `from`, then new ones. Any number of readers and tabs can use it. */
  replay(options: MlsMessagesOptions & { from?: DeliveryCursor } = {}): ReadableIterator<MlsMessage> {
    return new ReadableGenerator(decodeAll(this.topics.replay(options as MessagesOptions)));
  }

  /** Ends the worker. Queued sends continue when the database is opened again. */
  close(): Promise<void> {
    return this.topics.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/**
 * Opens an installation, and creates it on first use.
 *
 * Throws `client/no-worker`, `client/no-locks`, `misuse/argument` for a malformed option, or a `store/…` code if the
 * database cannot be opened.
 * Throws `processor/identity-changed` if the database belongs to another identity.
 */
export async function openMls(given: MlsOptions): Promise<MlsClient> {
  const { identity, ...options } = toOptions(given);
  const check = (value: unknown): Uint8Array => toBytes(value, "identity", MAX_IDENTITY_BYTES);
  const topics =
    typeof identity === "function"
      ? Topics.open(options, {}, { identity: async (installation: string) => check(await identity(installation)) })
      : Topics.open(options, { identity: check(identity) });
  return new MlsClient(await topics);
}

async function* decodeAll(messages: AsyncIterable<Message>): AsyncGenerator<MlsMessage, void, undefined> {
  for await (const { id, group, kind, content: record, deliveryCursor } of messages) {
    const [{ sender, added = [], removed = [] }, content] = decode<MessageHeader>(record);
    const common = { id, group, sender: toMember(sender), deliveryCursor };
    yield kind === "application"
      ? { ...common, kind, content }
      : { ...common, kind, added: added.map(toMember), removed: removed.map(toMember) };
  }
}

function toBytes(value: unknown, name: string, maxBytes: number): Uint8Array {
  const bytes = toPayload(value, name);
  if (bytes.length > maxBytes) throw invalid(`\`${name}\` has ${bytes.length} bytes; shorten it to ${maxBytes}`);
  return bytes;
}

function toIds(installations: readonly string[]): string[] {
  if (!Array.isArray(installations) || installations.length > MAX_INSTALLATIONS)
    throw invalid(`\`installations\` must be an array of at most ${MAX_INSTALLATIONS} ids`);
  for (const id of installations) {
    if (typeof id !== "string" || !/^[0-9a-f]{64}$/i.test(id))
      throw invalid(`an installation id has 64 hex digits, but this one is "${String(id).slice(0, 80)}"`);
  }
  return [...new Set(installations.map((id) => id.toLowerCase()))];
}

function invalid(details: string): Error {
  return RemudaError.client("client/invalid-argument", details);
}
