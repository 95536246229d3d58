/// <reference types="node" />
import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import { FOREVER_MS } from "../admin/base/config.js";
import { invalid } from "../common/arguments.js";
import { isLoopback } from "../common/http.js";
import { DEV_FOLDER, defaultDevFolder } from "../node/defaults.js";
import { onLauncherExit } from "./launcher.js";

export const USAGE = `remuda dev [OPTIONS]
  Starts a provider for development. Everybody who can reach it gets full access, as the user "developer".

  --port PORT           default 8339; 0 takes a free port
  --listen HOST:PORT    default 127.0.0.1:8339
  --data FOLDER         default ${DEV_FOLDER}, or the folder of an earlier release
  --pages FOLDER        static files; default the current folder, if it has an index.html
  --class fast|standard the class of a new data folder's stream; default fast
  --no-encrypted        lets the provider read a new data folder's stream, as --writer does
  --encrypted           fails unless the stream is encrypted
  --retention-ms MS     lets the records of a new data folder's stream expire
  --control             enables the fault and lie routes of remuda/testing

  It also takes the stream options of remuda-dev-provider, such as --writer.
  With --writer, --control, --lie or --no-ranges, a new data folder's stream has no authors.
  With the platform package it also serves gRPC-Web topics, Watchtower and BPS, and takes their options.`;

const OPTIONS = {
  port: { type: "string" },
  listen: { type: "string", default: "127.0.0.1:8339" },
  data: { type: "string" },
  pages: { type: "string" },
  "no-encrypted": { type: "boolean" },
  "stop-on-stdin-close": { type: "boolean" },
} as const;

export async function run(args: string[]): Promise<never> {
  const { tokens, values: all } = parseArgs({
    args,
    options: { ...OPTIONS, class: { type: "string" }, writer: { type: "string" } },
    strict: false,
    tokens: true,
  });
  const own = tokens.flatMap((token) => {
    if (token.kind !== "option" || !(token.name in OPTIONS)) return [];
    return token.inlineValue === false ? [token.index, token.index + 1] : [token.index];
  });
  const { values } = parseArgs({ args: args.filter((_, index) => own.includes(index)), options: OPTIONS });
  const [, hostname, listenPort] = /^(.+):(\d+)$/.exec(values.listen) ?? [];
  if (!hostname) throw invalid("--listen", "HOST:PORT", values.listen);
  const port = values.port ?? listenPort ?? "";
  if (!/^\d+$/.test(port) || Number(port) > 65_535) throw invalid("--port", "from 0 to 65535", port);
  const pages = values.pages ?? (existsSync("index.html") && isLoopback(hostname) ? "." : undefined);
  if (pages && !existsSync(pages)) throw invalid("--pages", "an existing folder", pages);
  if (all.encrypted && Number(all.writer) > 0)
    throw new Error("The writer has no key for an encrypted stream. Leave out --writer.");
  if (all.encrypted && values["no-encrypted"]) throw new Error("Pass only one of --encrypted and --no-encrypted.");
  if (!isLoopback(hostname)) {
    console.error(`WARNING: DEMO MODE IS LISTENING ON ${hostname}, WHICH OTHER MACHINES CAN REACH.`);
    console.error(
      "WARNING: Anyone who connects gets full access and every key. See docs/operate/self-hosting.md for real data.",
    );
  }

  const data = values.data ?? defaultDevFolder();
  const { startDevServer } = await import("../dev/server.js");
  const forwarded = args.filter((_, index) => !own.includes(index));
  // The provider applies both only to a new data folder.
  if (!all.encrypted && !values["no-encrypted"] && !(Number(all.writer) > 0)) forwarded.push("--encrypted");
  if (all["retention-ms"] === undefined) forwarded.push(`--retention-ms=${FOREVER_MS}`);
  const builtIn = Number(all.writer) > 0 ? "writer" : ["control", "lie", "no-ranges"].find((name) => name in all);
  const builtInOption = builtIn && `--${builtIn}`;
  const server = await startDevServer({
    hostname,
    port: Number(port),
    data,
    pages,
    arguments: forwarded,
    builtInOption,
  });
  const stopped = new Promise<unknown>((resolve) => {
    process.once("SIGINT", resolve).once("SIGTERM", resolve);
    onLauncherExit(() => resolve(null));
    if (values["stop-on-stdin-close"]) process.stdin.once("end", resolve).resume();
  });
  const stream = `${server.isEncrypted ? "an encrypted" : "an unencrypted"} ${server.class} stream`;
  const isOtherEncryption = server.isEncrypted ? values["no-encrypted"] : all.encrypted;
  if ((all.class ?? server.class) !== server.class || isOtherEncryption) {
    console.error(`remuda: ${data} already holds ${stream}. Pass another --data to start a different one.`);
    await server.stop();
    process.exit(3);
  }
  console.log(`remuda dev listening on ${server.url}\nIt serves ${stream} from ${data}. Press Ctrl-C to stop.`);
  try {
    await Promise.race([stopped, server.ended]);
    await server.stop();
  } catch (thrown) {
    // The open port would keep the process alive.
    console.error(`remuda: ${(thrown as Error).message}`);
    process.exit(3);
  }
  process.exit(0);
}
