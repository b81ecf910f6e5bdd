import { type Bus, TrunklineError } from '@trunkline/bus';
import type { OutboxTransaction } from '@trunkline/bus/engine';
import { AmbientOutbox } from '../ambient/ambient-outbox.js';
import type { PostgresOutboxOptions } from '../ambient/options.js';
import { type PostgresOutboxConfig, outboxConfig } from '../ambient/postgres-outbox.js';
import type { RequiredTable } from '../ambient/start-check.js';
import { openTransactions } from './open-transactions.js';
import type { TransactionTracker } from './transaction-tracker.js';

type Tracker = Pick<TransactionTracker<unknown>, 'trackWhile' | 'current' | 'outcome' | 'holdFor' | 'client'>;

const OF_RUNNER =
  'of a QueryRunner or of save(), so a rollback does not undo it; ' +
  'send in the callback of dataSource.transaction, or use outbox.publish(manager, …)';
const OF_OTHER_CLIENT =
  'of another database client, so a rollback does not undo it; ' +
  'use the client that the outbox option has, and provide it in only one module';

class TrackedOutbox extends AmbientOutbox {
  readonly #tracker: Tracker;
  readonly #options: PostgresOutboxOptions;
  /** By the outcome of their transaction, the last of the late writes. They run one at a time, to keep their order. */
  readonly #lateWrites = new WeakMap<Promise<boolean>, Promise<void>>();
  readonly #warnedChannels = new Set<string>();
  #isClosed = false;

  constructor(
    tracker: Tracker,
    private readonly bus: Bus,
    options: PostgresOutboxOptions,
    tables: readonly RequiredTable[],
  ) {
    super(bus, options, tables);
    this.#tracker = tracker;
    this.#options = options;
    // A shutdown may close the outbox while its bus still accepts sends, which must not become direct.
    tracker.trackWhile(() => !this.#isClosed || bus.health().state !== 'closed');
  }

  /** A send that is too late for its transaction shares the outcome. The bus logs a rejected write, and handles it. */
  override current(channel?: string): OutboxTransaction | undefined {
    if (channel !== undefined) this.#warnUnlessFollowed(channel);
    const outcome = this.#tracker.outcome();
    if (outcome === undefined) return this.#holdingCommit(super.current());
    return {
      write: (scope, build) => {
        const writing = Promise.allSettled([this.#lateWrites.get(outcome)]).then(async () => {
          if (!(await outcome)) throw alreadyFailed(scope.contract.name);
          await this.#options.transaction(() => super.current()!.write(scope, build));
        });
        this.#lateWrites.set(outcome, writing);
        return writing;
      },
      hasWritten: () => Promise.resolve(false),
    };
  }

  override close(): void {
    super.close();
    this.#isClosed = true;
  }

  #holdingCommit(open: OutboxTransaction | undefined): OutboxTransaction | undefined {
    if (open === undefined) return undefined;
    return {
      write: (scope, build) => this.#tracker.holdFor(() => open.write(scope, build)),
      hasWritten: (scope) => open.hasWritten(scope),
    };
  }

  #warnUnlessFollowed(channel: string): void {
    const innermost = openTransactions().at(-1);
    if (innermost === undefined || innermost.client === this.#tracker.client) return;
    const isJoinedByApplication = this.#tracker.current() === undefined && super.current() !== undefined;
    if (isJoinedByApplication || this.#warnedChannels.has(channel)) return;
    this.#warnedChannels.add(channel);
    const detail = `a send did not join the transaction ${innermost.client ? OF_OTHER_CLIENT : OF_RUNNER}`;
    this.bus.logger.warn(`${channel}: ${detail}; to send regardless of the transaction, pass { outbox: false }`);
  }
}

function alreadyFailed(channel: string): TrunklineError {
  const detail = 'the transaction or savepoint of this send has already failed, so the message will not be sent';
  return new TrunklineError('MISUSE', `${channel}: ${detail}; pass { outbox: false } to send it anyway`);
}

/** The `outbox` option of the adapter `name`. The application's `current` adds the transactions that `tracker` lacks. */
export function trackedOutbox(name: string, tracker: Tracker, options: PostgresOutboxOptions): PostgresOutboxConfig {
  const tracked: PostgresOutboxOptions = {
    ...options,
    current: () => tracker.current() ?? options.current(),
    transaction: async (run) => {
      let isRunning = true;
      tracker.trackWhile(() => isRunning); // A handler may still call `inbox.once` after its bus has closed.
      try {
        return await options.transaction(run);
      } finally {
        isRunning = false;
      }
    },
  };
  return outboxConfig(name, options, (bus, tables) => new TrackedOutbox(tracker, bus, tracked, tables));
}

/** Throws `MISUSE` unless the argument of the adapter `name` has these methods. */
export function checkClient(
  name: string,
  expected: string,
  client: unknown,
  methods: readonly string[],
  advice = '',
): void {
  const missing = methods.find((method) => typeof Reflect.get(Object(client) as object, method) !== 'function');
  if (missing === undefined) return;
  const got =
    Object(client) === client ? `a value without the method ${missing}` : client === null ? 'null' : typeof client;
  throw new TrunklineError('MISUSE', `${name}: the first argument must be ${expected}, got ${got}${advice}`);
}
