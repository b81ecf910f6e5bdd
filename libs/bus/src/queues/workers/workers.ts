import { JOB_LIMITS } from '@trunkline/job-store';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { Handle, Handler } from '../../pipeline/consume/delivery/intercepted-handler.js';
import { handlerCodecs } from '../../core/contracts/contract-codecs.js';
import { type Contract, isTracked } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { RegisteredHandler } from '../../core/options/handler-options.js';
import { typeName, wrongType } from '../../core/options/input-types.js';
import { checkOptionNames } from '../../core/options/option-names.js';
import { handledContracts, isJobKind, kindNameOf, labelOf, queueOfAllKinds } from '../../core/contracts/job-kinds.js';
import type { Message } from '../../core/messages/message.js';
import { checkSharedOptions } from '../../core/options/shared-options.js';
import { handleOf } from '../../pipeline/consume/kind-handle.js';
import { ReleasableHandler } from '../../pipeline/consume/delivery/releasable-handler.js';
import { waitAtMost } from '../../core/waiting.js';
import type { CodecPreparer } from '../../pipeline/send/codec-preparer.js';
import { FailureHook, type HookDependencies, hookName } from './failure-hook.js';
import type { JobFailureOptions } from './job-failure.js';
import { KindRouter } from './kind-router.js';
import type { AnyQueue } from '../queue-backend.js';
import {
  type WorkerDependencies,
  type WorkerOptions,
  createWorker,
  jobHandler,
  partitionOption,
  requireJobStore,
  withResults,
} from './worker.js';

const ADVICE = 'raise its concurrency instead';

type Register = (name: string, advice: string, create: () => HandlerConsumer) => HandlerConsumer;

interface Worker {
  readonly consumer: HandlerConsumer;
  readonly kinds: KindRouter;
  /** The kinds that a handler of `allKinds` has. A handler of one kind takes its kind over. */
  readonly covered: Set<string>;
  /** Those of its first handler. */
  readonly options: WorkerOptions;
}

/** The workers of a bus. A queue has one, which all its kinds share. */
export class Workers {
  readonly #workers = new Map<string, Worker>();

  constructor(
    private readonly deps: WorkerDependencies & HookDependencies & { readonly codecs: CodecPreparer },
    private readonly register: Register,
  ) {}

  /** Registers the handler of a queue, or of one of its kinds. */
  add(contract: AnyQueue, handler: Handler, given: WorkerOptions): RegisteredHandler {
    this.deps.channels.claim(contract);
    if (queueOfAllKinds(contract) !== undefined) return this.#addAll(contract, handler, given);
    const concurrency = given.concurrency ?? contract.concurrency;
    const options = concurrency === undefined ? given : { ...given, concurrency };
    if (isJobKind(contract)) checkKindOptions(contract, options);
    const existing = this.#workers.get(contract.name);
    if (existing === undefined) {
      const first = new ReleasableHandler(handler);
      return this.#handle(this.#create(contract, first.run, options), contract, undefined, first);
    }
    this.#join(existing, contract, handler, options);
    return this.#handle(existing, contract, this.#checkStore(existing, contract));
  }

  /** Registers the failure hook of a queue, or of one of its kinds. */
  addHook(contract: AnyQueue, handler: Handler, options: JobFailureOptions): RegisteredHandler {
    if (typeName(contract) !== 'Object')
      throw wrongType('onJobFailed: the first argument', 'a queue or kind', contract);
    const { name, kind } = contract as Contract;
    if (kind !== 'queue') throw new TrunklineError('MISUSE', `${name}: onJobFailed needs a queue, got a ${kind}`);
    if (typeof handler !== 'function') throw wrongType(`${hookName(contract)}: the handler`, 'a function', handler);
    checkOptionNames(hookName(contract), options, ['concurrency', 'from', 'groupService', 'skipUndecodable']);
    this.deps.channels.claim(contract);
    const create = (): HandlerConsumer => new FailureHook(this.deps, contract, handler, options).consumer;
    return this.register(hookName(contract), 'call both functions from one hook', create);
  }

