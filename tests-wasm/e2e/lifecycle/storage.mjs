/** Where the provider stores its data: a data folder, or PostgreSQL. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export function replace(folder, source) {
  rmSync(folder, { recursive: true, force: true });
  cpSync(source, folder, { recursive: true });
}

export class Folder {
  flags = ["--data", "data"];

  /** A file size limit stands in for a full disk. */
  fill(isFull, pid) {
    execFileSync("prlimit", ["--pid", `${pid}`, `--fsize=${isFull ? 1 : "unlimited"}:`]);
  }

  restore(backup) {
    replace("data", backup);
  }
}

export class Database {
  constructor(url) {
    this.url = url;
    this.flags = ["--database", url, "--key-file", "provider.key"];
    writeFileSync("provider.key", randomBytes(32).toString("hex"));
  }

  #sql(text) {
    const args = ["-Xq", "-v", "ON_ERROR_STOP=1", "-c", `SET client_min_messages = warning; ${text}`, this.url];
    execFileSync(join(process.env.POSTGRES_BIN, "psql"), args);
  }

  #empty() {
    this.#sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public");
  }

  /** A trigger raises the error of a full disk. */
  fill(isFull) {
    const raise = `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$;
      CREATE TRIGGER fail AFTER INSERT ON remuda_rows EXECUTE FUNCTION fail()`;
    this.#sql(isFull ? raise : "DROP FUNCTION fail CASCADE");
  }

  restore(backup) {
    this.#empty();
    replace("data", backup);
    execFileSync(process.env.REMUDA_PROVIDER, [...this.flags, "--import", "data"], { stdio: "pipe" });
  }
}
