/** Changing a stream's configuration, by `configure` or by the `config` in the application's code. */
import {
  type ConfigChanges,
  changeConfig,
  defaultConfig,
  FOREVER_MS,
  initialConfig,
  keepsHistory,
  toNumbers,
} from "../base/config.js";
import { adminError } from "../base/error.js";
import type { Loose, StreamConfig, StreamRecord } from "../base/types.js";
import { pendingValues } from "../state/deployments.js";
import { allowExpiry, requireRetention, storeConfig } from "../state/facts.js";
import { awaitedBy, migrationOf } from "../state/life-cycle.js";
import type { StreamState } from "../state/state.js";
import type { Owner } from "./owner.js";

type Settings = Record<string, number>;

/** Calls that overlap can undo each other's fields at the provider. Each then submits the stored result again. */
const MAX_ROUNDS = 8;

/** A call of `configure`. It also overrides code that was deployed before it and has not reached this stream yet. */
export async function override(owner: Owner, changes: ConfigChanges = {}): Promise<void> {
  const pending = await pendingValues(owner.directory, await owner.state.load(), Object.keys(changes));
  await configure(owner, changes, (state, settings) => {
    state.overridden = { ...state.overridden, ...pending };
    return settings;
  });
}

/** `decide` runs within the change of the state, and returns those of the new settings that are to be stored. */
export async function configure(
  owner: Owner,
  changes: ConfigChanges = {},
  decide = (_state: StreamState, settings: Settings): Settings => settings,
): Promise<void> {
  const { stream } = await owner.read();
  const config = changeConfig(stream.config, changes);
  if (changes.retentionMs === undefined && !owner.chain.isIndependent)
    requireRetention(await owner.state.load(), stream);
  // The provider may prune by a shorter retention before the state has it.
  if (changes.retentionMs !== undefined)
    await owner.state.change((state) => allowExpiry(state, Number(config.retentionMs)));
  await submitConfig(owner, config);
  await owner.state.change((state) => {
    storeConfig(state, { ...toNumbers(config), ...state.config, ...decide(state, settingsOf(stream, changes)) });
    delete state.configBlock;
  });
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const { stream: actual, view } = await owner.read();
    const differences = await owner.state.change((state) => {
      const fields = differing(state.config ?? {}, toNumbers(actual.config));
      if (Object.keys(fields).length > 0) return fields;
      state.configBlock = { height: Number(view.height), hash: view.blockHash };
      return null;
    });
    if (!differences) return;
    await submitConfig(owner, { ...actual.config, ...differences });
  }
  throw adminError("admin/not-finalized");
}

/** The fields that the provider claims to have changed after the state's last change, as if the state were restored. */
export async function laterSettings(
  owner: Owner,
  { config, configBlock }: StreamState,
  stream: StreamRecord,
): Promise<Settings> {
  if (!config || configBlock === undefined) return {};
  const later = differing(toNumbers(stream.config), config);
  if (configBlock === null || Object.keys(later).length === 0) return later;
  const then = await owner.chain.find(owner.streamId, { ...configBlock, height: BigInt(configBlock.height) });
  return then && Object.keys(differing(toNumbers(then.stream.config), config)).length === 0 ? later : {};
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
  const { declared, config: stored, overridden, life } = await owner.state.load();
  const isOutdated = declared !== undefined && startedAtMs < declared.atMs && declared.atMs <= Date.now();
  if (isOutdated || migrationOf(life) || stream.status !== "active") return;
  const wanted = settingsOf(stream, config);
  const changed = differing(wanted, declared?.config ?? {});
  const unchanged = Object.keys(wanted).filter((field) => !(field in changed) && overridden?.[field]?.length);
  if (unchanged.length > 0) await forgetWithdrawn(owner, unchanged);
  if (declared && Object.keys(changed).length === 0) return;
  const actual = { ...toNumbers(stream.config), ...stored };
  const latest = pick(changed, (field, value) => !overridden?.[field]?.includes(value));
  const differences = differing(latest, actual);
  // A state that has not seen the stream's code, as after a loss, cannot tell whether that code has changed.
  // A state in memory never has. There, a field that has its default is known not to come from `configure`.
  const defaults = [defaultConfig(stream.deliveryClass), initialConfig(stream.deliveryClass, owner.chain)].map(
    toNumbers,
  );
  const isDefault = (field: string): boolean => defaults.some((it) => it[field] === actual[field]);
  const isFromCode = (field: string): boolean =>
    Boolean(declared ?? awaitedBy(life)) || (!owner.state.isDurable && isDefault(field));
  const applied = pick(differences, isFromCode);
  for (const field of Object.keys(differing(differences, applied)))
    console.warn(
      `remuda: \`config.${field}\` is ${wanted[field]}, but the stream ${owner.streamId} keeps ${actual[field]}, which \`configure\` may have set. Call \`configure\` to change it.`,
    );
  // A state without a configuration takes the provider's only if the code confirms the retention.
  const isConfirmed = wanted.retentionMs !== undefined && wanted.retentionMs === actual.retentionMs;
  // The operator may call `configure` right after a deploy, while the first visit applies that deploy.
  const unlessOverridden = (state: StreamState, settings: Settings): Settings =>
    pick(
      settings,
      (field, value) => !state.overridden?.[field]?.includes(value) && state.declared?.config[field] !== value,
    );
  if (Object.keys(applied).length > 0) await configure(owner, applied, unlessOverridden);
  await owner.state.change((state) => {
    if (state.config || isConfirmed) storeConfig(state, state.config ?? actual);
    for (const [field, value] of Object.entries(changed)) {
      if (state.overridden?.[field]?.includes(value)) state.overridden[field] = [];
      else delete state.overridden?.[field];
    }
    state.declared = { config: { ...state.declared?.config, ...wanted }, atMs: startedAtMs };
  });
}

