/// <reference types="node" />
/** The address that a command connects to, and its place in connection errors. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { variable } from "../node/defaults.js";

const UNREACHABLE = ["admin/unreachable", "client/access-unreachable", "verify/key-unresolved"];

/** The command's only positional argument, or else `REMUDA_URL`. */
export function urlArgument([url = variable("REMUDA_URL"), ...surplus]: string[], usage: string): string {
  if (surplus.length > 0) throw new TypeError(`usage: ${usage}`);
  if (!url) throw new TypeError(`Pass a URL, or set REMUDA_URL.\nusage: ${usage}`);
  return url;
}

/** Leaves out the credentials and the query, which may hold a secret. */
export function shownUrl(url: string): string {
  const { origin, pathname } = new URL(url);
  return origin + pathname.replace(/\/$/, "");
}

/** Logs each lost connection once. The client reconnects by itself, so the command would otherwise wait silently. */
export function logOutages(remuda: Remuda, url: string): void {
  let isDown = false;
  remuda.addEventListener("status", () => {
    const { connection } = remuda.status;
    if (connection !== (isDown ? "open" : "waiting")) return;
    isDown = !isDown;
    console.error(
      isDown
        ? `remuda: No connection to the provider at ${shownUrl(url)}. Check that it is running. Retrying.`
        : `remuda: Connected to the provider at ${shownUrl(url)}.`,
    );
  });
}

/** The library's errors name its options. This returns the fix for a command, if the address is the cause. */
export function addressAdvice({ code = "", message }: Error & { code?: string }): string | undefined {
  if (UNREACHABLE.includes(code))
    return "Start the provider, or correct its address. An address on the command line wins over REMUDA_URL.";
  const url = variable("REMUDA_URL");
  if (url && code === "client/invalid-argument" && message.includes(`not ${url.slice(0, 80)}`))
    return "Correct REMUDA_URL, or give the address on the command line.";
  return undefined;
}
