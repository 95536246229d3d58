/** The page's side of MLS. */
import type { Abortable } from "../../common/abort.js";
import { toLimit, toOptions, toPayload, toText, toU64 } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { TypedEventTarget } from "../../common/typed-event-target.js";
import type { ReadableIterator } from "../../runtime/readable.js";
import type { Supervisor } from "../../runtime/supervisor.js";
import type { CloseOptions } from "../../runtime/unsent-work.js";
import { MappedReader } from "../reader.js";
import { Topics, topicOf } from "../topics.js";
import type { DeliveryCursor, Message, MessagesOptions, Topic } from "../types.js";
import type { MlsMethods } from "./methods.js";
import { decode, type Intent, idsOf, type MessageHeader, toMember } from "./records.js";
import type {
  GroupInfo,
  Member,
  MlsEvents,
  MlsMessage,
  MlsMessagesOptions,
  MlsOptions,
  MlsUnsentEntry,
} from "./types.js";

/** Leaves room for MLS framing in the backend's envelope of 1 MiB. */
const MAX_CONTENT_BYTES = 1_000_000;
const MAX_IDENTITY_BYTES = 16_384;
/** One send can be followed by this many welcomes. */
const MAX_INSTALLATIONS = 1_000;

/** One installation and its groups. Made by `openMls`. Sends and membership changes resolve once they are stored in the queue. */
export class MlsClient extends TypedEventTarget<MlsEvents> implements AsyncDisposable {
  /** The connection below: `status`, events, `sync`, `catchUp`, `rejections` and `prune`. */
  readonly topics: Topics;
  readonly #worker: Supervisor<MlsMethods>;

  /** @internal Use `openMls`. */
  constructor(topics: Topics) {
    super();
    this.topics = topics;
    this.#worker = topics.worker as Supervisor<MlsMethods>;
    for (const type of ["joined", "group"]) {
      topics.addEventListener(type, (event) => {
        this.dispatchEvent(new CustomEvent(type, { detail: (event as CustomEvent).detail.info }));
      });
    }
  }

  /** This installation. */
  self(options: Abortable = {}): Promise<Member> {
    return this.#worker.call("self", [], options.signal);
  }

  /** Resolves once others can invite this installation. It also happens in the background. `rotate` makes new keys first. */
  publishKeyPackage(options: { rotate?: boolean } & Abortable = {}): Promise<void> {
    return this.#worker.call("publishKeyPackage", [options.rotate ?? false], options.signal);
  }

  /**
   * Creates a group, also offline. `id` has 16 or 32 bytes; the default is 16 random bytes.
   * With `envelopes: "xmtp"` the id is a new public key, and passing `id` throws `client/invalid-argument`.
   */
  async createGroup(options: { id?: Uint8Array | string } & Abortable = {}): Promise<Topic> {
    const id = options.id ?? null;
    return this.#worker.call("createMlsGroup", [id === null ? null : topicOf("group", id)], options.signal);
  }

  /** Every group that this installation is or was in, except those that it declined or forgot. */
  groups(options: Abortable = {}): Promise<Topic[]> {
    return this.#worker.call("groups", [], options.signal);
  }

  /** The stored epoch, members and state. Throws `processor/not-a-member` for a group that `groups` does not list. */
  async groupInfo(group: Topic, options: Abortable = {}): Promise<GroupInfo> {
    return this.#worker.call("groupInfo", [toText(group, "group")], options.signal);
  }

