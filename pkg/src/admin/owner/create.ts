/** Creating a stream at the provider. The intent is stored first, so a state can tell its own streams from others. */
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { type ConfigChanges, changeConfig, initialConfig, toNumbers } from "../base/config.js";
import { adminError } from "../base/error.js";
import type { StreamClass, StreamRecord, Whole } from "../base/types.js";
import { isDeletedAtProvider } from "../provider/operator.js";
import { awaitTenant, nextStream, stopAwaiting } from "../state/life-cycle.js";
import { wasDeleted } from "../state/standing.js";
import type { Owner } from "./owner.js";
import { settingsOf } from "./settings.js";

export interface Creation {
  class?: StreamClass;
  encrypted?: boolean;
  config?: ConfigChanges;
  authors?: boolean;
  provider?: string;
  initialEscrow?: Whole;
  priceQuote?: Uint8Array;
}

/** What the name's record says about the stream. */
export interface Background {
  /** The stream has existed, so it must not be created again. */
  isKnown?: boolean;
  /** The stream that has the name now. */
  awaits?: string | undefined;
  startedAtMs?: number;
}

/** Creates the stream unless it exists, and returns its record. An omitted option accepts an existing stream as it is. */
export async function create(
  owner: Owner,
  nonce: bigint,
  options: Creation,
  background: Background = {},
): Promise<StreamRecord> {
  const { class: deliveryClass = "fast", encrypted = true, authors = true } = options;
  if (deliveryClass !== "fast" && deliveryClass !== "standard")
    throw invalid("class", '"fast" or "standard"', deliveryClass);
  if (typeof encrypted !== "boolean") throw invalid("encrypted", "true or false", encrypted);
  const config = changeConfig(initialConfig(deliveryClass, owner.chain), options.config);
  let expected: Creation = options;
  if (!(await owner.chain.find(owner.streamId))) {
    const stored = await owner.state.load();
    if (background.isKnown || stored.redirection || stored.members.length > 0)
      throw (await isDeletedAtProvider(owner))
        ? wasDeleted(owner.streamId, nextStream(stored.life))
        : adminError("admin/stream-lost", owner.streamId);
    if (authors && !owner.state.isDurable)
      throw invalid("state", "set, so that certificates outlast this process, unless `authors` is false", undefined);
    const { adminKey, rotationKey } = await owner.publicKeys();
    // A chain that names several providers has no registry.
    const { provider, hasPredecessors, context } = options.provider
      ? { provider: options.provider }
      : await owner.chain.registry();
    // The stream would get another id than the one that its keys derive from, and its name would be lost.
    if (context !== undefined && context !== (await owner.chain.context()))
      throw adminError(
        "admin/registry-mismatch",
        `its context is ${context}; correct or remove the option \`context\``,
      );
    await owner.state.change((state) => {
      // Another process has finished creating it meanwhile.
      if (state.config && !state.creations) return;
      state.creations = (state.creations ?? 0) + 1;
      state.config = toNumbers(config);
      state.configBlock = null;
      state.isUpgraded = true;
      state.expiry ??= {
        createdAtMs: Date.now(),
        removedBeforeMs: 0,
        ...(hasPredecessors === true && { hasPredecessors: true }),
      };
      state.declared = {
        config: settingsOf({ deliveryClass }, options.config),
        atMs: background.startedAtMs ?? Date.now(),
      };
      if (authors) state.authors ??= { isStrict: true, removals: [], format2After: 0 };
      if (background.awaits) state.life = awaitTenant(state.life, background.awaits);
    });
    await owner
      .submit({
        type: "CreateStream",
        ownerNonce: nonce,
        initialEscrow: options.initialEscrow ?? 0,
        adminKey,
        rotationKey: encrypted ? rotationKey : null,
        deliveryClass,
        encrypted,
        provider,
        config,
        priceQuote: options.priceQuote ?? null,
      })
      .catch(async (thrown: unknown) => {
        if (RemudaError.from(thrown).code === "admin/refused") await withdraw(owner);
        // Another process may have been first, or only the answer was lost.
        if (!(await owner.chain.find(owner.streamId))) throw thrown;
      });
    // The caller has asked for a new stream, so a weaker one must not pass for it.
    expected = { class: deliveryClass, encrypted };
  }
  const { stream } = await owner.read();
  const isOtherClass = expected.class !== undefined && stream.deliveryClass !== expected.class;
  const isOtherEncryption = expected.encrypted !== undefined && stream.encrypted !== expected.encrypted;
  if (isOtherClass || isOtherEncryption) {
    throw adminError(
      "admin/stream-exists",
      `it is ${stream.deliveryClass} and ${stream.encrypted ? "" : "not "}encrypted`,
    );
  }
  return stream;
}

/** Once every attempt with this state was refused, a stream of this id belongs to another state. */
function withdraw(owner: Owner): Promise<void> {
  return owner.state.change((state) => {
    if (!state.creations || --state.creations > 0) return;
    for (const field of ["creations", "config", "configBlock", "expiry", "declared", "authors", "isUpgraded"] as const)
      delete state[field];
    state.life = stopAwaiting(state.life);
  });
}
