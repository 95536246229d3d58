/** Runs the code of `docs/audit/auditing.md`. */
import type { Comparison } from "remuda/monitor";
import type { JointReport } from "remuda/verify";
import { ask, live, type Reader } from "./reader.js";

export async function auditing(reader: Reader): Promise<void> {
  const { providerKey } = await ask<{ providerKey: string }>("/demo/info");
  const remuda = await reader.connect();
  reader.supply({ remuda, providerKey });
  const exchange: { share(): Promise<string>; receive(text: string): Promise<Comparison> } = await reader.runs<
    "share" | "receive"
  >("docs-auditing-2");
  const subscription = remuda.subscribe({ lanes: "all", verification: "receipts" });
  const stop = await subscription.record();
  await live(remuda);
  await reader.provider.write(reader.lane, "audited");
  for await (const _ of subscription) break;
  const { outcome } = await exchange.receive(await exchange.share());

  reader.supply({ files: [(await stop()).file] });
  const report: JointReport = (await reader.runs<"report">("docs-auditing-1")).report;
  if (outcome !== "agree" || report.result !== "verified") throw new Error(`${outcome}, ${report.result}`);
}
