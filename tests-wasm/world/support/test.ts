import { test as vitest } from "vitest";
import { World } from "./world.js";

export { expect } from "vitest";

/** Runs a story in a new world. Its title is its seed, and `REMUDA_SEED` varies that. */
export function test(title: string, story: (world: World) => Promise<void>): void {
  vitest(title, () => new World(title + (process.env.REMUDA_SEED ?? "")).run(story));
}
