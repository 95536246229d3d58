/** The worker thread of an MLS client in Node. */
import { serveMls } from "remuda/streaming/mls/worker";

const isAdmin = ({ identity }) => new TextDecoder().decode(identity).startsWith("admin");

// In a group that has an admin, only admins change the members.
serveMls({
  checkCredential: () => true,
  checkChange: ({ sender, removed, members }) => isAdmin(sender) || ![...members, ...removed].some(isAdmin),
});