  #addAll(all: AnyQueue, handler: Handler, options: WorkerOptions): RegisteredHandler {
    const taken = this.#workers.get(all.name)?.kinds.names ?? [];
    const contracts = handledContracts(all).filter((each) => !taken.includes(kindNameOf(each)));
    if (contracts.length === 0)
      throw new TrunklineError('MISUSE', `work ${all.name}: registered twice, because each kind already has a handler`);
    const handles = new Map(contracts.map((each) => [kindNameOf(each), this.add(each, handler, options)]));
    const worker = this.#workers.get(all.name)!;
    for (const kind of handles.keys()) worker.covered.add(kind);
    const close = async (deadlineMs: number): Promise<void> => {
      const own = [...handles].filter(([kind]) => worker.covered.delete(kind));
      await Promise.all(own.map(([, handle]) => handle.close(deadlineMs)));
    };
    return handleOf(worker.consumer, () => handles.values().next().value!.ready(), close);
  }

  #create(contract: AnyQueue, handler: Handler, options: WorkerOptions): Worker {
    const kinds = new KindRouter();
    const consumer = this.register(`work ${contract.name}`, ADVICE, () => {
      const created = createWorker(this.deps, contract, handler, options, kinds);
      return isTracked(contract) ? this.deps.codecs.handles(created, contract) : created;
    });
    const worker = { consumer, kinds, options, covered: new Set<string>() };
    this.#workers.set(contract.name, worker);
    consumer.onClose(() => this.#workers.delete(contract.name));
    return worker;
  }

  #join(
    { kinds, covered, options: shared }: Worker,
    contract: AnyQueue,
    handler: Handler,
    options: WorkerOptions,
  ): void {
    const subject = `work ${labelOf(contract)}`;
    if (kinds.names.includes(kindNameOf(contract)) && !covered.has(kindNameOf(contract)))
      throw new TrunklineError('MISUSE', `${subject}: registered twice in the service ${this.deps.service}; ${ADVICE}`);
    if (kinds.names.length === JOB_LIMITS.claimKindsMax) {
      const limit = `a process can handle at most ${JOB_LIMITS.claimKindsMax} kinds of one queue`;
      throw new TrunklineError('MISUSE', `${subject}: ${limit}`);
    }
    checkSharedOptions(subject, 'queue', shared, options);
    const prepared = this.#afterPreparing(contract, withResults(contract, handler, options, this.deps.logger));
    kinds.add(contract, jobHandler(contract, prepared, options));
    covered.delete(kindNameOf(contract));
  }

  /** The bus prepares only the result and output codecs of a worker's first handler at start-up. */
  #afterPreparing(contract: AnyQueue, handler: Handler): Handler {
    if (!isTracked(contract) || handlerCodecs(contract).every((codec) => codec.prepare === undefined)) return handler;
    return async (payload: unknown, message: Message) => {
      await this.deps.codecs.prepareResults(contract);
      return await (handler as Handle)(payload, message);
    };
  }

  /** A worker checks its store when it starts. This covers a kind that is added afterwards. */
  #checkStore({ consumer, kinds }: Worker, contract: AnyQueue): Promise<void> | undefined {
    if (!isJobKind(contract) || consumer.health().state === 'waiting') return undefined;
    const checked = consumer.ready().then(() => requireJobStore(this.deps.stores, contract));
    checked.catch((reason: unknown) => {
      if (!(reason instanceof TrunklineError && reason.code === 'UNSUPPORTED')) return;
      this.deps.logger.error(`${consumer.name}: failed to start consuming`, { error: String(reason) });
      consumer.report.watch('problem', () => (kinds.names.includes(contract.kindName) ? reason.message : undefined));
    });
    return checked;
  }

  #handle(
    { consumer, kinds }: Worker,
    contract: AnyQueue,
    checked: Promise<void> | undefined,
    first?: ReleasableHandler,
  ): RegisteredHandler {
    const close = async (deadlineMs: number): Promise<void> => {
      if (kinds.names.length === 1) return await consumer.close(deadlineMs);
      const isOpen = kinds.names.includes(kindNameOf(contract));
      const removed = kinds.remove(kindNameOf(contract));
      if (isOpen) void removed.then(() => first?.release());
      await waitAtMost(this.deps.clock, deadlineMs, removed);
    };
    return handleOf(consumer, () => checked ?? consumer.ready(), close);
  }
}

function checkKindOptions(contract: AnyQueue, options: WorkerOptions): void {
  const option =
    partitionOption(contract, options) ??
    (options.from === 'latest' ? `from: 'latest'` : options.batch === undefined ? undefined : 'batch');
  if (option === undefined) return;
  const detail = `a kind cannot be combined with ${option}; give these jobs a queue of their own`;
  throw new TrunklineError('UNSUPPORTED', `work ${labelOf(contract)}: ${detail}`);
}
