/** A tenant whose typing makes one batch for each record, and readers of its quiet lanes. */
import type { Item, Remuda } from "remuda";
import { put, startTeam } from "./team.js";
import type { World } from "./world.js";

export async function startAged(world: World, config: object = {}) {
  const team = await startTeam(world, { config: { retentionMs: Infinity, fastBatchMaxRecords: 1, ...config } });
  const writer = await team.join("writer");
  const say = (lane: string, text: string): Promise<unknown> => put(writer, text, lane);
  const type = async (batches: number): Promise<void> => {
    // The writer stops following the lanes that it has appended to, so it verifies none of these batches.
    await world.sleep(31_000);
    const press = (): Promise<unknown> => writer.send({ lane: "typing", payload: "k" });
    await press();
    for (let left = batches - 1; left > 0; left -= 50)
      await Promise.all(Array.from({ length: Math.min(left, 50) }, press));
    await world.sleep(1_000);
  };
  return { team, writer, say, type };
}

export const textOf = (item: Item): string | undefined =>
  item.kind === "record" && item.record === "application" ? new TextDecoder().decode(item.payload) : undefined;

export const textsOf = (items: Item[]): string[] => items.flatMap((item) => textOf(item) ?? []);

/** The items of a lane through the record `last`. It returns once the subscription has caught up. */
export async function readThrough(remuda: Remuda, lane: string, last: string, options = {}): Promise<Item[]> {
  const subscription = remuda.subscribe({ lanes: [lane], from: "start", ...options });
  const items: Item[] = [];
  for await (const item of subscription) {
    items.push(item);
    if (textOf(item) !== last) continue;
    await subscription.caughtUp();
    break;
  }
  return items;
}
