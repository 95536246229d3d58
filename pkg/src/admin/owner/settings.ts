/** Changing a stream's configuration, by `configure` or by the `config` in the application's code. */
import { type ConfigChanges, changeConfig, defaultConfig, toNumbers } from "../base/config.js";
import { adminError } from "../base/error.js";
import type { Loose, StreamConfig, StreamRecord } from "../base/types.js";
import { allowExpiry, requireRetention, storeConfig } from "../state/facts.js";
import type { StreamState } from "../state/state.js";
import type { Owner } from "./owner.js";

type Settings = Record<string, number>;

/** Calls that overlap can undo each other's fields at the provider. Each then submits the stored result again. */
const MAX_ROUNDS = 8;

export async function configure(owner: Owner, changes: ConfigChanges = {}): Promise<void> {
  const { stream } = await owner.read();
  const config = changeConfig(stream.config, changes);
  if (changes.retentionMs === undefined && !owner.chain.isIndependent)
    requireRetention(await owner.state.load(), stream);
  // The provider may prune by a shorter retention before the state has it.
  if (changes.retentionMs !== undefined)
    await owner.state.change((state) => allowExpiry(state, Number(config.retentionMs)));
  await submitConfig(owner, config);
  await owner.state.change((state) => {
    storeConfig(state, { ...toNumbers(config), ...state.config, ...settingsOf(stream, changes) });
  });
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const actual = (await owner.read()).stream.config;
    const differences = differing((await owner.state.load()).config ?? {}, toNumbers(actual));
    if (Object.keys(differences).length === 0) return;
    await submitConfig(owner, { ...actual, ...differences });
  }
  throw adminError("admin/not-finalized");
}

/** Readers accept a shorter retention only if their owner's state has it. Any state can make another change. */
export async function ownerToConfigure(owner: Owner, changes: ConfigChanges = {}): Promise<Owner> {
  const { retentionMs } = changes;
  if (retentionMs !== undefined && retentionMs < (await owner.read()).stream.config.retentionMs)
    await owner.requireKnown();
  return owner.withAnyState();
}

export function submitConfig(owner: Owner, config: Loose<StreamConfig>): Promise<void> {
  return owner.submit({ type: "UpdateStream", streamId: owner.streamId, config, bumpAuthorizationGeneration: false });
}

/** The given fields, as the state stores them. */
export function settingsOf(
  { deliveryClass }: Pick<StreamRecord, "deliveryClass">,
  changes: ConfigChanges = {},
): Settings {
  const all = toNumbers(changeConfig(defaultConfig(deliveryClass), changes));
  return pick(all, (field) => field in changes);
}

/**
 * Applies the fields of `config` that have changed in the code since they were last applied.
 * A server that started before that has older code, so it changes nothing.
 */
export async function applyDeclared(
  owner: Owner,
  stream: StreamRecord,
  config: ConfigChanges | undefined,
  startedAtMs: number,
): Promise<void> {
  const { declared, config: stored, migration, awaits } = await owner.state.load();
  const isOutdated = declared !== undefined && startedAtMs < declared.atMs && declared.atMs <= Date.now();
  if (isOutdated || migration || stream.status !== "active") return;
  const wanted = settingsOf(stream, config);
  const changed = differing(wanted, declared?.config ?? {});
  if (declared && Object.keys(changed).length === 0) return;
  const actual = { ...toNumbers(stream.config), ...stored };
  const differences = differing(changed, actual);
  // Releases up to 0.4.0 stored no record of the code, so their first start cannot tell whether the code has changed.
  // A state in memory never has one. There, a field that has its default is known not to come from `configure`.
  const defaults = toNumbers(defaultConfig(stream.deliveryClass));
  const isFromCode = (field: string): boolean =>
    Boolean(declared ?? awaits) || (!owner.state.isDurable && actual[field] === defaults[field]);
  const applied = pick(differences, isFromCode);
  for (const field of Object.keys(differing(differences, applied)))
    console.warn(
      `remuda: \`config.${field}\` is ${wanted[field]}, but the stream ${owner.streamId} keeps ${actual[field]}, which \`configure\` may have set. Call \`configure\` to change it.`,
    );
  // A state without a configuration takes the provider's only if the code confirms the retention.
  const isConfirmed = wanted.retentionMs !== undefined && wanted.retentionMs === actual.retentionMs;
  if (Object.keys(applied).length > 0) await configure(owner, applied);
  await owner.state.change((state) => {
    if (state.config || isConfirmed) storeConfig(state, state.config ?? actual);
    state.declared = { config: { ...state.declared?.config, ...wanted }, atMs: startedAtMs };
  });
}

/** Gives a migration's target the fields that `configure` has set in its source, unless the target has its own value. */
export async function inheritConfigured(source: StreamState, to: Owner, target: StreamRecord): Promise<void> {
  if (!source.declared) return;
  const defaults = toNumbers(defaultConfig(target.deliveryClass));
  const [inCode, actual] = [{ ...defaults, ...source.declared.config }, toNumbers(target.config)];
  const isUnset = (field: string): boolean => actual[field] === defaults[field] || actual[field] === inCode[field];
  const inherited = pick(differing(source.config ?? {}, inCode), isUnset);
  if (Object.keys(inherited).length === 0) return;
  const overridden = pick(source.declared.config, (field) => field in inherited);
  await to.state.change(({ declared }) => {
    if (declared) declared.config = { ...overridden, ...declared.config };
  });
  await configure(to, inherited);
}

export function pick(settings: Settings, test: (field: string, value: number) => boolean): Settings {
  return Object.fromEntries(Object.entries(settings).filter(([field, value]) => test(field, value)));
}

function differing(settings: Settings, from: Settings): Settings {
  return pick(settings, (field, value) => value !== from[field]);
}
