/** The actions of the founder of an MLS group. The floor publishes as many envelopes, encrypted with one shared key. */
import { type MlsClient, openMls } from "remuda/streaming/mls";
import { seal } from "./plain/cipher.js";
import { newGroupId, openPlainGroup, publish } from "./plain/topics.js";
import { type Environment, storageOf } from "./settings.js";
import { chatLine, range } from "./workload.js";

interface Founder {
  create(installations: string[]): Promise<void>;
  /** Resolves when the backend has the message. */
  send(text: string): Promise<void>;
}

export function openMember(environment: Environment): Promise<MlsClient> {
  const { provider: endpoint, authorization, user } = environment;
  const worker = (): Worker => environment.startWorker("mls");
  const storage = "document" in globalThis ? {} : { storage: "memory" as const, ...storageOf(environment) };
  return openMls({ endpoint, authorization, allowLoopback: true, worker, user, identity: user, ...storage });
}

async function openPackageFounder(environment: Environment): Promise<Founder> {
  const mls = await openMember(environment);
  let group: string;
  return {
    async create(installations) {
      group = await mls.createGroup();
      await mls.confirmed(group, (await mls.addMembers(group, installations)).number);
    },
    send: async (text) => mls.confirmed(group, (await mls.send(group, text)).number),
  };
}

async function openPlainFounder(environment: Environment): Promise<Founder> {
  const id = Uint8Array.from(newGroupId());
  const group = await openPlainGroup(environment, id);
  const sealText = (text: string) => seal(new TextEncoder().encode(text));
  return {
    create: async (installations) => publish(environment, id, await Promise.all(installations.map(sealText))),
    async send(text) {
      await group.send(btoa(String.fromCharCode(...(await sealText(text)))));
      await group.confirmAll();
    },
  };
}

export async function start(environment: Environment) {
  const founder = await (environment.client === "plain" ? openPlainFounder : openPackageFounder)(environment);
  return {
    create: founder.create,
    async converse(count: number): Promise<void> {
      for (const _ of range(count)) await founder.send(chatLine());
    },
  };
}
