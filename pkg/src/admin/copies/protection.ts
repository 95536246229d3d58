/** A copy is never weaker than its source, unless the caller asks for that by name. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { storeClient } from "../../cbqs/page/store/client.js";
import { invalid } from "../../common/arguments.js";
import { migrationOf } from "../state/life-cycle.js";
import type { StreamAdmin } from "../streams/stream.js";

/** Throws if the provider of `to` could read a tenant that is encrypted now. The copy adds authors and retention itself. */
export async function requireEncryption(from: StreamAdmin, to: StreamAdmin): Promise<void> {
  const [source, target] = await Promise.all([from.read(), to.read()]);
  if (!source.stream.encrypted || target.stream.encrypted || to.owner.opening?.isPlainByName) return;
  // Once the data is copied, a refusal would only keep the members locked out.
  const migration = migrationOf((await from.state.load()).life);
  if (migration && migration.step !== "copy") return;
  const expected = "encrypted like `from`, or come from `createStream` with `encrypted: false`";
  throw invalid("to", expected, "an unencrypted stream");
}

/** Throws if the stream of `to` lacks a protection that the stream of `from` has, unless its option is false. */
export function requireProtection(from: Remuda, to: Remuda, options: { encrypted?: boolean; authors?: boolean }): void {
  if (from.session.isEncrypted && !to.session.isEncrypted && options.encrypted !== false)
    throw invalid("to", "encrypted like `from`, unless you pass `encrypted: false`", "an unencrypted stream");
  if (storeClient(from).hasAuthors && !storeClient(to).hasAuthors && options.authors !== false)
    throw invalid("to", "a stream with authors like `from`, unless you pass `authors: false`", "one without them");
}
