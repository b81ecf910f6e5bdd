import type { Type } from '@nestjs/common';
import {
  type Bus,
  type Call,
  type Codec,
  type Contract,
  type HandlerLane,
  type Queue,
  type StreamCall,
  type Topic,
  type UploadCall,
  queue,
  topic,
} from '@trunkline/bus';
import { DEFAULT_BUS } from './contract-metadata.js';
import { dto } from './dto.js';
import { misuse, outcomeOf } from './errors.js';
import type { FoundHandler } from './explorer.js';
import { logDisabled, logWhenBound } from './handler-log.js';
import type { HandlerRunner } from './handler-runner.js';
import { checkSettingNames, configured } from './handler-settings.js';
import { payloadIndex } from './parameters.js';
import type { TrunklineModuleOptions } from './module-options.js';
import type { RunHandler, Wiring } from './wiring.js';

/** How long running handlers may take to finish when the application closes, ms, when the module does not say. */
const DRAIN_MS = 10_000;

/** Registers decorated methods with one bus. `AppLifecycle` decides when. */
export class HandlerBinder {
  readonly #own: FoundHandler[] = [];
  readonly #lanes: HandlerLane[] = [];
  /** The steps that `finish` has yet to run. */
  readonly #pending: (() => void)[] = [];

  constructor(
    readonly bus: Bus,
    private readonly options: TrunklineModuleOptions,
    readonly wiring: Wiring,
    private readonly runner: HandlerRunner,
  ) {}

  /** The name of the bus that this one binds handlers to. */
  get name(): string {
    return this.options.name ?? DEFAULT_BUS;
  }

  get drainMs(): number {
    return this.options.drainMs ?? DRAIN_MS;
  }

  /** Registers those of the handlers that belong to this bus. */
  bind(handlers: readonly FoundHandler[]): void {
    const own = handlers.filter((handler) => busOf(handler) === this.name);
    this.#own.push(...own);
    for (const handler of configured(own, this.options.handlers)) {
      if (handler.isEnabled) {
        const lane = this.#bind(handler);
        this.#lanes.push(lane);
        this.#pending.push(() => logWhenBound(this.bus.logger, handler, lane));
      } else {
        logDisabled(this.bus.logger, handler);
      }
    }
  }

