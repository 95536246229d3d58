/** For each kind of source, the faults that a tab with other options may not have. */
import type { Failure } from "../common/failure.js";
import type { SourceEvent } from "./source.js";
import type { SourceObstacles } from "./source-obstacles.js";
import type { CommonStatus } from "./source-types.js";

/** Called with each event of the leader's engine. The options of topics have no `kind`. */
export function findObstacles({ kind }: { kind?: string }, event: SourceEvent, obstacles: SourceObstacles): void {
  if (kind === undefined) topicsObstacles(event, obstacles);
  else if (kind === "Feed") feedObstacles(event, obstacles);
  else bpsObstacles(event, obstacles);
}

function feedObstacles(event: SourceEvent, obstacles: SourceObstacles): void {
  if (event.type !== "status") return;
  const { state, failure, unreachable }: CommonStatus & { unreachable?: string | null } = event.status;
  const lacksKey = failure?.code === "watchtower/key-schedule";
  if (!unreachable) obstacles.setTokenRefused(false);
  else if (obstacles.isTokenSuspect) obstacles.setTokenRefused(true);
  obstacles.setOption("schedule", lacksKey);
  obstacles.setOption("endpoint", Boolean(unreachable) || (state === "failed" && !lacksKey));
  obstacles.setOption("whenTooOld", state === "cursor-too-old");
}

function bpsObstacles(event: SourceEvent, obstacles: SourceObstacles): void {
  const isOpen = event.type === "status" && event.status.state === "open";
  if (!isOpen && event.type !== "failure") return;
  obstacles.setTokenRefused(event.type === "failure" && event.failure.code === "close/unauthenticated");
  obstacles.setOption("endpoint", !isOpen);
  obstacles.setOption("broker", !isOpen);
}

/** Another `endpoint` may be another backend, so it is no way out. */
function topicsObstacles(event: SourceEvent, obstacles: SourceObstacles): void {
  if (event.type === "failure") {
    const { grpc }: Failure & { grpc?: { code: string; httpStatus: number | null } } = event.failure;
    if (grpc?.code === "UNAUTHENTICATED" || grpc?.httpStatus === 403) obstacles.setTokenRefused(true);
  } else if (event.type === "status") {
    const { state } = event.status;
    // The topics are the same in every tab, so only the headers can change a final refusal.
    if (state === "failed" || state === "connected") obstacles.setTokenRefused(state === "failed");
    obstacles.setOption("appVersion", state === "failed");
  }
}
