/** The methods that MLS adds to the worker. Every tab can run them. */
import type { Topics } from "../../../generated/streaming/remuda_streaming.js";
import { RemudaError } from "../../common/error.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { MethodsOf, MethodTable } from "../../runtime/service.js";
import { confirmation, DEFAULT_TIMEOUT_MS, POLL_MS } from "../confirmation.js";
import { inOrder } from "../in-order.js";
import type { Tabs } from "../tabs.js";
import type { Topic, UnsentEntry } from "../types.js";
import { mlsError } from "./errors.js";
import { generateRoot, topicOfRoot } from "./group-key.js";
import { describeGroup, endedState, membersOf, type Notes, readNotes, unreadSends, withGroup } from "./group-state.js";
import { fetchInvitation } from "./invitee.js";
import type { Keys } from "./keys.js";
import { transcript } from "./processor.js";
import { decode, encode, type Intent, idsOf, toMember } from "./records.js";
import type { Sender } from "./sender.js";
import { sendOnce } from "./sent-ids.js";
import type { GroupInfo, Member } from "./types.js";
import type { GroupWatcher } from "./watcher.js";

/** How long `confirmed` waits for a member to answer a probe. */
const PROBE_MS = 10_000;

export interface MlsParts {
  topics: Topics;
  tabs: Tabs;
  keys: Keys;
  sender: Sender;
  watcher: GroupWatcher;
  send(group: Topic, content: Uint8Array): Promise<bigint>;
  /** Whether new groups are signed. */
  isXmtp: boolean;
}

