/// <reference types="node" />
/** Reads a PostgreSQL URL, the `PG…` variables and the password file as libpq and the provider's `--database` do. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { unescape as decode } from "node:querystring";

type Parameters = Record<string, string | undefined>;

/** The options of one `pg` pool. */
export interface Connection {
  host: string;
  port: number;
  user: string | undefined;
  database: string | undefined;
  password(): string;
  ssl: false | Record<string, unknown>;
  /** The ways in which the server may authenticate the client. Undefined allows all. */
  authentications: string[] | undefined;
  [option: string]: unknown;
}

const VARIABLES = {
  host: "PGHOST",
  hostaddr: "PGHOSTADDR",
  port: "PGPORT",
  dbname: "PGDATABASE",
  user: "PGUSER",
  password: "PGPASSWORD",
  passfile: "PGPASSFILE",
  options: "PGOPTIONS",
  application_name: "PGAPPNAME",
  connect_timeout: "PGCONNECT_TIMEOUT",
  channel_binding: "PGCHANNELBINDING",
  require_auth: "PGREQUIREAUTH",
  requirepeer: "PGREQUIREPEER",
  gssencmode: "PGGSSENCMODE",
  sslmode: "PGSSLMODE",
  sslrootcert: "PGSSLROOTCERT",
  sslcert: "PGSSLCERT",
  sslkey: "PGSSLKEY",
  sslcertmode: "PGSSLCERTMODE",
  sslcrl: "PGSSLCRL",
  sslcrldir: "PGSSLCRLDIR",
  ssl_min_protocol_version: "PGSSLMINPROTOCOLVERSION",
  ssl_max_protocol_version: "PGSSLMAXPROTOCOLVERSION",
};
const URL_PARTS = /^postgres(?:ql)?:\/\/(?:([^:@/]*)(?::([^/]*))?@)?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/is;
const ENDPOINT = /^(?:\[(.*)\]|([^:]*)):?(.*)$/;
/** By `sslmode`: whether each attempt uses TLS. `no-verify` is the `pg` package's own mode. */
const ATTEMPTS = new Map([
  ["disable", [false]],
  ["allow", [false, true]],
  ["prefer", [true, false]],
  ...["require", "no-verify", "verify-ca", "verify-full"].map((mode): [string, boolean[]] => [mode, [true]]),
]);
const CONNECT_TIMEOUT_S = 10;
const LOOKS_LIKE_SECURITY = /ssl|tls|auth|cert|binding|gss|krb|crypt|secur|verif|peer|scram|require|trust/i;
/** The security settings that are honoured, with their values. `sslmode` and `require_auth` have checks of their own. */
const SECURITY = new Map<string, RegExp>([
  ...[
    "sslmode",
    "require_auth",
    "sslrootcert",
    "sslcert",
    "sslkey",
    "sslpassword",
    "sslcrl",
    "sslcrldir",
    "krbsrvname",
    "gsslib",
  ].map((name): [string, RegExp] => [name, /^/]),
  ["channel_binding", /^(disable|prefer|require)$/],
  ["gssencmode", /^(disable|prefer)$/],
  ["gssdelegation", /^0$/],
  ["sslcertmode", /^(disable|allow)$/],
  ["sslcompression", /^0$/],
  ["sslnegotiation", /^(postgres|direct)$/],
  ["sslsni", /^1$/],
  ["ssl_min_protocol_version", /^TLSv1(\.[123])?$/i],
  ["ssl_max_protocol_version", /^TLSv1\.[23]$/i],
]);
const METHODS = ["password", "md5", "gss", "sspi", "scram-sha-256", "oauth", "none"];
/** SCRAM with channel binding. */
const BOUND = "scram-sha-256-plus";

export function isLocalHost(host: string): boolean {
  return /^(localhost|127(\.\d+){3}|::1)$|^\//i.test(host);
}

