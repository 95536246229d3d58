/** Who is in a lane now, and a small state for each: typing, a cursor or a status. Nothing is stored. */
export { type Peer, Presence, type PresenceOptions, presence } from "./presence/presence.js";
