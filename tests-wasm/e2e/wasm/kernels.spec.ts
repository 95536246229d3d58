/** The shipped SIMD kernels in each engine. `browser.spec.ts` runs the same vectors without them. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { ENGINES } from "../../support/machine.mjs";
import { servePackage } from "../support/package.js";
import { ROOT } from "../support/root.js";
import { VECTOR_FILES } from "../support/vector-files.js";
import { DrivenBrowser } from "../support/webdriver.js";

const GLUE = process.env.REMUDA_VECTORS_GLUE ?? "";
const vectorFile = (name) => readFileSync(join(ROOT, "vectors", name), "utf8");

async function run(files) {
  const [glue, simd] = await Promise.all(["/glue.js", "/pkg/dist/common/simd.js"].map((path) => import(path)));
  await glue.default({ module_or_path: "/glue.wasm" });
  const used = new Set();
  await simd.accelerate((kernels) =>
    glue.useKernels({ run: (kernel, ...bytes) => used.add(kernel) && kernels.run(kernel, ...bytes) }),
  );
  const wrong = glue.compareKernels(23);
  let passed = 0;
  for (const file of files) {
    const text = await (await fetch(`/${file}`)).text();
    glue.run_file(text, (line) => (JSON.parse(line).verdict === "pass" ? passed++ : wrong.push(line)));
  }
  return { wrong, passed, kernels: used.size };
}

for (const engine of ENGINES) {
  test(`the kernels match their libraries and pass every vector in ${engine}`, async ({ page }, { outputDir }) => {
    test.setTimeout(600_000);
    const site = await servePackage(async (path) => {
      if (path === "/glue.js") return { type: "text/javascript", text: readFileSync(GLUE) };
      if (path === "/glue.wasm")
        return { type: "application/wasm", text: readFileSync(GLUE.replace(/\.js$/, "_bg.wasm")) };
      return VECTOR_FILES.includes(path.slice(1)) ? { type: "application/json", text: vectorFile(path) } : null;
    });
    const driven = engine === "chromium" ? null : await DrivenBrowser.start(engine, outputDir);
    try {
      const tab = driven ? await driven.open(site.url) : await page.goto(site.url).then(() => page);
      const passed = VECTOR_FILES.reduce((sum, name) => sum + JSON.parse(vectorFile(name)).vectors.length, 0);
      expect(await tab.evaluate(run, VECTOR_FILES)).toEqual({ wrong: [], passed, kernels: 4 });
    } finally {
      await driven?.end();
      await site.close();
    }
  });
}
