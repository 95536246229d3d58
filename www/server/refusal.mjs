import { HTTPException } from "hono/http-exception";

/** @type {(status: 400 | 401 | 403 | 404 | 409 | 502 | 503, message: string) => HTTPException} The page shows `message`. */
export const refusal = (status, message) => new HTTPException(status, { message });
