import { Injectable } from '@nestjs/common';
import { DiscoveryService } from '@nestjs/core';
import { Bus, type BusHealth, type LaneHealth } from '@trunkline/bus';

/** What a health check answers, in the form of Terminus: one entry a bus. */
export type HealthResult = Record<string, BusHealth & { readonly message?: string }>;

/** What counts as ill. */
export interface HealthOptions {
  /**
   * A handler that is not through after so long, with messages waiting behind it or for its place, counts as deaf. Give a
   * function where handlers differ: `(lane) => (lane.name === 'work reports.make' ? 3_600_000 : 60_000)`. Missing: five
   * minutes for subscribers and responders; workers may take as long as they like. A long job that keeps nobody waiting is
   * never a fault.
   */
  readonly stalledAfterMs?: number | ((lane: LaneHealth) => number);
}

/** As long as Kafka lets a consumer take by default (`max.poll.interval.ms`). How long a job may take only its owner knows. */
const STALLED_AFTER_MS = 300_000;
const usualLimitMs = ({ name }: LaneHealth): number => (name.startsWith('work ') ? Infinity : STALLED_AFTER_MS);

/** What says of itself how it is: a bus, a `TrunklineServer`. */
export interface Watched {
  health(): BusHealth;
}

/**
 * Whether the buses of this application do what they are for. Red when a handler's subscription failed or was closed, the
 * engine is out of reach, or a handler is stuck; never "up but deaf".
 *
 * An indicator for Terminus: `health.check([() => trunkline.check('bus', { stalledAfterMs: 60_000 })])`.
 */
@Injectable()
export class TrunklineHealthIndicator {
  readonly #watched = new Set<Watched>();

  constructor(private readonly discovery: DiscoveryService) {}

  /** Looks at this one too: a `TrunklineServer` is no provider, and must be named. */
  watch(other: Watched): void {
    this.#watched.add(other);
  }

  /** Every bus of the application with what it says of itself; the first is the one without a name. */
  all(): readonly BusHealth[] {
    const buses = new Set<Watched>();
    for (const { instance } of this.discovery.getProviders()) if (instance instanceof Bus) buses.add(instance);
    return [...buses, ...this.#watched].map((bus) => bus.health());
  }

  get ready(): boolean {
    return this.all().every((health) => problemOf(health, {}) === undefined);
  }

  /**
   * Resolves with `{ [key]: { status: 'up', … } }`, or with `status: 'down'` and a `message` that says why; never rejects,
   * which Terminus would take for a fault of the check. With several buses the second one is `<key>.2`, and so on.
   */
  async check(key = 'trunkline', options: HealthOptions = {}): Promise<HealthResult> {
    const entries = this.all().map((health, index) => {
      const problem = problemOf(health, options);
      const name = index === 0 ? key : `${key}.${index + 1}`;
      return [name, problem === undefined ? health : { ...health, status: 'down' as const, message: problem }] as const;
    });
    return Object.fromEntries(entries);
  }
}

/** Why a bus is ill, in words; undefined when it is not. */
function problemOf(
  { status, state, lanes, inbox, reason: own }: BusHealth,
  { stalledAfterMs = usualLimitMs }: HealthOptions,
): string | undefined {
  if (own !== undefined && (state === 'starting' || state === 'failed')) return own;
  const silent = lanes.filter((lane) => lane.state !== 'running' && lane.state !== 'paused');
  const said = silent.map(
    ({ name, state: at, reason }) => `${name} is ${at}${reason === undefined ? '' : `: ${reason}`}`,
  );
  for (const lane of lanes) {
    const limitMs = typeof stalledAfterMs === 'function' ? stalledAfterMs(lane) : stalledAfterMs;
    if (lane.stalledMs < limitMs || lane.stalledMs === 0) continue;
    said.push(`${lane.name} is stuck: a handler keeps messages waiting for ${Math.round(lane.stalledMs)} ms`);
  }
  if (said.length > 0) return said.join(', ');
  if (status === 'up') return undefined;
  if (inbox?.reason !== undefined) return `the inbox is ${inbox.state}: ${inbox.reason}`;
  return state === 'running' && own !== undefined ? own : `the bus is ${state}`;
}