export function mlsMethods({ topics, tabs, keys, sender, watcher, send, isXmtp }: MlsParts) {
  async function readState(topic: Topic): Promise<Uint8Array> {
    const state = await topics.readState(topic);
    if (!state || readNotes(state)[0].ended?.isForgotten) throw mlsError("processor/not-a-member", topic);
    return state;
  }

  async function notesOf(topic: Topic): Promise<Notes> {
    const state = await topics.readState(topic);
    return state ? readNotes(state)[0] : {};
  }

  // A message that is sent after a removal must not overtake it.
  const enqueue = inOrder(async (topic: Topic, intent: Intent, body?: Uint8Array): Promise<bigint> => {
    if (intent.type !== "message" || intent.id === undefined) return enqueueNew(topic, intent, body);
    return sendOnce(topics, topic, intent.id, (id) => enqueueNew(topic, { type: "message", id }, body));
  });

  async function enqueueNew(topic: Topic, intent: Intent, body?: Uint8Array): Promise<bigint> {
    const state = await readState(topic);
    if (readNotes(state)[0].ended) throw mlsError("processor/not-a-member", topic);
    const record = withGroup(state, (group, notes): Intent => {
      if (!group.isActive()) throw mlsError("processor/not-a-member", topic);
      const basis = { epoch: String(group.epoch()), joins: notes.joins ?? 0, queuedAtMs: Date.now() };
      if (intent.type === "leave" && !intent.isDeclining) sender.requireRemovable(group, notes);
      if (intent.type !== "commit") return intent.type === "leave" ? { ...intent, basis } : intent;
      const present = new Set(idsOf(membersOf(group)));
      const add = intent.add
        .filter(({ member }) => member.installation !== keys.member.installation)
        .map((invitation) => ({ ...invitation, isAgain: present.has(invitation.member.installation) }));
      sender.plan(group, notes, { ...intent, add, basis });
      return { ...intent, add, basis };
    });
    return send(topic, encode(record, body));
  }

  async function confirmSend(topic: Topic, number: bigint, timeoutMs?: number): Promise<void> {
    const endMs = performance.now() + (timeoutMs ?? DEFAULT_TIMEOUT_MS);
    const sliceMs = (): number => Math.min(PROBE_MS, endMs - performance.now());
    const outOfStep = (cause = "the state was replaced"): Error =>
      mlsError("processor/out-of-step", `${cause} in group ${topic}`);
    for (let isConfirmed = false; !isConfirmed; ) {
      try {
        await confirmation(topics, tabs, topic, number, sliceMs());
        isConfirmed = true;
      } catch (thrown) {
        if (!RemudaError.from(thrown).code.endsWith("unconfirmed")) throw thrown;
        const { problem } = await notesOf(topic);
        if (problem?.isIsolated) throw outOfStep(problem.cause);
        if (!(sliceMs() > 0)) throw thrown;
      }
    }
    // A commit that was applied in isolation counts only after a member has answered it.
    const answerByMs = performance.now() + sliceMs();
    const isAnswered = async (): Promise<boolean> => {
      const notes = await notesOf(topic);
      const [{ problem, lostCommits }, unread] = [notes, unreadSends(notes)];
      if (unread && BigInt(unread[0]) <= number && number <= BigInt(unread[1])) throw outOfStep(problem?.cause);
      if (lostCommits?.includes(String(number))) throw outOfStep();
      if (!problem?.commits?.includes(String(number))) return true;
      if (!(performance.now() < answerByMs)) throw outOfStep(problem.cause);
      return false;
    };
    await tabs.until(isAnswered, () => POLL_MS);
  }

  async function forget(topic: Topic): Promise<void> {
    for (;;) {
      const state = await topics.readState(topic);
      if (!state) return;
      try {
        await topics.deactivate(topic, state, endedState(state, true));
        break;
      } catch (thrown) {
        if (RemudaError.from(thrown).code !== "store/conflict") throw thrown;
      }
    }
    for (const { number, content } of (await topics.outbox(topic)) as UnsentEntry[]) {
      if (decode<Intent>(content)[0].type !== "message") await topics.cancel(topic, number);
    }
    watcher.changing(topic);
    watcher.flush();
  }

  return {
    idempotent: {
      self: (): Member => toMember(keys.member),
      groupInfo: async (topic: Topic): Promise<GroupInfo> => describeGroup(topic, await readState(topic)),
      async groups(): Promise<Topic[]> {
        const known: Topic[] = [];
        for (const topic of await topics.groups()) if (!(await notesOf(topic)).ended?.isForgotten) known.push(topic);
        return known;
      },
      confirmSend,
      forget,
      publishKeyPackage: (rotate: boolean): Promise<void> => keys.publish(rotate),
    },
    once: {
      async createMlsGroup(chosen: Topic | null): Promise<Topic> {
        if (isXmtp && chosen)
          throw RemudaError.client(
            "client/invalid-argument",
            'with `envelopes: "xmtp"` a group\'s id is a new key; leave out `id`',
          );
        const root = isXmtp ? generateRoot() : undefined;
        const topic = root
          ? topicOfRoot(root)
          : (chosen ?? `00${bytesToHex(crypto.getRandomValues(new Uint8Array(16)))}`);
        const id = bytesToHex(crypto.getRandomValues(new Uint8Array(32)));
        const messages = transcript({ sender: keys.member, added: [keys.member], removed: [] }, Date.now()).map(
          (message) => ({
            ...message,
            id,
          }),
        );
        const created = keys.signer.createGroup(hexToBytes(topic.slice(2)));
        const state = encode<Notes>({ root, used: [], count: 0 }, created);
        await topics.createGroup(topic, { state, messages });
        return topic;
      },
      sendMessage: (topic: Topic, content: Uint8Array, messageId?: string): Promise<bigint> =>
        enqueue(topic, { type: "message", id: messageId }, content),
      leave: (topic: Topic, isDeclining: boolean): Promise<bigint> => enqueue(topic, { type: "leave", isDeclining }),
      async addMembers(topic: Topic, installations: string[]): Promise<bigint> {
        return enqueue(topic, {
          type: "commit",
          add: await Promise.all(installations.map((installation) => fetchInvitation(topics, installation))),
          remove: [],
        });
      },
      removeMembers(topic: Topic, remove: string[]): Promise<bigint> {
        if (remove.includes(keys.member.installation))
          throw RemudaError.client("client/invalid-argument", "in MLS a member cannot remove itself; call `leave`");
        return enqueue(topic, { type: "commit", add: [], remove });
      },
    },
    leader: {},
  } satisfies MethodTable;
}

export type MlsMethods = MethodsOf<ReturnType<typeof mlsMethods>>;
