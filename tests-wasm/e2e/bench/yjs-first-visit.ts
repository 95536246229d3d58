/**
 * A first visit to a wiki of 100 pages with an empty cache, at 10 Mbit/s and a round trip of 50 ms.
 * Each side downloads its own code, compressed with Brotli. TCP and TLS handshakes are not delayed.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { manualTexts } from "../../../pkg/test/blocks.js";
import { precompress } from "../../../www/scripts/precompress.js";
import type { FirstVisit } from "../pages/first-visit.js";
import { median } from "../support/measuring.js";
import { test } from "../support/programs.js";
import { compareYjs, type Figures, type Join, type Rounds } from "../support/yjs-peers.js";

declare const firstVisit: FirstVisit;

const LINE = { latencyMs: 50, bitsPerSecond: 10_000_000 };
const PAGES = { pages: "100" };
const ROUNDS = Number(process.env.REMUDA_ROUNDS ?? 7);

const TEXTS = manualTexts();

async function write(texts: string[]): Promise<void> {
  for (const [at, { doc }] of firstVisit.opened.entries()) doc.getText().insert(0, texts[at % texts.length]);
  await Promise.all(firstVisit.opened.map((page) => page.whenSaved()));
}

async function* firstVisits(join: Join): Rounds<Figures> {
  const writer = await join({ parameters: { ...PAGES, write: "" } });
  await writer.run(write, TEXTS);
  await sleep(3_000);
  await writer.page.close();
  const rounds: { firstMs: number; syncedMs: number; completeMs: number; code: number; content: number }[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    yield;
    const { run, page, site, line } = await join({ ...LINE, parameters: PAGES });
    const [firstMs, syncedMs, completeMs] = await run(() =>
      Promise.all([firstVisit.firstPageMs, firstVisit.firstSyncedMs, firstVisit.completeMs()]),
    );
    rounds.push({ firstMs, syncedMs, completeMs, code: site.bytesDown / 1e3, content: line.bytesDown / 1e3 });
    await page.close();
  }
  const middle = (name: keyof (typeof rounds)[number]): number => median(rounds.map((round) => round[name]));
  return {
    "first visit, first page": [middle("firstMs"), "ms"],
    "first visit, first page synced": [middle("syncedMs"), "ms"],
    "first visit, all 100 pages": [middle("completeMs"), "ms"],
    "first visit, code": [middle("code"), "kB"],
    "first visit, documents": [middle("content"), "kB"],
  };
}

test("a first visit", ({ programs }, info) =>
  compareYjs(programs, info, firstVisits, { pageOf: (kind) => `first-visit-${kind}.html`, plugins: [precompress()] }));
