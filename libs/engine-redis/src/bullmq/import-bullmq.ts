import { type Bus, type TrackedQueue, busInternals } from '@trunkline/bus';
import { type EngineQueue, TrunklineError, checkOptionNames, kindsOf } from '@trunkline/bus/engine';
import type { BullMqConnection } from './connection.js';
import { type CopyOptions, copyBullMqQueue } from './copy-queue.js';
import { ImportWatch } from './import-watch.js';
import type { ImportPlan } from './importer.js';
import type { BullMqImportReport } from './report.js';

type TargetQueue = TrackedQueue<unknown, never, unknown, never>;

/** Options for {@link importBullMq}. */
export interface BullMqImportOptions {
  /** BullMQ's Redis: a URL, or the address and login as for `redis()`. */
  readonly from: string | BullMqConnection;
  /** The queue's name in BullMQ. Default: the name of the contract. */
  readonly fromQueue?: string;
  /** BullMQ's `prefix`. Default: `bull`. */
  readonly fromPrefix?: string;
  /** Goes before each job's id. Default: none. */
  readonly idPrefix?: string;
  /** Whether each job's name becomes its kind. Default: true if the queue has kinds. */
  readonly kinds?: boolean;
  /** The level for a priority of BullMQ, where 0 is none. Default: levels that keep BullMQ's order. */
  readonly priorities?: Readonly<Record<number, number>>;
  /** Reports what would be copied, and copies nothing. Default: false. */
  readonly dryRun?: boolean;
  /**
   * Keeps importing in the background until the bus closes, as a rolling deploy needs. It waits, instead of rejecting,
   * while workers of BullMQ are connected or a server is unreachable. Default: false.
   */
  readonly watch?: boolean;
  /** Stops the import after its current batch. A later one continues it. */
  readonly signal?: AbortSignal;
}

const TIMEOUT_MS = 30_000;
const REMEMBERED_WARNINGS = 100;
const OPTION_TYPES = {
  fromQueue: 'string',
  fromPrefix: 'string',
  idPrefix: 'string',
  kinds: 'boolean',
  priorities: 'object',
  dryRun: 'boolean',
  watch: 'boolean',
  signal: 'object',
} as const;

/**
 * Copies the waiting, delayed and stalled jobs of a BullMQ queue into a tracked queue, and creates that queue if it is
 * missing. Every instance may call it at every start: they take turns, and skip what was copied before. It only reads
 * BullMQ's keys, and resolves with undefined if BullMQ has no such queue, or if `watch` has to wait.
 *
 * @throws {TrunklineError} `ENGINE_REFUSED` while workers of BullMQ could take the jobs; `ENGINE_UNAVAILABLE` if either
 *   server is unreachable; `UNSUPPORTED` without the job store; `MISUSE` for an invalid option or contract.
 * @example
 * await importBullMq(bus, SendMail, { from: 'redis://localhost:6379', fromQueue: 'mail', watch: true });
 */
export async function importBullMq(
  bus: Bus,
  queue: TargetQueue,
  options: BullMqImportOptions,
): Promise<BullMqImportReport | undefined> {
  bus.jobs(queue); // This rejects a contract that is not a tracked queue.
  checkOptions(options);
  const plan = { ...planOf(queue, options), queue: bus.channelOf(queue) };
  const { from, fromQueue = queue.name, fromPrefix = 'bull', signal = new AbortController().signal } = options;
  const warn = (text: string): void => bus.logger.warn(`importBullMq ${queue.name}: ${text}`);
  const source = { from: typeof from === 'string' ? { url: from } : from, fromQueue, fromPrefix };
  const copy = { ...source, engine: busInternals(bus).connection.engine, plan, timeoutMs: TIMEOUT_MS, signal, warn };
  if (options.watch === true) return await startWatch(bus, queue, copy);
  const report = await copyBullMqQueue({ ...copy, stored: await openQueue(bus, queue) });
  if (report === undefined) return undefined;
  for (const text of warningsOf(queue, report)) warn(text);
  if (report.left.active > 0)
    warn(
      `${report.left.active} active job(s) were not copied; if their worker has died, repeat the import after its lockDuration, or set watch: true`,
    );
  return report;
}

async function openQueue(bus: Bus, queue: TargetQueue): Promise<EngineQueue> {
  await bus.jobs(queue).counts(); // This waits for the connection, and creates the queue with its contract's settings.
  const stored = await busInternals(bus).connection.engine.capabilities.jobs?.find(bus.channelOf(queue));
  if (stored !== undefined) return stored;
  throw new TrunklineError('UNSUPPORTED', `importBullMq needs the job store, but ${queue.name} is log-based`);
}

