/** The worker thread of an MLS client in Node. */
import { serveMls } from "remuda/streaming/mls/worker";

const is = (role) => (member) => new TextDecoder().decode(member.identity).startsWith(role);
const [isAdmin, isGuest] = [is("admin"), is("guest")];

// In a group that has an admin, only admins change the members. Anyone removes a guest who leaves.
serveMls({
  checkCredential: () => true,
  checkChange: ({ sender, removed, members, isLeaving }) =>
    isAdmin(sender) || (isLeaving && removed.every(isGuest)) || ![...members, ...removed].some(isAdmin),
});
