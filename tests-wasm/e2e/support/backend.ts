/** The backend of the streaming document: publishing to it without the code under test, and topics in a page without a page. */
import type { Page } from "@playwright/test";
import type { Topics } from "../../../pkg/src/streaming.js";

/** The identifier of a group, the same byte throughout. */
const GROUP_BYTES = 16;

/** The topic of group `number`. */
export const group = (number: number): string => `00${number.toString(16).padStart(2, "0").repeat(GROUP_BYTES)}`;

/** A protobuf field of bytes. */
export function field(tag: number, bytes: Uint8Array): Buffer {
  const length: number[] = [];
  for (let left = bytes.length; ; left >>>= 7) {
    length.push(left > 127 ? (left & 127) | 128 : left);
    if (left <= 127) break;
  }
  return Buffer.concat([Buffer.from([(tag << 3) | 2, ...length]), bytes]);
}

/** Publishes `ClientEnvelope`s in one request. */
export async function publishAll(url: string, envelopes: readonly Uint8Array[]): Promise<void> {
  const message = Buffer.concat(envelopes.map((envelope) => field(1, envelope)));
  const header = Buffer.alloc(5);
  header.writeUInt32BE(message.length, 1);
  const response = await fetch(`${url}/xmtp.backend.v1.PublishService/Publish`, {
    method: "POST",
    headers: { "content-type": "application/grpc-web+proto", "x-grpc-web": "1" },
    body: Buffer.concat([header, message]),
  });
  const answer = Buffer.from(await response.arrayBuffer()).toString("latin1");
  if (!/grpc-status:\s*0/.test(answer)) throw new Error(`published nothing: ${response.status} ${answer}`);
}

/** Publishes texts to a group, in one request. The backend takes the first bytes of a payload for the group's identifier. */
export async function publish(url: string, number: number, texts: readonly string[]): Promise<void> {
  await publishAll(url, texts.map((text) => field(1, field(1, Buffer.concat([Buffer.alloc(GROUP_BYTES, number), Buffer.from(text)])))));
}

/** A `ClientEnvelope` with a welcome for the installation whose key is `number` throughout. */
export const welcome = (number: number, data: Uint8Array): Buffer => field(2, field(1, Buffer.concat([field(1, Buffer.alloc(32, number)), field(2, data)])));

/** Publishes one update of each of `count` identities, whose identifiers are their numbers. */
export async function publishIdentities(url: string, count: number): Promise<void> {
  const [identifierBytes, updateBytes, perRequest] = [32, 132, 1_000];
  for (let first = 0; first < count; first += perRequest) {
    const updates = Array.from({ length: Math.min(perRequest, count - first) }, (_, index) => {
      const update = Buffer.alloc(updateBytes, 7).fill(0, 0, identifierBytes);
      update.writeUInt32BE(first + index, identifierBytes - 4);
      return field(4, update);
    });
    await publishAll(url, updates);
  }
}

/** The application's worker of these tests: every payload is a message, and every message a payload, behind the group's identifier. */
const WORKER = `
  serveTopics({
    process({ payload, state, own }) {
      const text = new TextDecoder().decode(payload.subarray(${GROUP_BYTES}));
      if (text.startsWith("reject")) return { outcome: "rejected", reason: 7 };
      if (text.startsWith("throw")) throw new Error("not today");
      const count = new Uint32Array([(state ? new Uint32Array(state.slice().buffer)[0] : 0) + 1]);
      const content = payload.slice(${GROUP_BYTES});
      return { outcome: "applied", state: new Uint8Array(count.buffer), messages: [{ content, kind: own ? "membership-change" : "application" }] };
    },
    prepare({ group, content }) {
      const data = new Uint8Array(${GROUP_BYTES} + content.length);
      for (let at = 0; at < ${GROUP_BYTES}; at++) data[at] = parseInt(group.slice(2 + 2 * at, 4 + 2 * at), 16);
      data.set(content, ${GROUP_BYTES});
      return { data, staged: content };
    },
  });`;

/** A page with open topics as \`topics\`, over the package as an application has it. */
export async function openTopics(page: Page, packageUrl: string, endpoint: string, groups: number[], { worker = WORKER, authorization = undefined as string | undefined } = {}): Promise<void> {
  await page.goto(packageUrl);
  await page.evaluate(
    async ({ endpoint, groups, worker, authorization }) => {
      const path = "/pkg/dist/streaming.js";
      const { openTopics } = (await import(path)) as typeof import("../../../pkg/src/streaming.js");
      const source = `import { serveTopics } from "${location.origin}/pkg/dist/streaming-worker.js";${worker}`;
      const url = URL.createObjectURL(new Blob([source], { type: "text/javascript" }));
      // A test may expose a function `token`.
      const topics = await openTopics({ endpoint, authorization: authorization ?? (window as { token?: () => Promise<string> }).token, allowLoopback: true, worker: () => new Worker(url, { type: "module" }) });
      const failures: string[] = [];
      topics.addEventListener("failure", ({ detail }) => failures.push(detail.code));
      const statuses: unknown[] = [];
      topics.addEventListener("failure", ({ detail }) => statuses.push(detail.grpc));
      for (const group of groups) {
        await topics.createGroup(group, { state: new Uint8Array(4) }).catch((error: { code: string }) => {
          if (error.code !== "store/conflict") throw error;
        });
      }
      Object.assign(window, { topics, failures, statuses });
    },
    { endpoint, groups: groups.map(group), worker, authorization },
  );
}

/** What {@link openTopics} leaves in a page. */
export interface TopicsWindow {
  topics: Topics;
  failures: string[];
  statuses: unknown[];
}
