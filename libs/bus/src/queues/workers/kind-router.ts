import type { DeliveryPipeline } from '../../pipeline/consume/delivery/delivery-pipeline.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { HandlerDefinition } from '../../pipeline/consume/consumer-factory.js';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';
import type { Delivery } from '../../core/engine.js';
import { kindInHeaders, kindNameOf } from '../../core/contracts/job-kinds.js';
import { IdleWaiter } from '../../core/waiting.js';
import type { AnyQueue, HandledKinds } from '../queue-backend.js';

/** For a job that was fetched before its handler closed. The store then offers it only to other workers. */
const RETURN_DELAY_MS = 100;

interface Route {
  readonly pipeline: DeliveryPipeline;
  running: number;
  readonly idle: IdleWaiter;
}

/** Passes each job of a worker to the handler of its kind. */
export class KindRouter implements HandledKinds {
  names: readonly string[] = [];
  paused: ReadonlySet<string> = new Set();
  onChange: (() => void) | undefined;
  readonly #routes = new Map<string, Route>();
  /** It keeps removed kinds, whose running jobs have yet to store their results. */
  readonly #contracts = new Map<string, AnyQueue>();
  /** Set until the worker has handled a kind. Until then no job has one, and no header is read. */
  #plain: DeliveryPipeline | undefined;
  #pipelineOf: ((definition: HandlerDefinition) => DeliveryPipeline) | undefined;

  /** Called once, by the consumer that it serves. */
  connect(contract: AnyQueue, first: DeliveryPipeline, add: (definition: HandlerDefinition) => DeliveryPipeline): this {
    this.#pipelineOf = add;
    this.#add(contract, first);
    if (kindNameOf(contract) === '') this.#plain = first;
    return this;
  }

  contractOf(kind: string): AnyQueue | undefined {
    return this.#contracts.get(kind);
  }

  /** Throws `MISUSE` for an invalid option of the handler. */
  add(contract: AnyQueue, definition: HandlerDefinition): void {
    const pipeline = this.#pipelineOf!(definition);
    this.#plain = undefined;
    this.#add(contract, pipeline);
  }

  /** Stops claiming a kind, and resolves when none of its jobs is running. */
  async remove(kind: string): Promise<void> {
    const route = this.#routes.get(kind);
    this.#routes.delete(kind);
    this.#changed();
    await route?.idle.wait();
    await route?.pipeline.idle.wait(); // The jobs that started before the worker had kinds.
  }

  pauseKinds(kinds: ReadonlySet<string>): void {
    this.paused = kinds;
    this.onChange?.();
  }

  deliver(delivery: Delivery, consumer: HandlerConsumer): Promise<void> {
    return this.#plain?.deliver(delivery, consumer) ?? this.#route(delivery, consumer);
  }

  async #route(delivery: Delivery, consumer: HandlerConsumer): Promise<void> {
    const route = this.#routes.get(kindInHeaders(delivery.headers));
    const { failures } = delivery;
    if (route === undefined) throw new RedeliverAfter(RETURN_DELAY_MS, failures && { failures });
    route.running += 1;
    try {
      await route.pipeline.deliver(delivery, consumer);
    } finally {
      route.running -= 1;
      route.idle.changed();
    }
  }

  #add(contract: AnyQueue, pipeline: DeliveryPipeline): void {
    const route: Route = { pipeline, running: 0, idle: new IdleWaiter(() => route.running === 0) };
    this.#routes.set(kindNameOf(contract), route);
    this.#contracts.set(kindNameOf(contract), contract);
    this.#changed();
  }

  #changed(): void {
    this.names = [...this.#routes.keys()];
    this.onChange?.();
  }
}
