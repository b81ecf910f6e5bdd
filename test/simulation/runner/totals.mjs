import { defaultRuns } from './simulation-names.mjs';

const TRANSACTION_EVENTS = [
  'commit with transaction version 1',
  'commit with transaction version 2',
  'abort',
  'transaction timeout',
  'fenced producer',
  'assignment with the classic protocol',
  'assignment with the consumer protocol',
  'message of a transactional handler',
  'cleaning',
  'expired tombstone',
  'crash in a segment swap',
];

const PUSH_EVENTS = [
  'records pushed without a new fetch',
  'subscription stopped mid-stream',
  'connection lost mid-stream',
  'response after exhausted credit',
  'credit sent with another request',
];

/** Faults that depend on the state of a run, so that a change to the product could silently stop them from occurring. */
const REQUIRED_FAULTS = {
  cluster: [
    'flipped bit in an active segment',
    'flipped bit in a closed segment',
    'damaged copy after a crash of all nodes',
    'damaged copy after a clean stop of all nodes',
    ...TRANSACTION_EVENTS,
    ...PUSH_EVENTS,
    'leader change mid-stream',
    'stream completed',
    'pushed by one broker and fetching from another',
  ],
  system: [
    'partitions added',
    'topic re-created',
    'offsets expired',
    'blocked event loop',
    'flipped bit in a closed segment',
    ...TRANSACTION_EVENTS,
    ...PUSH_EVENTS,
  ],
  jobs: [
    'leader change of a queue',
    'crash of a busy queue leader',
    'crash during retention',
    'queue shortened by retention',
    'queue loaded from a snapshot',
    'job started from a copied record',
    'isolated worker',
    'blocked event loop',
    'lease connection closed',
    'job redelivered after a lost lease',
    'job longer than its lease',
    'running job aborted',
    'running job revoked',
    'job retried',
    'job replaced',
    'delayed job started',
    'delayed job expedited',
    'scheduled run',
    'job seen as completed',
    'job seen as failed',
    'job seen as cancelled',
    'outcome seen again',
    'set ended',
    'set cancelled',
    'output fenced',
    'job resumed from a checkpoint',
  ],
};

/** Statistics and failures of all runs, by simulation. */
export class Totals {
  #simulations = new Map();
  /** By simulation, how often each named fault took effect. */
  #injected = new Map();
  /** One line per failure, with the command that reproduces it. */
  failures = [];

  add({ simulation, seed, steps }, { violations, events, virtualMs, acknowledged, injected = {} }, tookMs) {
    const counts = this.#injected.get(simulation) ?? {};
    this.#injected.set(simulation, counts);
    for (const [name, count] of Object.entries(injected)) counts[name] = (counts[name] ?? 0) + count;
    const sum = this.#simulations.get(simulation) ?? {
      seeds: 0,
      failed: 0,
      events: 0,
      virtualMs: 0,
      acknowledged: 0,
      tookMs: 0,
    };
    this.#simulations.set(simulation, sum);
    sum.seeds += 1;
    sum.events += events;
    sum.virtualMs += virtualMs;
    sum.acknowledged += acknowledged;
    sum.tookMs += tookMs;
    if (violations.length === 0) return undefined;
    sum.failed += 1;
    const stepsOption = steps === undefined ? '' : `STEPS=${steps} `;
    const line = `SEED=${seed} ${stepsOption}npm run test:sim -- ${simulation} # ${violations[0].split('\n').slice(0, 3).join(' ')}`;
    this.failures.push(line);
    return line;
  }

  tookMs(simulation) {
    return this.#simulations.get(simulation)?.tookMs ?? 0;
  }

  /** Simulations that acknowledged less than one write per seed. Their passing proves nothing. */
  get empty() {
    return [...this.#simulations]
      .filter(([, { seeds, acknowledged }]) => acknowledged < seeds)
      .map(([simulation]) => simulation);
  }

  /** The required faults that never took effect, in simulations that ran enough seeds to expect all of them. */
  get missingFaults() {
    return Object.entries(REQUIRED_FAULTS)
      .filter(([simulation]) => this.#simulations.get(simulation)?.seeds >= defaultRuns(simulation))
      .flatMap(([simulation, names]) =>
        names.filter((name) => !this.#injected.get(simulation)[name]).map((name) => `${simulation}: ${name}`),
      );
  }

  get seeds() {
    return [...this.#simulations.values()].reduce((sum, { seeds }) => sum + seeds, 0);
  }

  get table() {
    const rows = [...this.#simulations].map(
      ([simulation, { seeds, failed, events, virtualMs, acknowledged, tookMs }]) => {
        const columns = [
          `${seeds} seeds`,
          `${failed} failed`,
          `${(events / 1e6).toFixed(2)} M events`,
          `${(virtualMs / 3.6e6).toFixed(1)} virtual hours`,
          `${acknowledged} acknowledged`,
          `${Math.round(tookMs / 1000)} s`,
        ];
        return `${simulation.padEnd(11)}${columns.map((column) => column.padStart(16)).join('  ')}`;
      },
    );
    for (const [simulation, counts] of this.#injected) {
      const faults = Object.entries(counts).map(([name, count]) => `${name} (${count})`);
      if (faults.length > 0) rows.push(`faults in ${simulation}: ${faults.join(', ')}`);
    }
    return rows.join('\n');
  }
}
