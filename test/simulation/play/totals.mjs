/** Faults that depend on the state of a run, so that a change to the product could silently stop them from occurring. */
const REQUIRED_FAULTS = {
  cluster: ['flipped bit in an active segment', 'flipped bit in a closed segment'],
  system: [
    'partitions added',
    'topic re-created',
    'offsets expired',
    'blocked event loop',
    'flipped bit in a closed segment',
  ],
};
const SEEDS_FOR_ALL_FAULTS = 100;

/** What was played, area by area, and what did not hold. */
export class Totals {
  #areas = new Map();
  /** By simulation, how often each named fault took effect. */
  #injected = new Map();
  /** One line each, which plays the seed again. */
  failures = [];

  add({ area, seed, steps }, { faults, events, virtualMs, acknowledged, injected = {} }, tookMs) {
    const counts = this.#injected.get(area) ?? {};
    this.#injected.set(area, counts);
    for (const [name, count] of Object.entries(injected)) counts[name] = (counts[name] ?? 0) + count;
    const sum = this.#areas.get(area) ?? { seeds: 0, failed: 0, events: 0, virtualMs: 0, acknowledged: 0, tookMs: 0 };
    this.#areas.set(area, sum);
    sum.seeds += 1;
    sum.events += events;
    sum.virtualMs += virtualMs;
    sum.acknowledged += acknowledged;
    sum.tookMs += tookMs;
    if (faults.length === 0) return undefined;
    sum.failed += 1;
    const stepsSaid = steps === undefined ? '' : `STEPS=${steps} `;
    const line = `SEED=${seed} ${stepsSaid}npm run test:sim -- ${area} # ${faults[0].split('\n').slice(0, 3).join(' ')}`;
    this.failures.push(line);
    return line;
  }

  tookMs(area) {
    return this.#areas.get(area)?.tookMs ?? 0;
  }

  /** Areas that played seeds, and in which nobody was told anything: their green says nothing. */
  get empty() {
    return [...this.#areas].filter(([, { seeds, acknowledged }]) => acknowledged < seeds).map(([area]) => area);
  }

  /** The required faults that never took effect, in simulations that ran enough seeds to expect all of them. */
  get missingFaults() {
    return Object.entries(REQUIRED_FAULTS)
      .filter(([area]) => this.#areas.get(area)?.seeds >= SEEDS_FOR_ALL_FAULTS)
      .flatMap(([area, names]) =>
        names.filter((name) => !this.#injected.get(area)[name]).map((name) => `${area}: ${name}`),
      );
  }

  get seeds() {
    return [...this.#areas.values()].reduce((sum, { seeds }) => sum + seeds, 0);
  }

  get table() {
    const rows = [...this.#areas].map(([area, { seeds, failed, events, virtualMs, acknowledged, tookMs }]) => {
      const figures = [
        `${seeds} seeds`,
        `${failed} failed`,
        `${(events / 1e6).toFixed(2)} M events`,
        `${(virtualMs / 3.6e6).toFixed(1)} virtual hours`,
        `${acknowledged} acknowledged`,
        `${Math.round(tookMs / 1000)} s`,
      ];
      return `${area.padEnd(11)}${figures.map((figure) => figure.padStart(16)).join('  ')}`;
    });
    for (const [area, counts] of this.#injected) {
      const faults = Object.entries(counts).map(([name, count]) => `${name} (${count})`);
      if (faults.length > 0) rows.push(`faults in ${area}: ${faults.join(', ')}`);
    }
    return rows.join('\n');
  }
}
