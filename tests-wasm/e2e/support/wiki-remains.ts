/** What a person who joins a wiki as a reader can get from its stream, without the wiki's page. */
import { randomBytes } from "node:crypto";
import { readRemains } from "./read-remains.mjs";
import type { Member } from "./wiki.js";

export interface Remains {
  /** The payloads of all records. */
  text: string;
  files: number;
}

const secret = (): string => randomBytes(32).toString("hex");

/** Returns a function that reads the space of all members anew. */
export async function joinAsReader(owner: Member): Promise<() => Promise<Remains>> {
  const app = new URL("app/", owner.page.url());
  const token = secret();
  const invite = /invite=([^&]+)/.exec(await owner.invite("reader"))[1];
  const answer = await fetch(new URL("join", app), {
    method: "POST",
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    body: JSON.stringify({ name: "Late", invite, holderKey: secret(), hpkeKey: secret() }),
  });
  if (!answer.ok) throw new Error(await answer.text());

  return () => readRemains(new URL("access", app).href, token);
}
