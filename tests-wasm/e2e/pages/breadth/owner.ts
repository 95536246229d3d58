/** The actions of the application's server, which owns the stream. It runs only in Node. */
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { accessHandler, type CreateStreamOptions, createStream, migrateStream } from "remuda/admin";
import { editDocument, readDocument } from "remuda/yjs/keeper";
import type * as Y from "yjs";
import { openPlainOwner } from "./plain/owner.js";
import type { Environment } from "./settings.js";
import { range } from "./workload.js";

export interface DeviceKeys {
  user: string;
  holderKey: string;
  memberKey: string;
}

export interface Owner {
  /** Answers one access request. */
  admit(device: DeviceKeys): Promise<void>;
  revokeGrants(): Promise<unknown>;
  removeMember(user: string): Promise<unknown>;
  readDocument(name: string): Promise<Y.Doc>;
  editDocument(name: string, edit: (doc: Y.Doc) => void): Promise<void>;
}

export function newDevices(count: number, prefix: string): DeviceKeys[] {
  const hex = (key: KeyObject): string => key.export({ type: "spki", format: "der" }).subarray(-32).toString("hex");
  return range(count).map((number) => ({
    user: `${prefix} ${number}`,
    holderKey: hex(generateKeyPairSync("ed25519").publicKey),
    memberKey: hex(generateKeyPairSync("x25519").publicKey),
  }));
}

async function openPackageOwner({ origin }: Environment, options: CreateStreamOptions): Promise<Owner> {
  const stream = await createStream(options);
  const handler = accessHandler({ stream, authorize: ({ headers }) => ({ user: `${headers.get("user")}` }) });
  return {
    async admit({ user, ...keys }) {
      const headers = { "content-type": "application/json", user };
      const answer = await handler(new Request(origin, { method: "POST", headers, body: JSON.stringify(keys) }));
      const text = await answer.text();
      if (!answer.ok) throw new Error(text);
    },
    revokeGrants: () => stream.revokeGrants(),
    removeMember: (user) => stream.removeMember(user),
    readDocument: (name) => readDocument(stream, name),
    editDocument: (name, edit) => editDocument(stream, name, edit),
  };
}

export async function start(environment: Environment) {
  let owner: Owner;
  return {
    async open(options: CreateStreamOptions): Promise<void> {
      owner = await (environment.client === "plain" ? openPlainOwner : openPackageOwner)(environment, options);
    },
    async admit(devices: DeviceKeys[]): Promise<void> {
      for (const device of devices) await owner.admit(device);
    },
    revokeGrants: async (): Promise<void> => void (await owner.revokeGrants()),
    removeMember: async (user: string): Promise<void> => void (await owner.removeMember(user)),
    async read(name: string, characters: number): Promise<void> {
      if ((await owner.readDocument(name)).getText().length !== characters) throw new Error("The text is incomplete.");
    },
    insert: (name: string, text: string): Promise<void> =>
      owner.editDocument(name, (doc) => doc.getText().insert(0, text)),
    async migrate(source: CreateStreamOptions, target: CreateStreamOptions, count: number): Promise<void> {
      const [from, to] = [await createStream(source), await createStream(target)];
      const { records } = await migrateStream({ from, to, redirect() {} });
      if (records !== count) throw new Error(`${records} records were copied.`);
    },
  };
}
