/** Fetches the wiki's images in the background, so that a page that was never opened is whole offline. */
import type { Remembered } from "../memory.js";
import type { FileStore } from "./file-store.js";

/** Half of the package's cache, which the files that a person opens also use. */
const BUDGET_BYTES = 128 << 20;
/** The cache counts a smaller file as this much. */
const MIN_BYTES = 64 << 10;
const ID_DIGITS = 12;

/** Each image is fetched once. One that fails is tried again when the store next announces a change. */
export async function prefetchImages(store: FileStore, remembered: Remembered): Promise<never> {
  for (;;) {
    const change = new Promise((resolve) => store.addEventListener("available", resolve, { once: true }));
    const fetched = new Set(remembered.get("images"));
    let left = BUDGET_BYTES;
    for (const [id, reference] of store.references) {
      if (!String(reference?.type).startsWith("image/")) continue;
      left -= Math.max(reference.size, MIN_BYTES);
      if (!(left >= 0) || !store.isOnline) break;
      if (fetched.has(id.slice(0, ID_DIGITS))) continue;
      const [{ status }] = await Promise.allSettled([store.read(id)]);
      if (status === "fulfilled") remembered.set("images", [...fetched.add(id.slice(0, ID_DIGITS))]);
    }
    await change;
  }
}
