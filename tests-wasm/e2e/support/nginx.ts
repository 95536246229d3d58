/** Real nginx on loopback, with TLS and HTTP/2. `--full` installs it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Programs } from "./programs.js";

/** `locations` is the body of its `server` block. */
export async function startNginx(programs: Programs, port: number, locations: string) {
  const { folder } = programs;
  const request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem";
  const made = await programs.run(`${request} -subj /CN=localhost -addext subjectAltName=DNS:localhost`.split(" "));
  expect(made.code, made.stderr).toBe(0);
  const tls = "ssl_certificate cert.pem; ssl_certificate_key key.pem;";
  await runNginx(programs, `server { listen 127.0.0.1:${port} ssl http2; ${tls} ${locations} }`);
  return { certificate: join(folder, "cert.pem"), log: () => readFileSync(join(folder, "access.log"), "utf8") };
}

/** `http` is the body of its `http` block. */
export async function runNginx(programs: Programs, http: string) {
  writeFileSync(
    join(programs.folder, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {}
    http {
      access_log access.log;
      ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path temp;`).join(" ")}
      ${http}
    }`,
  );
  await programs.start([process.env.NGINX, "-p", programs.folder, "-e", "stderr", "-c", "nginx.conf"], /nginx\/\d/);
}
