/** Hooks over the objects of this package. `react` is a peer dependency. On a server each gives what is known before anything was opened. */
export { useAccess } from "./react/access.js";
export { useConnection } from "./react/connection.js";
export type { Opened } from "./react/connection.js";
export { useDocument } from "./react/document.js";
export type { DocumentState } from "./react/document.js";
export { useInbox } from "./react/inbox.js";
export type { InboxView } from "./react/inbox.js";
export { useItems } from "./react/items.js";
export type { Items } from "./react/items.js";
export { useMessages } from "./react/messages.js";
export type { MessageList } from "./react/messages.js";
export { usePresence } from "./react/presence.js";
export type { PresenceView } from "./react/presence.js";
export { useOutbox, useStatus } from "./react/status.js";
