import { TrunklineError, text, topic } from '@trunkline/bus';
import { BUS_PARTITIONS, BusProcess } from './bus-process.js';
import type { SimHost } from './host.js';

export const events = topic('events', text(), { partitions: BUS_PARTITIONS });
export const EVENTS_GROUP = 'events.subscribers';
/** Errors that a publish may fail with under the injected faults. */
const EXPECTED_ERRORS: readonly string[] = ['TIMED_OUT', 'ENGINE_UNAVAILABLE', 'CLOSED'];

/** What was published to the topic. Events are numbered in the order in which their sends started. */
export interface EventHistory {
  nextEvent: number;
  readonly acknowledged: Set<number>;
}

/** Publishes numbered events. */
export class SimPublisher extends BusProcess {
  inFlight = 0;

  constructor(
    host: SimHost,
    private readonly history: EventHistory,
  ) {
    super(host, 'publishers', (bus) => bus.declare([events]));
  }

  /** Publishes one event without waiting for the result. */
  publish(): void {
    const { bus, host, history } = this;
    if (bus === undefined) return;
    const event = history.nextEvent++;
    this.inFlight += 1;
    void bus
      .publish(events, `event:${event}`, { key: `k${host.sim.random.below(20)}` })
      .then(
        () => {
          host.sim.trace(`event ${event} acknowledged`);
          history.acknowledged.add(event);
        },
        (reason: unknown) => {
          host.sim.trace(`event ${event} failed: ${String(reason)}`);
          if (reason instanceof TrunklineError && EXPECTED_ERRORS.includes(reason.code)) return;
          this.violations.push(`publishing event ${event} failed with ${String(reason)}`);
        },
      )
      .finally(() => (this.inFlight -= 1));
  }
}

/** Subscribes to the events, as a group member or as a broadcast subscriber. */
export class SimSubscriber extends BusProcess {
  constructor(
    host: SimHost,
    options: { readonly from: 'earliest' | 'latest' } | { readonly broadcast: true },
    onEvent: (event: number) => void,
  ) {
    const handle = async (value: string): Promise<void> => {
      await host.pause(host.sim.random.below(8));
      host.sim.trace(`${host.name} handled ${value}`);
      onEvent(eventNumber(value));
    };
    super(host, 'subscribers', (bus) => void bus.subscribe(events, handle, options));
  }
}

export function eventNumber(value: string): number {
  return Number(value.split(':')[1]);
}
