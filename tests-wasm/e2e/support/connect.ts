/** `xmtp.backend.v1` on Connect's gRPC-Web server and client, which share no code with ours. */
import { createHash } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createFileRegistry, fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { createClient, createConnectRouter } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import { decodeKeyPackage } from "ts-mls/keyPackage.js";
import { ROOT } from "./root.js";

// biome-ignore lint/suspicious/noExplicitAny: the message types are loaded at run time
type Dynamic = any;

const descriptors = readFileSync(join(ROOT, "crate/streaming/src/generated/xmtp_backend_v1.binpb"));
const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptors));
const service = (name: string): Dynamic => registry.getService(`xmtp.backend.v1.${name}Service`);

export function connectClient(baseUrl: string): Dynamic {
  const transport = createGrpcWebTransport({ baseUrl });
  return { ...createClient(service("Publish"), transport), ...createClient(service("Query"), transport) };
}

/** The topic and inner bytes of a payload. A group message that is not MLS starts with its 16-byte group id. */
function route({ case: kind, value }: Dynamic): [topic: Buffer, data: Uint8Array] {
  if (kind === "welcomeMessage")
    return [
      Buffer.of(1, ...value.version.value.installationKey),
      value.version.value.data ?? value.version.value.welcomePointer,
    ];
  if (kind === "keyPackage") {
    const data = value.keyPackageTlsSerialized;
    return [Buffer.of(3, ...decodeKeyPackage(data, 0)[0].leafNode.signaturePublicKey), data];
  }
  const { data } = value;
  return [
    Buffer.of(0, ...(data[0] === 0 && data[1] === 1 ? data.subarray(5, 5 + data[4]) : data.subarray(0, 16))),
    data,
  ];
}

export class ConnectBackend {
  url = "";
  readonly rows: Dynamic[] = [];
  readonly calls: { method: string; request: Dynamic; atMs: number }[] = [];
  /** Runs before each call, and may throw a `ConnectError`. */
  before: (method: string, request: Dynamic, headers: Headers) => unknown = () => undefined;
  /** Runs before rows are returned, which for a publish is after they were stored. */
  after: (method: string, rows: Dynamic[]) => unknown = () => undefined;
  /** Answers in place of Connect when it returns a truthy value. */
  raw: (method: string, response: ServerResponse) => unknown = () => false;
  /** While true, open streams stay open and deliver nothing. */
  isMuted = false;
  #sequence = 0n;
  readonly #events = new EventEmitter().setMaxListeners(0);
  readonly #server = createServer((request, response) => this.#serve(request, response));
  readonly #router = createConnectRouter({
    interceptors: [
      (next) => async (call) => {
        if (!call.stream) await this.#begin(call.method.name, call.message, call.header);
        return next(call);
      },
    ],
  })
    .service(service("Publish"), {
      publish: ({ envelopes }) => {
        const rows = envelopes.map((envelope) => this.#store(envelope));
        this.after("Publish", rows);
        return { envelopeMetas: rows.map(({ meta }) => meta) };
      },
    })
    .service(service("Query"), {
      query: ({ queries, limit }) => {
        const rows = this.#read(queries);
        const envelopes = rows.slice(0, limit || 100);
        this.after("Query", envelopes);
        return { envelopes, continuation: { hasMore: rows.length > envelopes.length } };
      },
      queryNewest: ({ topics }) => ({
        results: topics.flatMap((topic) =>
          this.#read([{ topic }])
            .slice(-1)
            .map((row) => ({ topic, ...row })),
        ),
      }),
    })
    .service(service("Subscription"), { subscribeStatic: (request, context) => this.#subscribe(request, context) });

  async start(): Promise<this> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
    return this;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  /** Deletes rows, as retention does. */
  lose(isLost: (row: Dynamic) => boolean): void {
    this.rows.splice(0, this.rows.length, ...this.rows.filter((row) => !isLost(row)));
  }

  /** Returns a function that restores the present rows and sequence, and breaks every connection. */
  backup(): () => void {
    const [rows, sequence] = [[...this.rows], this.#sequence];
    return () => {
      this.rows.splice(0, this.rows.length, ...rows);
      this.#sequence = sequence;
      this.#server.closeAllConnections();
    };
  }

  callsOf(method: string) {
    return this.calls.filter((call) => call.method === method);
  }

  #begin(method: string, request: Dynamic, headers: Headers): unknown {
    this.calls.push({ method, request, atMs: performance.now() });
    return this.before(method, request, headers);
  }

  #store(envelope: Dynamic): Dynamic {
    const [topic, data] = route(envelope.payload);
    const hash = createHash("sha256")
      .update(topic)
      .update(data)
      .update(envelope.payload.value.version?.value.welcomeMetadata ?? "")
      .digest();
    const duplicate = this.rows.find(({ meta }) => hash.equals(meta.messageHash.hash.value));
    if (duplicate) return duplicate;
    const cursor = { sequenceId: ++this.#sequence };
    this.rows.push({
      envelope,
      meta: {
        topic: { topic },
        cursor,
        serverNs: BigInt(Date.now()) * 1_000_000n,
        messageHash: { hash: { case: "sha256", value: hash } },
      },
    });
    this.#events.emit("row");
    return this.rows.at(-1);
  }

  #read(queries: Dynamic[], after = 0n): Dynamic[] {
    return this.rows
      .slice(this.rows.findLastIndex(({ meta }) => meta.cursor.sequenceId <= after) + 1)
      .filter(({ meta }) =>
        queries.some(
          ({ topic, cursor }) =>
            meta.topic.topic.equals(topic.topic) && meta.cursor.sequenceId > (cursor?.sequenceId ?? 0n),
        ),
      );
  }

  async *#subscribe(request: Dynamic, { signal, requestHeader }: Dynamic) {
    await this.#begin("SubscribeStatic", request, requestHeader);
    const targets = request.topics.map(({ topic }) => ({
      topic,
      throughSequenceId: this.#read([{ topic }]).at(-1)?.meta.cursor.sequenceId,
    }));
    yield { response: { case: "started", value: { keepaliveIntervalMs: 3_600_000, targets } } };
    for (let from = 0n; ; ) {
      while (from === this.#sequence || this.isMuted) await once(this.#events, "row", { signal });
      const envelopes = this.#read(request.topics, from);
      from = this.#sequence;
      this.after("SubscribeStatic", envelopes);
      yield { response: { case: "messages", value: { envelopes } } };
    }
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    response.setHeader("access-control-allow-origin", "*").setHeader("access-control-expose-headers", "*");
    // These are all the headers that the manual tells operators to allow.
    response.setHeader("access-control-allow-headers", "content-type, authorization, x-app-version, x-grpc-web");
    const handler = this.#router.handlers.find(({ requestPath }) => requestPath === request.url);
    if (request.method === "OPTIONS" || !handler) return response.end();
    if (this.raw(handler.method.name, response)) return;
    const gone = new AbortController();
    response.on("close", () => gone.abort());
    const header = new Headers(request.headers as Record<string, string>);
    const answer = await handler({
      httpVersion: "1.1",
      method: "POST",
      url: this.url + request.url,
      header,
      body: request,
      signal: gone.signal,
    });
    response.writeHead(answer.status, Object.fromEntries(answer.header));
    for await (const chunk of answer.body ?? []) response.write(chunk);
    return response.end();
  }
}
