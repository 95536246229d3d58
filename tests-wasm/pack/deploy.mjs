// Checks the systemd unit and the container file of the tarball. No service manager or container engine runs them.
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export async function deploy(tarball, platformTarball) {
  const root = mkdtempSync(join(tmpdir(), "remuda-deploy-"));
  try {
    const unpack = (archive, member) =>
      execFileSync("tar", ["-xzf", archive, "-C", root, "--strip-components=1", member]);
    unpack(tarball, "package/deploy");
    unpack(tarball, "package/docs/operate/self-hosting.md");
    unpack(platformTarball, "package/bin/remuda-provider");
    const read = (path) =>
      readFileSync(join(root, path), "utf8")
        .replaceAll("/usr/local/bin/", `${root}/bin/`)
        .replaceAll("/var/lib/remuda", `${root}/state`);
    mkdirSync(join(root, "state"));
    const [unit, container, manual] = [
      "deploy/remuda-provider.service",
      "deploy/Containerfile",
      "docs/operate/self-hosting.md",
    ].map(read);

    // systemd-analyze exits with 0 after a warning, such as one for a misspelled setting.
    writeFileSync(join(root, "remuda-provider.service"), unit);
    if (process.platform === "linux") {
      const verify = ["verify", "--recursive-errors=no", join(root, "remuda-provider.service")];
      const { error, status, stderr } = spawnSync("systemd-analyze", verify, { encoding: "utf8" });
      assert.deepEqual({ error, status, stderr }, { error: undefined, status: 0, stderr: "" });
    }

    // systemd hands over only the folders that the unit names. A new disk at any other would belong to root.
    const owned = /^StateDirectory=(.*)/m.exec(unit)[1].split(" ");
    const [, disk] = /mount a second disk at `(.*?)`/.exec(manual);
    assert.ok(owned.includes(disk.replace(`${root}/state`, "remuda")), `the unit does not own ${disk}`);

    const flags = /^REMUDA_FLAGS=(.*)/m.exec(manual)[1];
    await serves(`${/^ExecStart=(.*)/m.exec(unit)[1].replace("$REMUDA_FLAGS", flags)} --listen 127.0.0.1:0`.split(" "));
    assert.ok(existsSync(join(root, "state/data/provider.redb")));

    assert.ok(existsSync(join(root, /^COPY (\S+)/m.exec(container)[1])));
    await containerBacksUp(root, container, /^ {2}remuda-provider (--.*)/m.exec(manual)[1].split(" "));
  } finally {
    rmSync(root, { recursive: true });
  }
}

/**
 * Creates the image's folders with its own command. As root, it then runs the provider as the image's user.
 * @type {(root: string, container: string, flags: string[]) => Promise<void>}
 */
async function containerBacksUp(root, container, flags) {
  const [, imageUser] = /^USER (.*)/m.exec(container);
  assert.match(container, new RegExp(`useradd --uid ${imageUser} .* remuda `));
  const uid = process.getuid() || Number(imageUser);
  const [install] = /install --directory .*/.exec(container);
  rmSync(join(root, "state"), { recursive: true });
  chmodSync(root, 0o755);
  // macOS has only the short options.
  const portable = install.replace("--directory --owner remuda --mode", `-d -o ${uid} -m`);
  execFileSync("sh", ["-c", portable]);
  const [, backups] = /^ENV REMUDA_PROVIDER_BACKUPS=(.*)/m.exec(container);
  assert.equal(statSync(backups).uid, uid, "a new volume takes the owner of this folder");
  const entry = JSON.parse(/^ENTRYPOINT (.*)/m.exec(container)[1].replace("0.0.0.0:8339", "127.0.0.1:0"));
  await serves([...entry, ...flags], { REMUDA_PROVIDER_BACKUPS: backups }, uid);
  assert.equal(readdirSync(backups).length, 1);
}

/** The command must answer a health check, write a backup, and exit with 0 after SIGTERM. */
async function serves([program, ...args], variables = {}, uid = undefined) {
  const env = { ...variables, REMUDA_OPERATOR_TOKEN: randomUUID() };
  const child = spawn(program, args, { env, uid, stdio: ["ignore", "pipe", "inherit"] });
  const closed = once(child, "close");
  try {
    const [url] = /http\S+/.exec(await Promise.race([once(child.stdout, "data"), closed])) ?? assert.fail("no address");
    assert.equal((await fetch(`${url}/health`)).status, 200);
    const headers = { authorization: `Bearer ${env.REMUDA_OPERATOR_TOKEN}` };
    const backup = await fetch(`${url}/admin/backups`, { method: "POST", headers });
    assert.ok(backup.ok, await backup.text());
  } finally {
    child.kill("SIGTERM");
  }
  assert.deepEqual(await closed, [0, null]);
}
