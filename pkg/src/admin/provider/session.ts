import type { Remuda, RemudaEvents } from "../../cbqs/page/remuda.js";
import { RemudaError } from "../../common/error.js";
import { adminError } from "../base/error.js";
import { TIMEOUT_MS } from "./chain.js";

/** Waits for a client's session. Throws the error that halted the client, or `admin/unreachable`. */
export async function whenOpen(remuda: Remuda): Promise<void> {
  let obstacle = "no answer";
  const note = ({ detail }: RemudaEvents["failure"]): void => {
    obstacle = detail.failure.meaning;
  };
  remuda.addEventListener("failure", note);
  try {
    for (const endMs = performance.now() + TIMEOUT_MS; remuda.status.connection !== "open"; await remuda.wait(20)) {
      if (remuda.status.halted) throw RemudaError.fromFailure(remuda.status.halted);
      if (performance.now() > endMs) throw adminError("admin/unreachable", `no session was opened: ${obstacle}`);
    }
  } finally {
    remuda.removeEventListener("failure", note as EventListener);
  }
}
