import { fileURLToPath } from "node:url";

// Next would otherwise take the checkout around this project for its root.
const outputFileTracingRoot = fileURLToPath(new URL("..", import.meta.url));

export default { output: "standalone", outputFileTracingRoot, experimental: { cpus: 1 } };
