import type { ServerState } from '@trunkline/bus/engine';
import { type Clock, sleep } from '@trunkline/kernel';
import type { DeadLetterCount } from '../dead-letters/api-types.js';
import { Cached } from '../inventory/cached.js';
import type { Inventory } from '../inventory/inventory.js';
import { sumIfKnown } from '../inventory/figures.js';
import type { SubscriberState } from '../inventory/subscriber-statistics.js';
import type { QueueList } from '../queues/api-types.js';
import type { UncheckedArea } from '../services/api-types.js';
import type { ServiceDirectory } from '../services/directory.js';
import { buildCatalog } from './catalog.js';
import { OffsetRates } from './offset-rates.js';
import { Probe, type Reading } from './probe.js';
import type { Sample } from './sample.js';

/**
 * The offsets of all topics are the most expensive check, and no problem depends on them. They are read between two
 * samples, so that they delay neither.
 */
const OFFSETS_AFTER_MS = 1_000;

/** `listed` resolves once the channels are known, and `done` after all checks. */
interface Progress {
  readonly listed: Promise<unknown>;
  readonly done: Promise<unknown>;
}

/** The checks that the overview, the map and the calls are computed from. */
export class Checks {
  readonly #cluster: Probe<ServerState>;
  /** Apart from the cluster, whose other requests may hang without a quorum. */
  readonly #isQuorumLost: Probe<boolean | undefined>;
  readonly #queues: Probe<QueueList>;
  readonly #deadLetters: Probe<readonly DeadLetterCount[]>;
  readonly #subscribers: Probe<SubscriberState>;
  readonly #offsets: Probe<void>;
  readonly #measurement: Cached<void>;
  readonly #offsetRates = new OffsetRates();

  constructor(
    private readonly clock: Clock,
    private readonly directory: ServiceDirectory,
    private readonly inventory: Inventory,
  ) {
    this.#cluster = new Probe(clock);
    this.#isQuorumLost = new Probe(clock);
    this.#queues = new Probe(clock);
    this.#deadLetters = new Probe(clock);
    this.#subscribers = new Probe(clock);
    this.#offsets = new Probe(clock);
    this.#measurement = new Cached(clock, () => this.#measureOffsets());
  }

  /** Runs the checks. The caches of their results bound the load on the server. */
  refresh(): Progress {
    const progress = this.refreshWithoutRates();
    void progress.done
      .then(() => sleep(this.clock, OFFSETS_AFTER_MS))
      .then(() => this.#offsets.refresh(() => this.#measurement.get()));
    return progress;
  }

  /** Runs only the checks that problems depend on. */
  refreshWithoutRates(): Progress {
    const { directory, inventory } = this;
    const listed = Promise.all([directory.ready(), this.#cluster.refresh(() => inventory.cluster())]);
    const done = Promise.all([
      listed,
      this.#isQuorumLost.refresh(async () => await inventory.probes?.isQuorumLost()),
      this.#queues.refresh(() => inventory.queues()),
      this.#deadLetters.refresh(() => inventory.deadLetters()),
      this.#subscribers.refresh(() => directory.ready().then(() => inventory.subscribers())),
    ]);
    return { listed, done };
  }

  sample(): Sample {
    const { directory } = this;
    const [cluster, queues, deadLetters] = [this.#cluster.reading, this.#queues.reading, this.#deadLetters.reading];
    const subscribers = this.#subscribers.reading;
    const offsetsError = this.#offsets.reading.error;
    return {
      takenAtMs: this.clock.nowMs(),
      directory,
      catalog: buildCatalog(directory, cluster.value, queues.value),
      offsetRates: offsetsError === undefined ? this.#offsetRates : new OffsetRates(),
      cluster: cluster.value,
      isQuorumLost: this.#isQuorumLost.reading.value,
      queues: queues.value,
      deadLetters: deadLetters.value,
      subscribers: subscribers.value,
      unchecked: [
        ...uncheckedHandlers(directory),
        ...unlessRead('Topics and groups', cluster),
        ...uncheckedGroups(cluster.value),
        ...unlessRead('Queues', queues),
        ...uncheckedQueues(queues.value),
        ...unlessRead('Dead letters', deadLetters),
        ...uncheckedDeadLetters(deadLetters.value),
        ...(cluster.value === undefined ? [] : unlessRead('Subscribers', subscribers)),
        ...(offsetsError === undefined ? [] : [{ area: 'Rates of topics', reason: offsetsError }]),
      ],
    };
  }

  async #measureOffsets(): Promise<void> {
    const state = this.#cluster.reading.value ?? (await this.inventory.cluster());
    const { topics, takenAtMs } = await this.inventory.inspector.endOffsets(state);
    const ends = new Map<string, number>();
    for (const { name, partitions } of topics.values()) {
      const end = sumIfKnown(partitions.map((each) => each.end));
      if (end !== undefined) ends.set(name, end);
    }
    this.#offsetRates.add(ends, takenAtMs);
  }
}

function unlessRead(area: string, { value, error }: Reading<object>): readonly UncheckedArea[] {
  return value === undefined ? [{ area, ...(error !== undefined && { reason: error }) }] : [];
}

function uncheckedHandlers(directory: ServiceDirectory): readonly UncheckedArea[] {
  const area = 'Handlers';
  const status = directory.status();
  if (status.state === 'starting') return [{ area }];
  const announcements = directory.processes().map(({ announcement }) => announcement);
  const silence = announcements.length === 0 ? 'no running process announces itself' : undefined;
  const partial = announcements.find(({ omitted }) => omitted !== undefined && omitted.handlers > 0);
  const omission = partial && `${partial.service} has more handlers than fit in an announcement`;
  const reason = status.reason ?? directory.ignoredReason ?? silence ?? omission;
  return reason === undefined ? [] : [{ area, reason }];
}

function uncheckedQueues({
  queues = [],
  schedules = [],
  warnings = [],
}: Partial<QueueList> = {}): readonly UncheckedArea[] {
  const failed = [...queues, ...schedules].find(({ groupError }) => groupError !== undefined);
  const reason = warnings[0] ?? (failed && `${failed.name}: ${failed.groupError}`);
  return reason === undefined ? [] : [{ area: 'Queues', reason }];
}

function uncheckedDeadLetters(counts: readonly DeadLetterCount[] = []): readonly UncheckedArea[] {
  const failed = counts.find(({ open }) => open === undefined);
  return failed === undefined ? [] : [{ area: 'Dead letters', reason: `${failed.group}: a partition is unavailable` }];
}

function uncheckedGroups(cluster: ServerState | undefined): readonly UncheckedArea[] {
  const failed = [...(cluster?.groups.values() ?? [])].find(({ error }) => error !== undefined);
  const reason = cluster?.groupsError ?? (failed && `${failed.name}: ${failed.error}`);
  return reason === undefined ? [] : [{ area: 'Groups', reason }];
}
