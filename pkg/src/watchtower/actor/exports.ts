/** The exports that `remuda/watchtower/actor` has in browsers and in Node. */
export { RemudaError } from "../../common/error.js";
export type { WrappedDek } from "../recovery-api.js";
export type { AccessEvents, FeedAccess } from "./access.js";
export type { FeedActor } from "./actor.js";
export type { ActorEvent } from "./events.js";
export type * from "./types.js";
