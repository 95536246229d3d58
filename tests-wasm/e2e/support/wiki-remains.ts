/** What a person who joins a wiki as a reader can get from its stream, without the wiki's page. */
import { randomBytes } from "node:crypto";
import { connect } from "remuda";
import { listFiles } from "remuda/files";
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

  return async () => {
    const remuda = await connect(new URL("access", app), { token });
    const remains = { text: "", files: 0 };
    try {
      const records = remuda.subscribe({ lanes: "all", from: "start", onGap: "accept" });
      await records.caughtUp();
      const { lastItem } = await records.boundary();
      for await (const item of records) {
        if (item.kind === "record" && item.payload) remains.text += Buffer.from(item.payload).toString("latin1");
        if (item.item >= lastItem) break;
      }
      for await (const _ of listFiles(remuda)) remains.files++;
    } finally {
      await remuda.close();
    }
    return remains;
  };
}