/** The ways to connect, in the order in which to try them. No error has the password. */
export function connectionsOf(url: string, environment: Parameters = process.env): Connection[] {
  const values = parse(url, environment);
  if (values.service) throw new Error("`service` is not supported; put its settings in the URL");
  checkSecurity(values);
  const [addresses, ports] = [values.hostaddr?.split(",") ?? [], values.port?.split(",") ?? []];
  const hosts = (values.host ?? values.hostaddr ?? "").split(",").map((host) => host || "localhost");
  if (![0, hosts.length].includes(addresses.length) || ![0, 1, hosts.length].includes(ports.length))
    throw new Error("give each host one port and at most one hostaddr");
  if (ports.some((port) => !/^\d{0,5}$/.test(port) || Number(port) > 65_535))
    throw new Error("a port is not a number; use postgres://USER@HOST:PORT/DATABASE");
  const isLocal = [...hosts, ...addresses].every(isLocalHost);
  const mode = values.sslmode ?? (isLocal && !values.sslrootcert ? "allow" : "verify-full");
  const attempts = ATTEMPTS.get(mode);
  if (!attempts) throw new Error(`sslmode is allow, prefer, require, verify-ca, verify-full or disable, not ${mode}`);
  const user = values.user ?? environment.USER ?? environment.USERNAME;
  const database = values.dbname ?? user;
  return hosts.flatMap((name, index) => {
    const port = Number((ports.length > 1 ? ports[index] : ports[0]) || 5432);
    const host = addresses[index] ?? name;
    const isSocket = host.startsWith("/");
    const stored = (as: string): string | undefined => storedPassword(values, [as, String(port), database, user]);
    return (isSocket ? [false] : attempts).map((usesTls) => ({
      ...{ host, port, user, database },
      password: () => values.password ?? stored(name) ?? (isSocket ? stored("localhost") : undefined) ?? "",
      ssl: usesTls && tlsOptions(values, mode, name),
      options: values.options,
      application_name: values.application_name ?? values.fallback_application_name,
      statement_timeout: values.statement_timeout,
      sslnegotiation: usesTls ? values.sslnegotiation : undefined,
      enableChannelBinding: values.channel_binding !== "disable",
      authentications: authenticationsOf(values),
      keepAlive: values.keepalives !== "0",
      connectionTimeoutMillis: 1_000 * (Number(values.connect_timeout) || CONNECT_TIMEOUT_S),
    }));
  });
}

