// Preloaded into a Node program and its worker threads, to shift their clock.
const { now } = Date;
const offsetMs = Number(process.env.REMUDA_TEST_CLOCK_AHEAD_MS);
Date.now = () => now() + offsetMs;
