/** Reads a wiki's stream without the wiki's page. */
import { connect } from "remuda";
import { listFiles } from "remuda/files";

/** @type {(accessUrl: string, token: string) => Promise<import("./wiki-remains.js").Remains>} */
export async function readRemains(accessUrl, token) {
  const remuda = await connect(accessUrl, { token });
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
}
