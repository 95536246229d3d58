import { HTTPException } from "hono/http-exception";
import { RemudaError } from "remuda/admin";

/** @type {(status: 400 | 401 | 403 | 404 | 409 | 502 | 503, message: string) => HTTPException} The page shows `message`. */
export const refusal = (status, message) => new HTTPException(status, { message });

/** @type {(error: unknown) => void} */
export function logError(error) {
  console.error(error);
  if (RemudaError.is(error) && /^admin\/(state-stale|rolled-back)$/.test(error.code))
    console.error("For the wiki, stop this server and run it with --recover.");
}
