/** A minimal application for tests. It sets only the options that a loopback provider needs. */
import * as remuda from "remuda";
import * as admin from "remuda/admin";
import * as bps from "remuda/bps";
import * as files from "remuda/files";
import * as monitor from "remuda/monitor";
import { presence } from "remuda/presence";
import * as watchtower from "remuda/watchtower";

const hex = (bytes: Uint8Array) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
const bytes = (digits: string) => Uint8Array.from(digits.match(/../g), (pair) => Number.parseInt(pair, 16));
const text = (payload: Uint8Array | null) => payload && new TextDecoder().decode(payload);
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
/** The code that a promise rejects with, or "ok". */
const outcome = (promise: Promise<unknown>) =>
  promise.then(
    () => "ok",
    (error) => error.code ?? String(error),
  );

async function until(isTrue: () => unknown) {
  for (const end = performance.now() + 60_000; !(await isTrue()); await sleep(25))
    if (performance.now() > end) throw new Error(`never true: ${isTrue}`);
}

async function demo(stream: number, path: string, body?: object) {
  const post = body && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(`/s${stream}/demo/${path}`, post);
  if (!response.ok) throw new Error(await response.text());
  return JSON.parse((await response.text()) || "null");
}

/** Connects as `name`. `grant` goes to the provider's grant route, and the other options to `connect`. */
async function open({
  stream = 0,
  name = "default",
  holder = undefined,
  schemes = ["ws", "http"],
  grant = {},
  isRenewing = false,
  ...options
} = {}) {
  const info = await demo(stream, "info");
  const { publicKey, privateKey } = holder ?? (await remuda.holderKey(name));
  const memberKey = options.dataKeys && (await remuda.memberKey(name));
  const granted = async (more: object) =>
    bytes((await demo(stream, "grant", { holderKey: hex(publicKey), ...more })).grant);
  const client = await remuda.connect({
    node: `/s${stream}`,
    context: info.context,
    streamId: info.streamId,
    grant: await granted({ ...grant, ...(memberKey && { hpkeKey: hex(memberKey.publicKey) }) }),
    ...(isRenewing && { renewGrant: () => granted(grant) }),
    signer: privateKey,
    allowLoopback: true,
    endpoint: schemes.map((scheme) => `${scheme}://${location.host}/s${stream}/cbqs`),
    ...options,
  });
  const failures: string[] = [];
  client.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
  const lane = (index: number) => info.lanes[index].id;
  const append = (words: string, index = 0) =>
    client.append({ lane: lane(index), payload: new TextEncoder().encode(words) });
  const subscribe = (lanes = [0], more = {}) =>
    client.subscribe({ lanes: lanes.map(lane), verification: "scoped-proofs", ...more });
  return {
    client,
    info,
    failures,
    lane,
    append,
    subscribe,
    put: async (words: string, index = 0) => (await append(words, index)).durable,
    /** Writes as another producer. */
    write: (words: string, index = 0) => demo(stream, "control/write", { lane: lane(index), text: words }),
    outbox: async () =>
      (await Array.fromAsync(client.outbox())).map((entry) => ({ ...entry, text: text(entry.payload) })),
    stored: async (lanes = [0], more = {}) => texts(await subscribe(lanes, more).read(0, 1 << 24)),
    /** Iterates in the background, and accepts gaps as an application without snapshots would. */
    follow(lanes = [0], more = {}) {
      const end = new AbortController();
      const items = [];
      const run = async () => {
        const subscription = subscribe(lanes, { ...more, after: items.at(-1)?.item ?? 0, signal: end.signal });
        try {
          for await (const item of subscription) items.push(item);
        } catch (error) {
          if (end.signal.aborted) return;
          if (error.code !== "provider/cursor-too-old") throw error;
          // Another tab may accept it first, or the leader may change meanwhile. Iterating again shows whether it remains.
          await outcome(subscription.acceptGap({ signal: end.signal }));
          await run();
        }
      };
      const ended = outcome(run());
      const reader = {
        items,
        ended,
        texts: () => texts(items),
        sees: (words: string) => until(() => texts(items).includes(words)),
        async stop() {
          end.abort();
          return ended;
        },
        async live() {
          const key = await subscribe(lanes, more).key();
          await until(() => client.status.subscriptions.some((it) => it.key === key && it.state === "live"));
          return reader;
        },
      };
      return reader;
    },
  };
}

function texts(items) {
  return items.flatMap((item) =>
    item.kind === "gap" ? ["gap"] : item.record === "application" ? [text(item.payload)] : [],
  );
}

const entries = { admin, remuda, bps, files, monitor, presence, watchtower, testing: () => import("remuda/testing") };
Object.assign(window, { app: { ...entries, open, demo, bytes, until, outcome, sleep } });
