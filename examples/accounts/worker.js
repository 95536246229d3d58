/** The rules of a chat between two users. In a browser, make the server's key a constant of this file. */
import { workerData } from "node:worker_threads";
import { serveMls } from "remuda/streaming/mls/worker";
import { isCertified, userOf } from "./certificate.js";

serveMls({
  checkCredential: (member) => isCertified(member, workerData.serverKey),
  checkChange({ sender, removed, members, isLeaving }) {
    const users = new Set([...members, ...removed].map(userOf));
    // A device that is invited again, to repair a split, counts as removed and added.
    const gone = removed.filter(({ installation }) => !members.some((it) => it.installation === installation));
    return users.size <= 2 && (isLeaving || gone.every((device) => userOf(device) === userOf(sender)));
  },
});
