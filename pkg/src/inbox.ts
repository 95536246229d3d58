/** The last message and the unread count of many lanes, with read marks that follow the user. */
export { type Inbox, type InboxRow, inbox } from "./inbox/inbox.js";
