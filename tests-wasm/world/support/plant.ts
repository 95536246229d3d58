/** A team whose log of inspections is exported year by year. */
import type { ExportOptions } from "remuda/inspect";
import { audited, exported } from "./exports.js";
import { put, startTeam } from "./team.js";
import type { World } from "./world.js";

const RECOMMENDED = { encrypted: true, authors: true, config: { retentionMs: Infinity } };

export type Made = Awaited<ReturnType<typeof exported>>;

/** Each step has a client of its own, because an open one would notice a rewritten log by itself. */
export async function startPlant(world: World, kind: object) {
  const team = await startTeam(world, { ...RECOMMENDED, ...kind });
  const { imports } = team.node;
  return {
    team,
    async write(texts: string[], lane = "inspections"): Promise<void> {
      const alice = await team.join("alice");
      for (const text of texts) await put(alice, text, lane);
      await alice.close();
      await world.sleep(1_000);
    },
    async save(options: Omit<ExportOptions, "write"> = {}): Promise<Made> {
      const client = await team.join("clerk");
      return exported(imports, client, { lanes: ["inspections"], ...options }).finally(() => client.close());
    },
    async record(during: () => Promise<void>): Promise<{ file: Uint8Array }[]> {
      const files = [];
      const end = new AbortController();
      const onEvent = (event): unknown => event.type === "recording" && files.push(event);
      const watch = imports.monitor.watch(team.url, { token: "auditor", signal: end.signal, onEvent });
      await world.sleep(1_000);
      await during();
      end.abort();
      await watch;
      return files;
    },
    compare: (later: Made, ...earlier: { file: Uint8Array }[]) =>
      audited(imports, later.file, { trust: later.subject, earlier: earlier.map(({ file }) => file) }),
  };
}
