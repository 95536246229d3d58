/** One device of a user. It runs in a browser too. */
import { topicOf } from "remuda/streaming";
import { openMls } from "remuda/streaming/mls";
import { userOf } from "./certificate.js";

/**
 * @param {string} server The URL of `server.js`.
 * @param {Record<string, string>} headers The user's session.
 * @param {Omit<import("remuda/streaming/mls").MlsOptions, "identity">} options
 */
export async function openAccount(server, headers, options) {
  /** @type {(method: string, path: string, query?: Record<string, string>) => Promise<any>} */
  const call = async (method, path, query) => {
    const response = await fetch(`${server}${path}?${new URLSearchParams(query)}`, { method, headers });
    if (!response.ok) throw new Error(`The server refused ${method} ${path}.`);
    return response.json();
  };
  const mls = await openMls({
    ...options,
    authorization: () => call("POST", "/token"),
    identity: async (installation) => JSON.stringify(await call("POST", "/certificate", { installation })),
  });
  const self = await mls.self();
  const [me, { installation }] = [userOf(self), self];
  try {
    // Others can add a device only once it has a key package.
    await mls.publishKeyPackage();
    await call("PUT", "/devices", { installation });
  } catch (error) {
    await mls.close();
    throw error;
  }

  /**
   * Adds both users' new devices, and removes this user's revoked ones.
   * @param {string} group
   * @param {string} other
   */
  async function updateDevices(group, other) {
    await mls.topics.sync({ topics: [group] });
    const { members } = await mls.groupInfo(group);
    // Anyone can invite this device to a group with the chat's id.
    if (members.some((member) => ![me, other].includes(userOf(member)))) throw new Error("The chat has a stranger.");
    /** @type {string[]} */
    const listed = (await Promise.all([me, other].map((user) => call("GET", "/devices", { user })))).flat();
    const added = listed.filter((id) => !members.some((member) => member.installation === id));
    const own = members.filter((member) => userOf(member) === me).map((member) => member.installation);
    const revoked = own.filter((id) => !listed.includes(id));
    if (revoked.length > 0) await mls.confirmed(group, (await mls.removeMembers(group, revoked)).number);
    if (added.length > 0) await mls.confirmed(group, (await mls.addMembers(group, added)).number);
  }

  return {
    mls,
    installation,

    /**
     * Finds or creates the one chat with another user. Call it before sending.
     * Returns null while this device waits to be added by one that is in the chat. `mls` then emits `joined`.
     * @param {string} other
     */
    async chatWith(other) {
      const { id, creator } = await call("POST", "/chat", { user: other, installation });
      const group = topicOf("group", id);
      await mls.topics.sync({ topics: [topicOf("welcome", installation)] });
      if (!(await mls.groups()).includes(group)) {
        if (creator !== installation) return null;
        await mls.createGroup({ id });
      }
      await updateDevices(group, other);
      return group;
    },

    /**
     * Revokes a lost device. It leaves each chat at this user's next `chatWith`.
     * @param {string} lost
     */
    revoke: (lost) => call("DELETE", "/devices", { installation: lost }),
  };
}