  /**
   * Builds the pipelines of the registered handlers and lets them consume. This is a separate step because start-up hooks
   * may add global enhancers or wrap methods.
   */
  finish(): void {
    checkSettingNames(this.#own, this.options.handlers);
    for (const step of this.#pending.splice(0)) step();
  }

  /** Binds the handlers of a module that was loaded after start-up: all of them, or none if one is misused. */
  async bindLate(handlers: readonly FoundHandler[]): Promise<void> {
    const first = this.#lanes.length;
    try {
      this.bind(handlers);
      this.finish();
    } catch (reason) {
      this.#pending.length = 0;
      await Promise.allSettled(this.#lanes.splice(first).map((lane) => lane.close(0)));
      throw reason;
    }
    if (this.options.connectInBackground !== true)
      await Promise.all(this.#lanes.slice(first).map((lane) => lane.ready()));
  }

  #bind(handler: FoundHandler): HandlerLane {
    const { metadata } = handler;
    return located(handler, () => {
      switch (metadata.verb) {
        case 'subscribe': {
          const contract =
            typeof metadata.contract === 'string' ? named(metadata.contract, handler, topic) : metadata.contract;
          if (contract.kind !== 'topic')
            throw misuse(`@Subscribe takes a topic, ${contract.name} is a ${contract.kind}`);
          return this.bus.subscribe(contract as AnyTopic, this.#void(handler), metadata.options);
        }
        case 'work': {
          const contract =
            typeof metadata.contract === 'string' ? named(metadata.contract, handler, queue) : metadata.contract;
          if (contract.kind !== 'queue') throw misuse(`@Work takes a queue, ${contract.name} is a ${contract.kind}`);
          return this.bus.work(contract as AnyQueue, this.#void(handler), metadata.options);
        }
        case 'respond':
          return this.#respond(handler, metadata);
        case 'schedule':
          return this.bus.schedule(metadata.name, metadata.when, this.#void(handler), metadata.options);
      }
    });
  }

  #respond(
    handler: FoundHandler,
    { contract, options }: Extract<FoundHandler['metadata'], { verb: 'respond' }>,
  ): HandlerLane {
    const given: Contract | string = contract; // JavaScript may give a name.
    if (typeof given === 'string')
      throw misuse(`@Respond("${String(given)}"): give the call, a name does not say what is answered`);
    const run = this.#run(handler, true);
    if (contract.kind === 'call') return this.bus.respond(contract as AnyCall, run, options);
    if (contract.kind === 'upload') return this.bus.respondUpload(contract as AnyUpload, run, options);
    if (contract.kind !== 'stream') throw misuse(`@Respond takes a call, ${contract.name} is a ${contract.kind}`);
    return this.bus.respondStream(
      contract as AnyStream,
      async (payload, message) => items(await run(payload, message), handler),
      options,
    );
  }

  #run(handler: FoundHandler, isCall: boolean): RunHandler {
    let run: RunHandler | undefined;
    const build = (): RunHandler => (run = located(handler, () => this.runner.runner(handler, isCall)));
    this.#pending.push(build);
    // A responder that a start-up hook calls runs before `finish`.
    return this.wiring.handler((payload, message) => (run ?? build())(payload, message), handler);
  }

  /** The bus does not look at what it resolves with; to drop that would cost a promise a message. */
  #void(handler: FoundHandler) {
    return this.#run(handler, false) as (...args: Parameters<RunHandler>) => Promise<void>;
  }
}

/** Adds the handler's name to the errors of `step`. */
function located<T>({ where }: FoundHandler, step: () => T): T {
  try {
    return step();
  } catch (reason) {
    if (reason instanceof Error) reason.message += ` (at ${where})`;
    throw reason;
  }
}

/** Throws `MISUSE` for a handler whose bus does not exist. It would never run. */
export function checkBuses(handlers: readonly FoundHandler[], binders: readonly HandlerBinder[]): void {
  const lost = handlers.find((handler) => !binders.some(({ name }) => name === busOf(handler)));
  if (lost === undefined) return;
  const wanted = busOf(lost) === DEFAULT_BUS ? 'a bus without a name' : `the bus "${busOf(lost)}"`;
  throw misuse(`${lost.where} wants ${wanted}, and there is none; import TrunklineModule.forRoot with that name`);
}

function busOf({ metadata }: FoundHandler): string {
  return metadata.bus ?? DEFAULT_BUS;
}

type AnyTopic = Topic<unknown, unknown>;
type AnyQueue = Queue<unknown, unknown>;
type AnyCall = Call<unknown, unknown, unknown, unknown>;
type AnyStream = StreamCall<unknown, unknown, unknown, unknown>;
type AnyUpload = UploadCall<unknown, unknown, unknown, unknown, unknown, unknown>;

/** The contract of a handler that was given by name: the payload's class is the type of the method's parameter. */
function named<Made>(
  name: string,
  { prototype, methodName, where }: FoundHandler,
  make: (name: string, codec: Codec<object>) => Made,
): Made {
  const index = payloadIndex(prototype.constructor, methodName) ?? 0;
  const types: unknown = Reflect.getMetadata('design:paramtypes', prototype, methodName);
  const type: unknown = Array.isArray(types) ? types[index] : undefined;
  if (typeof type !== 'function' || [Object, String, Number, Boolean, Array, Promise].some((plain) => plain === type)) {
    throw misuse(
      `"${name}" is given by name, so the payload of ${where} must have a class as its type (a value import, not "import type"); or give a contract`,
    );
  }
  return make(name, dto(type as Type<object>));
}

function items(result: unknown, { where }: FoundHandler): AsyncIterable<unknown> {
  if (typeof result === 'object' && result !== null && (Symbol.asyncIterator in result || Symbol.iterator in result)) {
    return told(result as AsyncIterable<unknown> | Iterable<unknown>);
  }
  throw misuse(`${where} answers a streamed call: it must return an (async) iterable, as async *generators do`);
}

/** A generator runs behind Nest's filters: what it throws is told to the caller as any other error of a handler. */
async function* told(source: AsyncIterable<unknown> | Iterable<unknown>): AsyncGenerator<unknown> {
  try {
    yield* source;
  } catch (reason) {
    throw outcomeOf(reason, true);
  }
}
