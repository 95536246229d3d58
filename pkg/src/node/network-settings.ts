/// <reference types="node" />
/** Makes a client's thread reach the network as its process does. */
import type { Agent } from "node:http";
import tls from "node:tls";
import type { WorkerOptions } from "node:worker_threads";

/** Node's network flags that apply to one thread. The others apply to the whole process. */
const FLAG =
  /^--(no-)?(use-env-proxy|dns-result-order|(enable-)?network-family-autoselection|tls-(min|max|keylog)|insecure-http-parser)/;
const TAKES_VALUE = /-(order|timeout|keylog)$/;
const PROXY_VARIABLES = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"].flatMap((name) => [name, name.toLowerCase()]);

/** Node has both calls from 22.19 and 24.5 on. */
const TRUST = tls as {
  getCACertificates?(type: "default"): string[];
  setDefaultCACertificates?(certificates: string[]): void;
};

type Variables = Record<string, string | undefined>;

/** Options for `new Worker`. It inherits no other flag, because `--input-type` or a preload would break it. */
export function networkSettings(): Pick<WorkerOptions, "execArgv" | "env"> {
  const execArgv = process.execArgv.flatMap((given, index, all) => {
    const name = given.replaceAll("_", "-");
    if (!FLAG.test(name)) return [];
    return TAKES_VALUE.test(name) && !name.includes("=") ? all.slice(index, index + 2) : [given];
  });
  const env = { ...process.env };
  if (process.execArgv.includes("--use-system-ca")) env.NODE_USE_SYSTEM_CA = "1";
  const proxy = proxyOf(globalAgent("https")) ?? proxyOf(globalAgent("http"));
  if (!proxy) return { execArgv, env };
  for (const name of PROXY_VARIABLES) delete env[name];
  for (const name of PROXY_VARIABLES) if (proxy[name] !== undefined) env[name] = proxy[name];
  return { execArgv, env: { ...env, NODE_USE_ENV_PROXY: "1" } };
}

/** The certificates that this thread trusts. Undefined where `tls.setDefaultCACertificates` does not exist. */
export function trustedCertificates(): string[] | undefined {
  return TRUST.setDefaultCACertificates && TRUST.getCACertificates?.("default");
}

/** Node keeps that list for each thread. Setting it parses every certificate, so an equal list is not set. */
export function trustCertificates(certificates: string[] | undefined): void {
  if (certificates && certificates.join() !== trustedCertificates()?.join())
    TRUST.setDefaultCACertificates?.(certificates);
}

/** The agent that takes a TLS connection through this thread's proxy, if it has one. Without it, `ws` connects directly. */
export function tunnellingAgent(): Agent | undefined {
  return proxyOf(globalAgent("https")) && globalAgent("https");
}

/** Whether this thread has a proxy for plain HTTP. Node's agent opens no tunnel through that one. */
export function hasPlainProxy(): boolean {
  const { HTTP_PROXY, http_proxy } = proxyOf(globalAgent("http")) ?? {};
  return Boolean(HTTP_PROXY || http_proxy);
}

/** Node sets it for `--use-env-proxy`, `NODE_USE_ENV_PROXY` and `http.setGlobalProxyFromEnv`. */
function proxyOf(agent: Agent): Variables | undefined {
  return (agent as { options?: { proxyEnv?: Variables } }).options?.proxyEnv;
}

/** From Node 22 on, an `import` of these modules loads `fetch`. */
function globalAgent(protocol: "http" | "https"): Agent {
  return (process.getBuiltinModule(`node:${protocol}`) as typeof import("node:http")).globalAgent;
}