function checkSecurity(values: Parameters): void {
  for (const [name, value] of Object.entries(values)) {
    if (value === undefined) continue;
    const accepted = SECURITY.get(name);
    if (accepted && !accepted.test(value)) throw new Error(`${name}=${value} is not supported`);
    if (!accepted && LOOKS_LIKE_SECURITY.test(name))
      throw new Error(`\`${name}\` looks like a security setting, and is not supported; correct or remove it`);
    if (!/password$/.test(name) && /[?&;#](ssl\w*|channel_binding|require\w+)=/i.test(value))
      throw new Error(
        `\`${name}\` has a security setting in its value; start the parameters with ? and join them with &`,
      );
  }
}

function authenticationsOf({ require_auth: required, channel_binding: binding }: Parameters): string[] | undefined {
  if (required === undefined) return binding === "require" ? [BOUND] : undefined;
  const [listed, prefix] = [required.split(","), required.startsWith("!") ? "!" : ""];
  if (!listed.every((entry) => METHODS.some((method) => prefix + method === entry)))
    throw new Error(`require_auth lists some of ${METHODS.join(", ")}, all with or all without a leading !`);
  const allowed = prefix ? METHODS.filter((method) => !listed.includes(prefix + method)) : listed;
  return [...(binding === "require" ? [] : allowed), ...(allowed.includes("scram-sha-256") ? [BOUND] : [])];
}

/** The query wins over the rest of the URL, and that over the environment. */
function parse(url: string, environment: Parameters): Parameters {
  const [, user, password, endpoints = "", dbname, query = ""] = URL_PARTS.exec(url) ?? [];
  const parts = endpoints.split(",").map((endpoint) => ENDPOINT.exec(endpoint) ?? []);
  const [host, port] = [parts.map((part) => part[1] ?? part[2]).join(), parts.map((part) => part[3]).join()];
  const values: Parameters = {};
  for (const [name, variable] of Object.entries(VARIABLES)) values[name] = environment[variable] || undefined;
  const given = query.split("&").map((parameter) => parameter.split(/=(.*)/s));
  for (const [name = "", value = ""] of [...Object.entries({ user, password, host, port, dbname }), ...given]) {
    if (/[^,]/.test(value)) values[decode(name)] = decode(value);
    else if (LOOKS_LIKE_SECURITY.test(name) && !query.includes(`${name}=`)) throw new Error(`\`${name}\` has no value`);
  }
  // The older switches never weaken an `sslmode`.
  for (const name of ["ssl", "requiressl"]) {
    const [value, isStrict] = [values[name], ATTEMPTS.get(values.sslmode ?? "")?.every(Boolean)];
    delete values[name];
    if (value === undefined) continue;
    if (/^(0|false)$/i.test(value)) values.sslmode ??= "prefer";
    else if (!/^(1|true|on|yes|require|no-verify)$/i.test(value))
      throw new Error(`${name}=${value} is not supported; use sslmode`);
    else if (!isStrict) values.sslmode = "require";
  }
  return values;
}

function tlsOptions(values: Parameters, mode: string, host: string): Record<string, unknown> {
  const read = (name: string, fallback: string): Buffer | undefined => {
    const standard = join(homedir(), ".postgresql", fallback);
    const file = values[name] ?? (existsSync(standard) ? standard : undefined);
    return file === undefined ? undefined : readFileSync(file);
  };
  const usesSystem = values.sslrootcert === "system";
  const ca = usesSystem ? undefined : read("sslrootcert", "root.crt");
  const cert = values.sslcertmode === "disable" ? undefined : read("sslcert", "postgresql.crt");
  const folder = values.sslcrldir;
  const listed = folder ? readdirSync(folder).map((name) => readFileSync(join(folder, name))) : [];
  const version = (given = ""): string | undefined => /^tlsv(1\.[23])$/i.exec(given)?.[1]?.replace(/^/, "TLSv");
  // Anyone can get a certificate from a public authority, so only the name proves anything there.
  const checksName = mode === "verify-full" || !ca;
  const rejectUnauthorized = mode !== "no-verify" && (ca !== undefined || usesSystem || mode.startsWith("verify"));
  if (!rejectUnauthorized && (values.sslcrl ?? folder))
    throw new Error("a revocation list needs a check of the certificate; use sslmode=verify-full");
  return {
    ...(ca && { ca }),
    ...(cert && { cert, key: read("sslkey", "postgresql.key"), passphrase: values.sslpassword }),
    crl: [read("sslcrl", "root.crl") ?? [], listed].flat(),
    minVersion: version(values.ssl_min_protocol_version),
    maxVersion: version(values.ssl_max_protocol_version),
    rejectUnauthorized,
    checkServerIdentity: (_: string, certificate: import("node:tls").PeerCertificate) =>
      checksName ? process.getBuiltinModule("node:tls").checkServerIdentity(host, certificate) : undefined,
  };
}

/** Each line of the file is `host:port:database:user:password`, and `*` matches any value. */
function storedPassword({ passfile = join(homedir(), ".pgpass") }: Parameters, wanted: unknown[]): string | undefined {
  const status = statSync(passfile, { throwIfNoEntry: false });
  if (!status) return undefined;
  if (process.platform !== "win32" && status.mode & 0o077)
    throw new Error(`the password file ${passfile} is ignored, because others can read it; run chmod 600`);
  for (const line of readFileSync(passfile, "utf8").split(/\r?\n/)) {
    const fields = Array.from(`${line}:`.matchAll(/((?:\\.|[^:])*):/g), ([, field = ""]) =>
      field.replace(/\\(.)/g, "$1"),
    );
    const matches = wanted.every((value, index) => fields[index] === "*" || fields[index] === value);
    if (matches && fields.length > wanted.length) return fields[wanted.length];
  }
  return undefined;
}
