/** Compares each row of `docs/reference/limits.md` with the code, and names its tests. It also tests the sizes that are too large for the world. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { defaultConfig } from "../src/admin/base/config.js";
import { Certificates } from "../src/admin/owner/authors.js";
import { snapshotMethods } from "../src/cbqs/worker/store-methods.js";
import { CachedFile } from "../src/files/cache.js";
import { UserStore } from "../src/keys/user-store.js";
import { HEADER_BYTES, LENGTH_BYTES } from "../src/pack/format.js";

const MIB = 1 << 20;
const UNITS: Record<string, number> = { KiB: 1 << 10, MiB: MIB, GiB: 1 << 30 };

const read = (path: string): string => readFileSync(join(import.meta.dirname, "../..", path), "utf8");

/** The value of the constant expression that follows `prefix` in a file. It may have one `<<` and any `*`. */
function constant(path: string, prefix: string): number {
  const expression = new RegExp(`${prefix}(\\d[\\d_n <*]*)`).exec(read(path))?.[1];
  if (!expression) throw new Error(`${path} has no ${prefix}`);
  const [factors, shift = "0"] = expression.replace(/[_n]/g, "").split("<<");
  return factors.split("*").reduce((product, factor) => product * Number(factor), 2 ** Number(shift));
}

const named = (path: string, name: string): number => constant(path, `const ${name}\\b[^=]*= `);
const broker = (file: string, name: string): number => named(`crate/broker/src/${file}.rs`, name);
const setting = (name: keyof ReturnType<typeof defaultConfig>): number => Number(defaultConfig("fast")[name]);
const peers = (name: string): number[] =>
  ["all: ", "all: .*member: "].map((field) =>
    constant("crate/broker/src/presence.rs", `${name}: .*= Limit . ${field}`),
  );

const OWN = "pkg/test/limits.test.ts";
const WORLD = "tests-wasm/world/tests/limits.test.ts";
const SHARES = "tests-wasm/world/tests/shares.test.ts";
const HOSTILE = "pkg/test/hostile-updates.test.ts";
const cost = (name: string): number => named("pkg/src/documents/meter.ts", name);
const native = (name: string): string => `crate/provider/tests/${name}.rs`;

/** By the start of a row: its numbers in the code, and the file and title of each test. */
const ROWS: Record<string, [numbers: number[], ...tests: [string, string][]]> = {
  Retention: [
    (["fast", "standard"] as const).map((kind) => Number(defaultConfig(kind).retentionMs) / 86_400_000),
    [WORLD, "keeps a record for"],
  ],
  Each: [
    [setting("retainedBytesLimit"), broker("quota", "DEFAULT_RECORD_BYTES")],
    [native("limits"), "the_default_budget_for_records"],
    [SHARES, "records of a"],
    [SHARES, "files have shares"],
    [SHARES, "snapshots have shares"],
  ],
  "A record": [[setting("maxMessageBytes")], [WORLD, "a record"]],
  Appends: [[setting("maxAppendBytesPerSec")], [SHARES, "the append rate of a"], [WORLD, "maxAppendBytesPerSec"]],
  Lanes: [[setting("maxLanes")], [SHARES, "lanes of a"], [WORLD, "maxLanes"]],
  "New lanes": [
    [constant("pkg/src/admin/provider/grants.ts", "maxLaneCreatesPerMin \\?\\? ")],
    [WORLD, "the limit of new lanes"],
  ],
  "A snapshot": [[named("crate/wire/src/archive.rs", "MAX_SNAPSHOT_BYTES")], [OWN, "a client seals a snapshot"]],
  "A file": [[broker("files", "MAX_FILE_BYTES")], [native("limits"), "a_file_of_256_mib"]],
  Sessions: [[broker("session", "MAX_SESSIONS")], [native("shares"), "flooding_members_lose_sessions"]],
  Subscriptions: [
    [broker("exchange/open", "MAX_SUBSCRIPTIONS"), broker("exchange", "MEMBER_SUBSCRIPTIONS")],
    [native("shares"), "a_connection_and_a_session_fill"],
    [native("shares"), "the_sessions_of_a_member_share"],
  ],
  Groups: [[broker("groups/admin", "MAX_GROUPS")], [native("shares"), "a_member_has_a_share_of_the_groups"]],
  "New devices": [
    [named("pkg/src/admin/owner/authors.ts", "NEW_VIEWERS_PER_HOUR")],
    [SHARES, "a viewer's new devices add"],
  ],
  "Unsent appends": [
    ["MAX_OPEN_ENTRIES", "MAX_OPEN_BYTES"].map((name) => named("crate/position/src/outbox.rs", name)),
    [WORLD, "unsent appends"],
    [WORLD, "unsent bytes"],
  ],
  "Waiting requests": [
    [constant("crate/session/src/config.rs", "max_queued_requests: ")],
    ["crate/session/tests/long_poll.rs", "misuse_changes_nothing"],
  ],
  "A lane's": [
    [constant("pkg/src/common/arguments.ts", "value.length <= ")],
    [WORLD, "a lane's name"],
    [WORLD, "a group's name"],
  ],
  "Listed lanes": [[named("crate/wire/src/bound.rs", "MAX_PROOF_LANES_PER_SUBSCRIPTION")], [WORLD, "listed lanes"]],
  "`from": [[named("crate/wire/src/range.rs", "MAX_LAST_RECORDS")], [WORLD, "last records"]],
  "Cached files": [
    ["\\? ", "\\? \\d+ : "].map(
      (prefix) => MIB * constant("pkg/src/keys/user-store.ts", `\\(this.isDurable ${prefix}`),
    ),
    [OWN, "the cache takes a file"],
  ],
  "A state": [[named("pkg/src/presence/codec.ts", "MAX_STATE_BYTES")], [WORLD, "a presence state"]],
  "Joined lanes": [[named("pkg/src/presence/poller.ts", "MAX_LANES")], [WORLD, "joined lanes"]],
  "Peers of a lane": [peers("LANE_PEERS"), [native("presence"), "states_and_peers_are_bounded"]],
  "Peers of a stream": [peers("STREAM_PEERS"), [native("presence"), "a_stream_lists_at_most"]],
  Streams: [
    [named("crate/provider/src/registry/mod.rs", "MAX_STREAMS")],
    [native("limits"), "a_closed_stream_makes_room"],
  ],
  Requests: [
    [constant("crate/provider/src/host/mod.rs", "from one client address.\\n.*default_value_t = ")],
    ["tests-wasm/e2e/tests/hosting.spec.ts", "the host limits streams, stored bytes and request rates"],
  ],
  "Payloads of a packed": [
    [Math.floor((setting("maxMessageBytes") - HEADER_BYTES) / LENGTH_BYTES)],
    [HOSTILE, "the largest packed record"],
  ],
  "Objects of an update": [
    ["BASE_OBJECTS", "BYTES_PER_OBJECT", "MAX_OBJECTS"].map(cost),
    [HOSTILE, "an update of %i bytes"],
  ],
  Nesting: [[named("pkg/src/common/nesting.ts", "MAX_DEPTH")], [HOSTILE, "nested values"]],
  "Concurrent insertions": [
    [Math.sqrt(2 * cost("RIVALS_PER_STEP") * cost("MAX_STEPS"))],
    [HOSTILE, "rival insertions"],
  ],
  Concurrent: [
    ["MEMBER_REQUESTS", "MEMBER_UPLOADS"].map((name) => broker("exchange", name)),
    [native("shares"), "the_requests_of_a_member_wait"],
  ],
  Memory: [
    [
      broker("broker", "CACHED_BYTES"),
      peers("STREAM_PEERS")[0] * broker("presence", "MAX_STATE_BYTES"),
      named("crate/store/src/embedded/engine.rs", "CACHE_BYTES"),
    ],
    [native("limits"), "a_stream_keeps_32_mib"],
  ],
};

