/** The floor of a stream's owner: members in one JSON file, signed tokens, and each document as one encrypted file. */
import { createPublicKey, diffieHellman, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import type { CreateStreamOptions } from "remuda/admin";
import * as Y from "yjs";
import type { DeviceKeys, Owner } from "../owner.js";
import type { Environment } from "../settings.js";
import { seal, unseal } from "./cipher.js";
import { concat } from "./frame.js";
import type { Bytes } from "./store.js";

export async function openPlainOwner(
  { plainServer }: Environment,
  { name, state }: CreateStreamOptions,
): Promise<Owner> {
  const path = `${state} ${name}.json`;
  const [signing, agreement] = [generateKeyPairSync("ed25519"), generateKeyPairSync("x25519")];
  const load = (): DeviceKeys[] => (existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : []);
  const save = (devices: DeviceKeys[]): void => writeFileSync(path, JSON.stringify(devices), { flush: true });
  const post = async (file: string, body: Bytes): Promise<void> =>
    void (await (await fetch(`${plainServer}/${file}`, { method: "POST", body })).text());

  /** Agrees on a secret with each device, and posts one encrypted key for each. */
  async function shareKey(devices: DeviceKeys[]): Promise<void> {
    const wrap = ({ memberKey }: DeviceKeys): Promise<Bytes> => {
      const x = Buffer.from(memberKey, "hex").toString("base64url");
      const publicKey = createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "X25519", x } });
      return seal(concat([diffieHellman({ privateKey: agreement.privateKey, publicKey }), randomBytes(32)]));
    };
    await post("keys", concat(await Promise.all(devices.map(wrap))));
  }

  async function replaceKey(devices: DeviceKeys[]): Promise<void> {
    save(devices);
    await shareKey(devices);
  }

  async function readDocument(document: string): Promise<Y.Doc> {
    const doc = new Y.Doc();
    const sealed = new Uint8Array(await (await fetch(`${plainServer}/${document}`)).arrayBuffer());
    if (sealed.length > 0) Y.applyUpdate(doc, new Uint8Array(await unseal(sealed)));
    return doc;
  }

  return {
    async admit(device) {
      const devices = load();
      if (!devices.some(({ holderKey }) => holderKey === device.holderKey)) {
        save([...devices, device]);
        await shareKey([device]);
      }
      await Response.json(sign(null, Buffer.from(JSON.stringify(device)), signing.privateKey).toString("hex")).text();
    },
    revokeGrants: () => replaceKey(load()),
    removeMember: (removed) => replaceKey(load().filter(({ user }) => user !== removed)),
    readDocument,
    async editDocument(document, edit) {
      const doc = await readDocument(document);
      edit(doc);
      await post(document, await seal(Y.encodeStateAsUpdate(doc) as Bytes));
    },
  };
}
