import { type Bus, type Message, text, topic } from '@trunkline/bus';
import { BUS_PARTITIONS, BusProcess } from '../system/bus-process.js';
import type { SimHost } from '../system/host.js';
import type { Scenario, ScenarioContext, TopicShape } from './environment.js';
import { GroupProgress, checkOneOutputEach, positionsIn } from './exactly-once.js';
import { storedLogs } from './stored-log.js';

const ORDERS: TopicShape = { name: 'orders', partitions: BUS_PARTITIONS };
const EFFECTS: readonly TopicShape[] = [
  { name: 'bookings', partitions: 1 },
  { name: 'invoices', partitions: 1 },
];
const channelOf = ({ name, partitions }: TopicShape) => topic(name, text(), { partitions });
const orders = channelOf(ORDERS);
const effects = EFFECTS.map(channelOf);
const SERVICE = 'accounting';
const HANDLERS_MAX = 2;

/** A `transactional` bus handler that publishes two events for each order. Each must be committed exactly once. */
export class BusScenario implements Scenario {
  readonly topics = [ORDERS, ...EFFECTS];
  readonly #progress: GroupProgress;
  /** The orders whose handler has failed. None fails twice, so none is dead-lettered. */
  readonly #failed = new Set<string>();
  #handlers: BusProcess[] = [];
  #isPublishing = true;

  constructor(private readonly context: ScenarioContext) {
    this.#progress = new GroupProgress(context.machines, `${ORDERS.name}.${SERVICE}`, ORDERS);
  }

  start(): void {
    void this.#publish();
    this.#addHandler();
  }

  act(): void {
    const { random } = this.context.sim;
    const running = this.#running();
    const roll = random.below(100);
    if (running.length === 0 || (roll < 45 && running.length < HANDLERS_MAX)) return this.#addHandler();
    const handler = running[random.below(running.length)]!;
    if (roll < 45) return;
    if (roll < 60) handler.host.crash(random.chance(60));
    else if (roll < 70) handler.leave();
    else if (roll < 85) void handler.host.blockEventLoop(random.below(5_000));
  }

  pendingWork(): string[] {
    if (this.#running().every(({ isLeaving }) => isLeaving)) this.#addHandler();
    return [
      ...(this.#isPublishing ? ['orders are in flight'] : []),
      ...this.#progress.lag(),
      ...this.#handlers.flatMap((handler) => handler.healthProblems()),
    ];
  }

  check(): void {
    const { machines, state, sim } = this.context;
    const inputs = positionsIn(machines, ORDERS);
    for (const { name } of EFFECTS) {
      for (const log of storedLogs(machines, name, 0)) state.violations.push(...checkOneOutputEach(inputs, log));
    }
    for (const input of inputs) sim.recordFault('message of a transactional handler', input);
  }

  async #publish(): Promise<void> {
    const { state, sim } = this.context;
    const publisher = new BusProcess(this.context.host('shop'), 'shop', (bus) => bus.declare([orders]));
    while (!state.isRecovering) {
      const { bus } = publisher;
      const count = 1 + sim.random.below(5);
      const burst = Array.from({ length: bus === undefined ? 0 : count }, () =>
        bus!.publish(orders, 'order', { key: `k${sim.random.below(8)}` }),
      );
      // An order that fails may or may not be stored. The checks take the orders from the log.
      for (const { status } of await Promise.allSettled(burst)) if (status === 'fulfilled') state.acknowledged += 1;
      await publisher.host.pause(sim.random.below(800));
    }
    state.violations.push(...publisher.violations);
    this.#isPublishing = false;
  }

  /** Also collects the violations of the processes. */
  #running(): readonly BusProcess[] {
    for (const { violations, hasLeft, host } of this.#handlers) {
      this.context.state.violations.push(...violations.splice(0));
      if (hasLeft && host.alive) host.crash(true);
    }
    return (this.#handlers = this.#handlers.filter(({ host }) => host.alive));
  }

  #addHandler(): void {
    const host = this.context.host(SERVICE);
    const setUp = (bus: Bus): void => {
      bus.declare(effects);
      bus.subscribe(orders, (_order, message) => this.#handle(bus, host, message), {
        transactional: true,
        from: 'earliest',
      });
    };
    this.#handlers.push(new BusProcess(host, SERVICE, setUp));
  }

  async #handle(bus: Bus, host: SimHost, message: Message): Promise<void> {
    const { random } = host.sim;
    const position = `${message.partition}/${message.offset}`;
    host.sim.trace(`${host.name} handles ${position}`);
    for (const effect of effects) {
      await bus.publish(effect, position, { cause: message });
      if (random.chance(40)) await host.pause(random.below(random.chance(4) ? 1_000 : 10));
      if (this.context.state.isRecovering || this.#failed.has(position) || !random.chance(3)) continue;
      this.#failed.add(position);
      throw new Error(`the handler of ${position} fails after a send`);
    }
  }
}
