/** The `large-documents` fixture: a provider with the records and the snapshot of each large document. */
import { SHAPES, type ShapeName } from "../pages/release/large-shapes.js";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import type { Deploy } from "./deployment.js";
import { startAccessServer, team } from "./host.js";
import { createTeam } from "./team-stream.js";

export const SHAPE_NAMES = Object.keys(SHAPES) as ShapeName[];

export type LargeDocumentsExpected = Record<string, { parts: number; digest: string }>;

/** Ciphertext does not compress. The stream is therefore not encrypted, and the browser's storage is not saved. */
export async function captureLargeDocuments(fixture: string, deploy: Deploy): Promise<void> {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const host = await deployment.host();
  await createTeam(deployment, "--no-encrypted --no-authors");
  await startAccessServer(deployment);
  const large = await deployment.large();
  const expected: LargeDocumentsExpected = {};
  for (const name of SHAPE_NAMES) {
    expected[name] = await large.write(team("alice"), name, 0, SHAPES[name].parts);
    expect(await large.read(team("reader"), name)).toEqual({ ...expected[name], parts: SHAPES[name].parts });
  }
  await host.end("SIGTERM");
  deployment.save(fixture, ["owner", "provider"], expected);
}
