/** A data folder whose streams are closed while they are idle. */
import { metric } from "../support/cluster.js";
import { follow, put, startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";

test("an idle stream is closed, keeps its metrics, and continues its epoch", async ({ programs }) => {
  const team = await startHosted(programs, { encrypted: true }, ["--idle-ms", "1000"]);
  const epochs = [];
  for (const text of ["one", "two"]) {
    const writer = await team.join("writer");
    epochs.push((await put(writer, text)).brokerEpoch);
    await writer.close();
    await expect.poll(() => metric(team.host, "open_streams"), { timeout: 60_000 }).toBe(0);
  }
  expect(epochs).toEqual([0n, 0n]);
  expect(await metric(team.host, "stream_up\\S*")).toBe(1);
  expect(await metric(team.host, "appends_total\\S*")).toBeGreaterThanOrEqual(2);
  const { texts } = follow(await team.join("reader"), "chat", { from: "start" });
  await expect.poll(() => texts).toEqual(["one", "two"]);
});
