import { endsWithin } from "../../common/scheduling.js";
import type { Remuda } from "./remuda.js";

/** A provider that does not answer delays a close by this long. */
const CLOSE_WAIT_MS = 10_000;

/** Delays a close for work that needs the network. With durable storage, the next start repeats interrupted work. */
export async function untilDoneOrOffline(remuda: Remuda, running: Promise<unknown>): Promise<void> {
  const offline = new Promise<void>((resolve) => {
    const check = (): unknown => (remuda.ended || remuda.status.connection === "waiting") && resolve();
    remuda.addEventListener("status", check);
    check();
  });
  await endsWithin(Promise.race([running, offline]), CLOSE_WAIT_MS);
}