/** Connects a watch to the log, health and shutdown of the bus. Resolves with the report of its first import. */
function startWatch(
  bus: Bus,
  queue: TargetQueue,
  options: Omit<CopyOptions, 'stored'>,
): Promise<BullMqImportReport | undefined> {
  const label = `importBullMq ${queue.name}`;
  const stopped = new AbortController();
  const warn = withoutRepeats(options.warn);
  let stored: EngineQueue | undefined;
  let rejections: string | undefined;
  const watch = new ImportWatch({
    ...options,
    warn,
    signal: AbortSignal.any([options.signal, stopped.signal]),
    openQueue: async () => (stored ??= await openQueue(bus, queue)),
    onReport: (report) => {
      rejections = report.rejected.length > 0 ? describeRejected(report.rejected) : undefined;
      if (report.imported > 0) bus.logger.info(`${label}: copied ${report.imported} job(s)`);
      for (const text of warningsOf(queue, report)) warn(text);
    },
  });
  const first = watch.start();
  const ended = first.then(
    () => watch.run(),
    () => stopped.abort(),
  );
  const remove = busInternals(bus).backgroundTasks.add({
    notices: () => [watch.problem, rejections].flatMap((text) => (text === undefined ? [] : `${label}: ${text}`)),
    stop: () => {
      stopped.abort();
      return ended;
    },
  });
  void ended.then(remove);
  return first;
}

function withoutRepeats(warn: CopyOptions['warn']): CopyOptions['warn'] {
  const logged = new Set<string>();
  return (text) => {
    if (logged.has(text)) return;
    if (logged.size === REMEMBERED_WARNINGS) logged.clear();
    logged.add(text);
    warn(text);
  };
}

function checkOptions(options: BullMqImportOptions | undefined): void {
  if (!options?.from) throw misuse(`from must be the address of BullMQ's Redis, such as "redis://host:6379"`);
  checkOptionNames('importBullMq', options, ['from', ...Object.keys(OPTION_TYPES)]);
  if (typeof options.from !== 'string')
    checkOptionNames('importBullMq: from', options.from, ['url', 'nodes', 'sentinel', 'username', 'password', 'tls']);
  for (const [name, type] of Object.entries(OPTION_TYPES)) {
    const actual = typeof Reflect.get(options, name);
    if (actual !== 'undefined' && actual !== type) throw misuse(`${name} must be of type ${type}, got ${actual}`);
  }
  if (options.watch === true && options.dryRun === true) throw misuse('watch and dryRun cannot be combined');
}

function planOf(queue: TargetQueue, options: BullMqImportOptions): ImportPlan {
  const kinds = [...kindsOf(queue).values()];
  const { idPrefix = '', kinds: hasKinds = kinds.length > 0, dryRun: isDryRun = false } = options;
  if (![queue, ...(hasKinds ? kinds : [])].some(({ codec }) => codec.contentType.startsWith('application/json')))
    throw misuse(`BullMQ's data is JSON, but ${queue.name} has a codec for ${queue.codec.contentType}`);
  const levels = queue.priorityLevels ?? (queue.priorities ? 2 : 1);
  const priorities = new Map<number, number>();
  for (const [priority, level] of Object.entries(options.priorities ?? {})) {
    if (!/^\d+$/.test(priority) || !Number.isInteger(level) || level < 1 || level > levels)
      throw misuse(`priorities must map BullMQ's priorities to levels from 1 to ${levels}, got ${priority}: ${level}`);
    priorities.set(Number(priority), level);
  }
  return { queue: queue.name, idPrefix, hasKinds, levels, priorities, isDryRun, isAgain: false };
}

/** Names the unfinished jobs that will not run, because a caller may ignore the report. */
function* warningsOf(queue: TargetQueue, { rejected, left, kinds }: BullMqImportReport): Generator<string> {
  if (rejected.length > 0) yield describeRejected(rejected);
  if (left.flowJobs + left.schedulers > 0)
    yield `${left.flowJobs} job(s) of flows and ${left.schedulers} job scheduler(s) were not copied`;
  const unknown = kinds.filter(({ kind }) => !kindsOf(queue).has(kind));
  if (unknown[0] !== undefined)
    yield `${unknown.length} job name(s) have no kind, such as ${JSON.stringify(unknown[0].kind)}; their jobs wait until you define it with jobKind`;
}

function describeRejected(rejected: BullMqImportReport['rejected']): string {
  const { id, reason } = rejected[0]!;
  return `${rejected.length} job(s) cannot be imported, such as ${JSON.stringify(id)}: ${reason}`;
}

function misuse(detail: string): TrunklineError {
  return new TrunklineError('MISUSE', `importBullMq: ${detail}`);
}
