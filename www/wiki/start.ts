/** The text that a demo wiki's ready-made lanes start with. Edits in the stream apply on top of it. */
import { type LegacyHead, readLegacySnapshots } from "./legacy.js";
import type { Membership } from "./membership.js";
import type { Service } from "./service.js";

/** The name that release c33c22d gave to this value. */
const VALUE = "snapshots";

/** `atMs` is the time of the newest snapshot. */
export type Start = (LegacyHead | { hasSamples: boolean }) & { atMs: number };

/** Yjs updates by lane, each built on demand. */
export type StartingTexts = ReadonlyMap<string, () => Uint8Array>;

/** The first visitor decides whether the wiki has the sample pages. */
async function agreeOnStart(service: Service, hasSamples: boolean): Promise<Start> {
  const known = await service.value<Start>(VALUE);
  if (known) return known.value;
  const start = { hasSamples, atMs: Date.now() };
  return (await service.setValue(VALUE, start, null)) ? start : agreeOnStart(service, hasSamples);
}

export async function startingTexts(membership: Membership, hasSamples: boolean): Promise<StartingTexts> {
  const { info, service, remembered } = membership;
  const [catalog, , ...pages] = info.lanes;
  if (!catalog) return new Map();
  const start = await remembered.getOrLoad("start", () => agreeOnStart(service, hasSamples));
  if ("signed" in start) return readLegacySnapshots(membership, start);
  return start.hasSamples ? (await import("./seed/index.js")).seeds(catalog, pages) : new Map();
}

/** Keeps `atMs` current for programs that poll `/app/values/snapshots`. */
export async function reportSnapshot(service: Service): Promise<void> {
  const known = await service.value<Start>(VALUE);
  if (known) await service.setValue(VALUE, { ...known.value, atMs: Date.now() }, known.version);
}