/** A deploy was rolled back before it reached this stream. If it is repeated, it is later than the `configure` that overrode it. */
async function forgetWithdrawn(owner: Owner, fields: string[]): Promise<void> {
  const pending = await pendingValues(owner.directory, await owner.state.load(), fields);
  await owner.state.change(({ overridden = {} }) => {
    for (const field of fields) overridden[field] &&= overridden[field].filter((it) => pending[field]?.includes(it));
  });
}

/**
 * Gives a migration's target the fields that `configure` has set in its source, unless the target has its own value.
 * A target of the same name also gets those of the source's code. The source takes no more changes once `isFinal`.
 */
export async function inheritConfigured(
  source: StreamState,
  to: Owner,
  target: StreamRecord,
  isFinal: boolean,
): Promise<void> {
  const [{ declared, overridden = {} }, own] = [source, await to.state.load()];
  if (!declared) return;
  const defaults = toNumbers(initialConfig(target.deliveryClass, to.chain));
  const [inCode, inOwnCode] = [{ ...defaults, ...declared.config }, own.declared?.config ?? {}];
  const isSameTenant = source.name !== undefined && source.name === own.name;
  const inherited = pick(source.config ?? {}, (field, value) => {
    if (own.overridden?.[field]) return false;
    // A retention that nobody has set is the default of the source's release or chain.
    if (field === "retentionMs" && !hasOwnRetention(source) && isDefaultRetention(target, value)) return false;
    if (field === "retentionMs" && to.chain.isIndependent && keepsHistory(target.deliveryClass, value)) return false;
    if (value === inCode[field] && !overridden[field])
      return isSameTenant && field in declared.config && !(field in inOwnCode);
    return [undefined, defaults[field], inCode[field], ...(overridden[field] ?? [])].includes(inOwnCode[field]);
  });
  const changes = differing(inherited, toNumbers(target.config));
  if (Object.keys(changes).length > 0) await configure(to, changes);
  await to.state.change((state) => {
    if (!state.declared) return;
    // A script without `config` must not make the servers that started before it look outdated.
    if (Object.keys(inOwnCode).length === 0) state.declared.atMs = declared.atMs;
    state.declared.config = { ...pick(declared.config, (field) => field in inherited), ...state.declared.config };
    const decisions = Object.entries(overridden).filter(([field]) => field in inherited);
    if (isFinal) state.overridden = { ...Object.fromEntries(decisions), ...state.overridden };
  });
}

/** Whether the application's code or `configure` has set the retention. */
export function hasOwnRetention({ declared, overridden }: StreamState): boolean {
  return declared?.config.retentionMs !== undefined || overridden?.retentionMs !== undefined;
}

function isDefaultRetention({ deliveryClass }: StreamRecord, retentionMs: number): boolean {
  return retentionMs === FOREVER_MS || retentionMs === Number(defaultConfig(deliveryClass).retentionMs);
}

export function pick(settings: Settings, test: (field: string, value: number) => boolean): Settings {
  return Object.fromEntries(Object.entries(settings).filter(([field, value]) => test(field, value)));
}

function differing(settings: Settings, from: Settings): Settings {
  return pick(settings, (field, value) => value !== from[field]);
}