const PAGE = read("pkg/docs/reference/limits.md");
const STATED = [...PAGE.matchAll(/^\| (?!Limit \|)(.+?) \| (.+) \|$/gm)].map(([, label, value]) => [label, value]);

test.each(STATED)("the limit %s has the code's numbers, and a test", (label, value) => {
  const [numbers, ...tests] = Object.entries(ROWS).find(([start]) => label.startsWith(start))?.[1] ?? [[]];
  const stated = [...value.matchAll(/(\d+(?:,\d{3})*)(?: (.iB))?/g)].map(
    ([, digits, unit]) => Number(digits.replaceAll(",", "")) * (UNITS[unit] ?? 1),
  );
  expect(stated).toEqual(numbers);
  expect(tests).not.toEqual([]);
  const isDeclared = ([file, title]: [string, string]): boolean =>
    new RegExp(`(fn |(test|\\))\\(["\`](a \\S+ stream )?|^  \\[\\s*")${title}`, "m").test(read(file));
  expect(tests.filter((it) => !isDeclared(it))).toEqual([]);
});

test("the page states every limit in a row, and the share that the provider gives", () => {
  expect(STATED).toHaveLength(Object.keys(ROWS).length);
  const share = broker("quota", "SHARE");
  expect(PAGE.replace(/^\|.*/gm, "").match(/\d+%?/g)).toEqual([`${(100 * share) / (share + 1)}%`]);
});

test("a client seals a snapshot of 64 MiB, and no larger one", async () => {
  const client = { permissions: async () => ({ generation: 0 }), sealSnapshot: () => ({ file: new Uint8Array(64) }) };
  const { sealSnapshot } = snapshotMethods(client as never, { sign: () => [] } as never, {} as never);
  const seal = (bytes: number) => sealSnapshot("", new Uint8Array(), new Uint8Array(bytes), 0);
  await expect(seal(64 * MIB)).resolves.toHaveLength(64);
  await expect(seal(64 * MIB + 1)).rejects.toMatchObject({ code: "client/snapshot-refused" });
});

test("the cache takes a file of its own size, and no larger one", async () => {
  const isCached = async (isDurable: boolean, size: number): Promise<boolean> => {
    const store = Object.create(UserStore.prototype, { isDurable: { value: isDurable } });
    const local = { remuda: { session: { store } }, use: async () => [new Uint8Array()] };
    return (await new CachedFile(local as never, { hash: "", size }).read(0)) !== undefined;
  };
  expect([await isCached(true, 256 * MIB), await isCached(true, 256 * MIB + 1)]).toEqual([true, false]);
  expect([await isCached(false, 16 * MIB), await isCached(false, 16 * MIB + 1)]).toEqual([true, false]);
});

test("a server certifies any number of an editor's new devices", async () => {
  const { privateKey } = (await crypto.subtle.generateKey("Ed25519", false, ["sign"])) as CryptoKeyPair;
  const [key, state] = ["00".repeat(32), { isStrict: true, removals: [] }];
  const stored = { user: "", key, tenure: 0, rights: { spans: [], generation: 1 } };
  const entries = { entry: async () => null, changeEntry: async () => stored };
  const chain = { platform: { use: async () => ({ verbs: ["APPEND"], laneScope: "all" }) } };
  const certificates = new Certificates({ streamId: key, state: entries, chain } as never, {
    publicKey: key,
    privateKey,
  });
  const admit = (user: string) => certificates.answer(state, { user, key, grant: "", stream: {} as never }, []);
  await Promise.all(Array.from({ length: 4_096 }, () => admit("bot")));
  expect((await admit("bot")).certificates).toHaveLength(1);
});
