/** Every code block of the package's documentation runs as it stands, and does what it says. */
import { exec } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Story, Tell } from "../pages/documentation.js";
import { commands, moduleOf, scripts } from "../support/documentation.js";
import { PAGES } from "../support/pages.js";
import { ROOT } from "../support/root.js";
import { expect, test } from "../support/test.js";

declare const tell: Tell;

/** What each story runs, and what its provider is started with beside the rest. */
const STORIES: Record<Story, { blocks: string[]; more?: string[]; batchMs?: number }> = {
  intro: { blocks: ["docs-connecting-1"] },
  unordered: { blocks: ["docs-records-1", "docs-records-2"] },
  live: { blocks: ["docs-records-3"], batchMs: 500 },
  void: { blocks: ["docs-records-4"], batchMs: 1_000 },
  keys: { blocks: ["docs-encryption-1"], more: ["--encrypted"] },
  snapshots: { blocks: ["docs-history-2", "docs-history-4"] },
  gap: { blocks: ["docs-history-3"], more: ["--no-ranges"] },
  groups: { blocks: ["docs-groups-1", "docs-groups-2", "docs-groups-3"], more: ["--class", "standard"] },
  paging: { blocks: ["docs-history-1"], more: ["--class", "standard"] },
  files: { blocks: ["docs-files-1", "docs-files-2", "docs-files-3"] },
  presence: { blocks: ["docs-presence-1", "docs-presence-2"], more: ["--class", "standard", "--encrypted"] },
  deadLetters: { blocks: ["docs-groups-4"], more: ["--class", "standard"] },
  audits: { blocks: ["docs-auditing-4"] },
  feeds: { blocks: ["docs-watchtower-1"] },
  broadcasts: { blocks: ["docs-bps-1"] },
  topics: { blocks: ["docs-streaming-1", "docs-streaming-2", "docs-streaming-3"] },
  mls: { blocks: ["docs-mls-1", "docs-mls-2"] },
  errors: { blocks: ["docs-errors-1"], more: ["--max-lanes", "12"] },
  loading: { blocks: ["docs-install-3", "docs-install-4"] },
  auditing: { blocks: ["docs-auditing-1", "docs-auditing-2", "docs-auditing-3"], more: ["--class", "standard"] },
  observing: { blocks: ["docs-observe-1"] },
  hooks: { blocks: ["docs-react-1", "docs-react-2"] },
  storage: { blocks: ["docs-storage-1", "docs-storage-2", "docs-storage-3"] },
  testing: { blocks: ["docs-testing-1"] },
  yjs: { blocks: ["docs-yjs-1", "docs-yjs-2"] },
  documentSnapshots: { blocks: ["docs-snapshots-1", "docs-yjs-3", "docs-yjs-4"] },
};

/** An audit file with a finding. */
function lyingFile(): string {
  const { vectors } = JSON.parse(readFileSync(join(ROOT, "vectors/audit.json"), "utf8")) as {
    vectors: { in: { file: string }; expect: { ok: { findings: { item: number | null; code: string }[] } } }[];
  };
  const found = vectors.find(({ expect: { ok } }) => ok.findings[0]?.item != null && ok.findings[0].code.startsWith("verify/"));
  return found!.in.file;
}

test("each block is in a story", () => {
  const told = Object.values(STORIES).flatMap(({ blocks }) => blocks);
  expect(told.sort()).toEqual(scripts.map(({ name }) => moduleOf(name)).sort());
});

for (const [story, { blocks, more = [], batchMs = 50 }] of Object.entries(STORIES)) {
  test(`${blocks.join(" and ")}: ${story}`, async ({ page, provide }) => {
    const provider = await provide({ writer: 0, control: true, batchMs, more, pages: PAGES });
    await page.exposeFunction("restart", async () => {
      await provider.end("SIGKILL");
      await provider.start();
    });
    await page.goto(`${provider.url}/documentation.html`);
    const ran = await page.evaluate(([story, file]) => tell(story, file), [story as Story, story === "audits" ? lyingFile() : ""] as const);
    expect(ran.sort()).toEqual(blocks);
  });
}

/** Commands that `cargo xtask pack` runs, since they need the package as it is published. */
const PACKED = ["docs-install-1", "docs-install-2"];

test("the commands of the README do what they say", async ({ provide }) => {
  const lines = commands.filter(({ name }) => !PACKED.includes(moduleOf(name))).flatMap(({ code }) => code.trim().split("\n"));
  expect(lines).toHaveLength(3);
  const provider = await provide({ writer: 20 });
  const folder = mkdtempSync(join(tmpdir(), "remuda-commands-"));
  try {
    const { publicKey, privateKey } = generateKeyPairSync("ed25519");
    const holderKey = publicKey.export({ format: "der", type: "spki" }).subarray(-32).toString("hex");
    const headers = { "content-type": "application/json" };
    const answer = await fetch(`${provider.url}/demo/grant`, { method: "POST", headers, body: JSON.stringify({ holderKey }) });
    const { grant } = (await answer.json()) as { grant: string };
    const { streamId, context, endpoint } = (await (await fetch(`${provider.url}/demo/info`)).json()) as Record<string, string>;
    writeFileSync(join(folder, "grant.bin"), Buffer.from(grant, "hex"));
    writeFileSync(join(folder, "holder.pem"), privateKey.export({ format: "pem", type: "pkcs8" }));
    writeFileSync(join(folder, "recording.audit"), Buffer.from(lyingFile(), "base64"));

    const run = async (line: string) => {
      const command = line.replace("npx remuda", `node ${join(ROOT, "pkg/bin/remuda.mjs")}`);
      const { stdout, code } = await promisify(exec)(command, { cwd: folder }).then(
        ({ stdout }) => ({ stdout, code: 0 }),
        ({ stdout, code }: { stdout: string; code: number }) => ({ stdout, code }),
      );
      return [code, stdout] as const;
    };
    const [audit, inspect, tail] = lines as [string, string, string];
    expect(await run(audit)).toEqual([1, expect.stringMatching(/^verdict: violations/)]);
    expect(await run(inspect.replace("--item 7", "--item 1"))).toEqual([0, expect.stringMatching(/.{20}/)]);
    const given = tail.replace("https://node.example", provider.url).replace("…", streamId!).replace("…", context!);
    // It follows for as long as it is let.
    expect(await run(`${given} --endpoint ${endpoint} --count 2`)).toEqual([0, expect.stringMatching(/ full-batch /)]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
