/// <reference types="node" />
/** npm runs a command through a shell that passes no signal on. Killing `npx` would leave a server running. */
import { readFileSync } from "node:fs";

const POLL_MS = 200;

/** Calls `stop` once after the `npx remuda` or npm script that started this process has ended. */
export function onLauncherExit(stop: () => void): void {
  // A script with `&` may leave the server in the background on purpose.
  if (!/^["']?remuda["']?( [^&]*)?$/.test(process.env.npm_lifecycle_script ?? "")) return;
  const first = ancestors();
  const timer = setInterval(() => {
    if (ancestors() === first) return;
    clearInterval(timer);
    stop();
  }, POLL_MS).unref();
}

/** The parent's id. On Linux it is followed by npm's id, because npm's shell survives a SIGKILL of npm. */
function ancestors(): string {
  const { ppid } = process;
  if (process.platform !== "linux") return `${ppid}`;
  try {
    const [, npm] = /^\d+ \((?:ba|da|a)?sh\) \S (\d+)/.exec(readFileSync(`/proc/${ppid}/stat`, "utf8")) ?? [];
    return npm ? `${ppid} ${npm}` : `${ppid}`;
  } catch (thrown) {
    if (["ENOENT", "ESRCH", "EACCES"].includes((thrown as NodeJS.ErrnoException).code ?? "")) return `${ppid}`;
    throw thrown;
  }
}
