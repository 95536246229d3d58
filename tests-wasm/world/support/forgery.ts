/** What a dishonest member can sign with its device's key, by the formats of `spec/AUTHORS.md`. */
import { createHash, KeyObject, sign } from "node:crypto";
import type { AccessAnswer } from "../../../pkg/src/access/types.js";

export interface Forgery {
  lane: string;
  messageId: string;
  /** 0 for a record, 1 for a relayed one and 2 for a snapshot. */
  kind: number;
  content: Uint8Array;
}

const hex = (text: string): Buffer => Buffer.from(text, "hex");

/** Signs under the certificate in an answer of the access endpoint, whatever the rights of its grant. */
export function forge(
  { streamId, authors }: Pick<AccessAnswer, "streamId" | "authors">,
  privateKey: CryptoKey,
  { lane, messageId, kind, content }: Forgery,
): Uint8Array {
  const [{ key, tenure, user }] = authors.certificates;
  const statement = hex(streamId + key + tenure.toString(16).padStart(8, "0"));
  const digest = createHash("sha256").update("remuda/author-certificate/v1\n").update(statement).update(user).digest();
  const id = digest.subarray(0, 16);
  const message = [Buffer.from("remuda/authored-payload/v1\n"), hex(streamId + lane + messageId), id, Buffer.of(kind)];
  const signature = sign(null, Buffer.concat([...message, content]), KeyObject.from(privateKey));
  return new Uint8Array(Buffer.concat([Buffer.of(0xa7, 0x52, 1, kind), id, signature, content]));
}