  /**
   * Queues a message of at most 1,000,000 bytes. Text is encoded as UTF-8. Throws `processor/not-a-member`.
   * A repeated `messageId` queues nothing, and gives the first call's number. Each group remembers the last 1,000.
   */
  async send(
    group: Topic,
    content: Uint8Array | string,
    options: { messageId?: string } & Abortable = {},
  ): Promise<{ number: bigint }> {
    return this.topics.queue(group, () =>
      this.#worker.call(
        "sendMessage",
        [
          toText(group, "group"),
          toBytes(content, "content", MAX_CONTENT_BYTES),
          options.messageId === undefined ? undefined : toText(options.messageId, "messageId"),
        ],
        options.signal,
      ),
    );
  }

  /**
   * Fetches the installations' key packages and queues a commit that adds them. It needs the network, and waits out a rate limit.
   * One that is a member already is removed and added in that commit, so it gets a new welcome.
   * Throws `processor/no-key-package`, `processor/key-package-invalid`, `processor/group-too-large` or `processor/not-allowed`.
   */
  async addMembers(
    group: Topic,
    installations: readonly string[],
    options: Abortable = {},
  ): Promise<{ number: bigint }> {
    return this.topics.queue(group, () =>
      this.#worker.call("addMembers", [toText(group, "group"), toIds(installations)], options.signal),
    );
  }

  /** Queues a commit that removes those of the installations that are members by then. Throws `processor/not-allowed`. */
  async removeMembers(
    group: Topic,
    installations: readonly string[],
    options: Abortable = {},
  ): Promise<{ number: bigint }> {
    return this.topics.queue(group, () =>
      this.#worker.call("removeMembers", [toText(group, "group"), toIds(installations)], options.signal),
    );
  }

  /** Queues a commit that replaces this installation's encryption keys in the group. */
  updateKeys(group: Topic, options: Abortable = {}): Promise<{ number: bigint }> {
    return this.removeMembers(group, [], options);
  }

  /**
   * Queues a request to leave. When it is applied, this installation deletes the group's keys.
   * The next member who is online commits the removal. Throws `processor/not-a-member`.
   */
  async leave(group: Topic, options: Abortable = {}): Promise<{ number: bigint }> {
    return this.topics.queue(group, () => this.#worker.call("leave", [toText(group, "group"), false], options.signal));
  }

  /**
   * Declines an invitation: deletes the group's stored messages, leaves it, and then forgets it.
   * Throws `processor/not-a-member`.
   */
  async decline(group: Topic, options: Abortable = {}): Promise<{ number: bigint }> {
    const number = await this.#worker.call("leave", [toText(group, "group"), true], options.signal);
    const { messages } = await this.topics.history({ ...options, groups: [group] } as MessagesOptions);
    for await (const { id } of messages) await this.topics.deleteMessage(id, options);
    return { number };
  }

  /**
   * Deletes a group's keys and cancels its queued commits, without telling its members. It works offline.
   * Stored and queued messages stay. Any later invitation joins the group again.
   */
  async forget(group: Topic, options: Abortable = {}): Promise<void> {
    return this.#worker.call("forget", [toText(group, "group")], options.signal);
  }

  /**
   * Waits until a send is applied and its welcomes are published.
   *
   * Throws:
   * - `send/published-unconfirmed` or `send/unconfirmed` after `timeoutMs`. The send itself continues.
   * - `send/backend-refused` or `send/processor-refused` if the send was refused, and `send/cancelled` after `cancel`.
   * - `processor/out-of-step` if the group is out of step and no member answers within 10 seconds. A message stays queued.
   * - `misuse/argument` for a number that no send returned.
   */
  async confirmed(group: Topic, number: bigint, options: { timeoutMs?: number } & Abortable = {}): Promise<void> {
    const send = [toText(group, "group"), toU64(number, "number")] as const;
    const confirmation = this.#worker.call("confirmSend", [...send, toLimit(options.timeoutMs)], options.signal);
    return this.topics.outcome(...send, confirmation);
  }

  /** The messages that wait to be sent, in order. */
  async queued(group: Topic, options: Abortable = {}): Promise<{ number: bigint; content: Uint8Array }[]> {
    return (await this.topics.queued(group, options)).flatMap(({ number, content: record }) => {
      const [{ type }, content] = decode<Intent>(record);
      return type === "message" ? [{ number, content }] : [];
    });
  }

  /** The unconfirmed messages, commits and requests to leave, in order. A refused one stays until it is dismissed. */
  async outbox(group: Topic, options: Abortable = {}): Promise<MlsUnsentEntry[]> {
    return (await this.topics.outbox(group, options)).flatMap(({ content: record, ...status }): MlsUnsentEntry[] => {
      const [intent, content] = decode<Intent>(record);
      if (intent.type === "upkeep") return [];
      if (intent.type === "message") return [{ ...status, kind: "message", content }];
      if (intent.type === "leave") return [{ ...status, kind: "leave" }];
      return [{ ...status, kind: "commit", add: idsOf(intent.add.map(({ member }) => member)), remove: intent.remove }];
    });
  }

  /** Cancels a `waiting` entry of the outbox. Resolves to false for any other, because the backend may have it. */
  cancel(group: Topic, number: bigint, options: Abortable = {}): Promise<boolean> {
    return this.topics.cancel(group, number, options);
  }

  /** Deletes a refused entry of the outbox, with its content. */
  dismiss(group: Topic, number: bigint, options: Abortable = {}): Promise<void> {
    return this.topics.dismiss(group, number, options);
  }

  /** Unacknowledged messages, including our own. Asking for the next one acknowledges the last. See `Topics.messages`. */
  messages(options: MlsMessagesOptions = {}): ReadableIterator<MlsMessage> {
    return new MappedReader(this.topics.messages(options as MessagesOptions), toMlsMessage);
  }

  /** Stored messages after `from`, then new ones. Any number of readers and tabs can use it. */
  replay(options: MlsMessagesOptions & { from?: DeliveryCursor } = {}): ReadableIterator<MlsMessage> {
    return new MappedReader(this.topics.replay(options as MessagesOptions), toMlsMessage);
  }

  /** Ends the worker. Queued sends continue when the database is opened again. With memory storage, see `Topics.close`. */
  close(options: CloseOptions = {}): Promise<void> {
    return this.topics.close(options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

export async function openMls(given: MlsOptions): Promise<MlsClient> {
  const { identity, envelopes = "plain", ...options } = toOptions(given);
  if (envelopes !== "plain" && envelopes !== "xmtp") throw invalid('`envelopes` must be "plain" or "xmtp"');
  const isXmtp = envelopes === "xmtp";
  const check = (value: unknown): Uint8Array => toBytes(value, "identity", MAX_IDENTITY_BYTES);
  const topics =
    typeof identity === "function"
      ? Topics.open(
          options,
          { isXmtp },
          { identity: async (installation: string) => check(await identity(installation)) },
        )
      : Topics.open(options, { isXmtp, identity: check(identity) });
  return new MlsClient(await topics);
}

function toMlsMessage({ id, group, kind, content: record, deliveryCursor }: Message): MlsMessage {
  const [{ sender, added = [], removed = [], sentAtMs = null }, content] = decode<MessageHeader>(record);
  const common = { id, group, sender: toMember(sender), deliveryCursor, sentAtMs };
  return kind === "application"
    ? { ...common, kind, content }
    : { ...common, kind, added: added.map(toMember), removed: removed.map(toMember) };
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
