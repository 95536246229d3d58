/** How far a restore has come, by the stored bytes of its tenants. The estimate is only shown, and decides nothing. */
import type { CopyProgress, StreamUsage } from "../admin.js";

/** About what the provider counts for a record beside its payload. */
const RECORD_OVERHEAD = 300;
/** An empty tenant takes about as long as this many bytes of records. */
const TENANT_BYTES = 50_000;
/** Each record is copied, and then read back, which is quicker. */
const SHARES: Record<CopyProgress["step"], number> = { copy: 0.8, verify: 0.2, documents: 1, files: 1 };

export class RestoreProgress {
  readonly #tenants = new Map<string, { bytes: number; steps: Map<string, number>; isDone: boolean }>();

  add(name: string, usage: StreamUsage | undefined): void {
    const { recordBytes = 0, snapshotBytes = 0, archiveBytes = 0, fileBytes = 0 } = usage ?? {};
    const bytes = TENANT_BYTES + recordBytes + snapshotBytes + archiveBytes + fileBytes;
    this.#tenants.set(name, { bytes, steps: new Map(), isDone: false });
  }

  advance(name: string, { step, count, bytes }: CopyProgress): void {
    const steps = this.#tenants.get(name)?.steps;
    steps?.set(step, Math.max(steps.get(step) ?? 0, SHARES[step] * (bytes + count * RECORD_OVERHEAD)));
  }

  finish(name: string): void {
    const tenant = this.#tenants.get(name);
    if (tenant) tenant.isDone = true;
  }

  describe(elapsedMs: number): string {
    const tenants = [...this.#tenants.values()];
    const total = sum(tenants.map(({ bytes }) => bytes));
    const done = sum(
      tenants.map((it) => (it.isDone ? it.bytes : Math.min(sum([...it.steps.values()]), it.bytes - TENANT_BYTES))),
    );
    const counts = `${tenants.filter(({ isDone }) => isDone).length} of ${tenants.length} tenants`;
    // The first records include the time to connect.
    if (100 * done <= total) return `Progress: 0%, ${counts}.`;
    const seconds = Math.ceil((elapsedMs * (total - done)) / done / 1_000);
    const left = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
    return `Progress: ${Math.floor((100 * done) / total)}%, ${counts}, about ${left} left.`;
  }
}

function sum(values: number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
