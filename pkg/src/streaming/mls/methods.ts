/** The methods that MLS adds to the worker. Every tab can run them. */
import { Group, Installation } from "../../../generated/mls/remuda_mls.js";
import type { Topics } from "../../../generated/streaming/remuda_streaming.js";
import { isTrap, RemudaError } from "../../common/error.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { MethodsOf, MethodTable } from "../../runtime/service.js";
import { inOrder } from "../in-order.js";
import type { Topic } from "../types.js";
import { mlsError } from "./errors.js";
import type { Keys } from "./keys.js";
import { type MlsProcessor, membersOf, transcript } from "./processor.js";
import { consume, encode, fromWasm, type Intent, type StoredMember, toMember } from "./records.js";
import type { GroupInfo, Member } from "./types.js";

export function mlsMethods(topics: Topics, keys: Keys, processor: MlsProcessor) {
  async function read<T>(topic: Topic, use: (group: Group) => T): Promise<T> {
    const state = await topics.readState(topic);
    if (!state) throw mlsError("processor/not-a-member", topic);
    return consume(Group.load(state), use);
  }

  function groupInfo(topic: Topic): Promise<GroupInfo> {
    return read(topic, (group) => ({
      group: topic,
      epoch: group.epoch(),
      isMember: group.isActive(),
      members: membersOf(group).map(toMember),
    }));
  }

  // A message that is sent after a removal must not overtake it.
  const enqueue = inOrder(async (topic: Topic, intent: Intent, body?: Uint8Array): Promise<bigint> => {
    await read(topic, (group) => {
      if (!group.isActive()) throw mlsError("processor/not-a-member", topic);
      if (intent.type === "commit") processor.plan(group, intent);
    });
    return topics.send(topic, encode(intent, body));
  });

  async function fetchKeyPackage(installation: string): Promise<{ member: StoredMember; keyPackage: string }> {
    const bytes = await topics.fetchKeyPackage(hexToBytes(installation));
    if (!bytes) throw mlsError("processor/no-key-package", installation);
    try {
      const member = fromWasm(Installation.ownerOf(bytes));
      if (member.installation !== installation) throw new Error(`it is signed by ${member.installation}`);
      return { member, keyPackage: bytesToHex(bytes) };
    } catch (thrown) {
      throw isTrap(thrown) ? thrown : mlsError("processor/key-package-invalid", `${installation}: ${thrown}`);
    }
  }

  return {
    idempotent: {
      self: (): Member => toMember(keys.member),
      groupInfo,
      groups: (): Promise<Topic[]> => topics.groups(),
      publishKeyPackage: (rotate: boolean): Promise<void> => keys.publish(rotate),
    },
    once: {
      async createMlsGroup(topic: Topic): Promise<void> {
        const id = bytesToHex(crypto.getRandomValues(new Uint8Array(32)));
        const messages = transcript({ sender: keys.member, added: [keys.member], removed: [] }).map((message) => ({
          ...message,
          id,
        }));
        await topics.createGroup(topic, { state: keys.signer.createGroup(hexToBytes(topic.slice(2))), messages });
      },
      sendMessage: (topic: Topic, content: Uint8Array): Promise<bigint> => enqueue(topic, { type: "message" }, content),
      async addMembers(topic: Topic, installations: string[]): Promise<bigint> {
        return enqueue(topic, {
          type: "commit",
          add: await Promise.all(installations.map(fetchKeyPackage)),
          remove: [],
        });
      },
      removeMembers(topic: Topic, remove: string[]): Promise<bigint> {
        if (remove.includes(keys.member.installation))
          throw RemudaError.client(
            "client/invalid-argument",
            "in MLS a member cannot remove itself; ask another member",
          );
        return enqueue(topic, { type: "commit", add: [], remove });
      },
    },
    leader: {},
  } satisfies MethodTable;
}

export type MlsMethods = MethodsOf<ReturnType<typeof mlsMethods>>;
