/** A tenant that keeps its name has only one id at its new provider. A migration must succeed even if that one is spoiled. */
import { initialConfig, toNumbers } from "../base/config.js";
import type { Owner } from "../owner/owner.js";
import { pick } from "../owner/settings.js";
import { storeLinks } from "../owner/stored-links.js";
import { readUsage } from "../provider/operator.js";
import { isClosed } from "../state/generation.js";
import { awaitedBy, replaceBy, withoutClosing } from "../state/life-cycle.js";
import { isBlank } from "../state/state.js";
import { ownerNonce } from "../streams/open.js";
import { createLinked } from "../streams/successor-link.js";

/** Every attempt must choose the same replacement. */
const SALT = 0;

/**
 * Gives the target an empty successor if a server without the state has created it, or if it has part of a stream that
 * was recovered since. The replaced stream keeps its records, and its grants become void.
 */
export async function replaceUnusable(from: Owner, target: Owner): Promise<void> {
  const [source, own, { chain, opening, streamId }] = [await from.state.load(), await target.state.load(), target];
  if (
    !opening?.isByName ||
    chain.isIndependent ||
    source.name === undefined ||
    withoutClosing(source.life).phase === "moved"
  )
    return;
  const hasOtherCopy =
    awaitedBy(own.life) && own.name === source.name && (own.copiedFrom ?? from.streamId) !== from.streamId;
  if (!hasOtherCopy && !isBlank(own)) return;
  const { stream } = await target.read();
  if (isClosed(stream) || isClosed((await from.read()).stream)) return;
  if (!hasOtherCopy) {
    if (stream.ownerNonce !== (await ownerNonce(chain.platform, source.name))) return;
    if (opening.takesOver && (await readUsage(target)).recordBytes === 0) return;
  }
  const defaults = toNumbers(initialConfig(stream.deliveryClass, chain));
  const config = own.declared?.config ?? pick(toNumbers(stream.config), (field, value) => value !== defaults[field]);
  const authors = Boolean(source.authors ?? own.authors);
  const kind = { class: stream.deliveryClass, encrypted: stream.encrypted, config, authors };
  const successor = await createLinked(target, SALT, kind, { awaits: from.streamId });
  await target.submit({ type: "UpdateStream", streamId, bumpAuthorizationGeneration: true });
  await storeLinks(target, { successor: successor.streamId });
  await (await target.directory.record(source.name)).addCopy(streamId);
  await target.state.change((state) => {
    state.life = replaceBy(state.life, successor.streamId);
  });
  await successor.register((await successor.read()).stream);
  if (!hasOtherCopy)
    console.warn(
      `remuda: A server without the owner's state has created ${streamId}, so the tenant moves to ${successor.streamId}. Records that members wrote to the former stay there. Give every server the same \`state\`.`,
    );
}
