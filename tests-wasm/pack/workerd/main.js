import { connect } from "remuda";
import { createStream, generateOwnerKeys, streamSet } from "remuda/admin";
import { audit } from "remuda/verify";

export default {
  /** `workerd test` fails if this throws. */
  async test() {
    const owner = { node: "https://provider.invalid", keys: generateOwnerKeys(), state: "postgres://db.invalid/app" };
    const calls = [
      createStream({ ...owner, name: "team" }),
      streamSet(owner).get("team"),
      connect("https://app.invalid"),
      audit(new Uint8Array(1)),
    ];
    for (const { reason } of await Promise.allSettled(calls))
      if (reason?.code !== "client/wasm-forbidden" || !reason.message.includes("workerd"))
        throw new Error(`The error does not name the cause: ${reason}`);
  },
};
