import { Injectable } from '@nestjs/common';
import { DiscoveryService } from '@nestjs/core';
import { Bus, type BusHealth, type HandlerHealth } from '@trunkline/bus';
import { AppLifecycle } from './lifecycle/app-lifecycle.js';

/** The result of a health check in Terminus's format, with one entry per bus. */
export type HealthResult = Record<string, BusHealth & { readonly message?: string }>;

/** Options for {@link TrunklineHealthIndicator.check}. */
export interface HealthOptions {
  /**
   * A handler is stalled if it has run this long while other messages wait for it or for its slot. It can be a function
   * of the handler. A number is also the limit for the oldest waiting row of an outbox. Default: five minutes, and no
   * limit for workers.
   *
   * @example
   * { stalledAfterMs: (handler) => (handler.name.startsWith('work ') ? Infinity : 60_000) }
   */
  readonly stalledAfterMs?: number | ((handler: HandlerHealth) => number);
}

/**
 * Kafka's default `max.poll.interval.ms`. Workers have no default, because only the application knows how long a job
 * may take.
 */
const STALLED_AFTER_MS = 300_000;
const defaultLimitMs = ({ name }: HandlerHealth): number => (name.startsWith('work ') ? Infinity : STALLED_AFTER_MS);

/** An object that reports its health, such as a bus or a `TrunklineServer`. */
export interface HealthSource {
  health(): BusHealth;
}

/**
 * A Terminus health indicator for all buses of the application. It is down when a handler's subscription has failed or
 * was closed, when the engine is unreachable, or when a handler or an outbox is stalled.
 *
 * @example
 * health.check([() => trunkline.check('bus')]);
 */
@Injectable()
export class TrunklineHealthIndicator {
  readonly #sources = new Set<HealthSource>();

  constructor(private readonly discovery: DiscoveryService) {}

  /** Includes another source in the checks. A `TrunklineServer` must be added here, unless it has `replaces`. */
  watch(source: HealthSource): void {
    this.#sources.add(source);
  }

  /** The health of every bus of the application, followed by that of the watched sources. */
  all(): readonly BusHealth[] {
    const buses = new Set<HealthSource>();
    const others = new Set(this.#sources);
    for (const { instance } of this.discovery.getProviders()) {
      if (instance instanceof Bus) buses.add(instance);
      if (instance instanceof AppLifecycle) for (const server of instance.checkedServers) others.add(server);
    }
    return [...buses, ...others].map((bus) => bus.health());
  }

  /** Whether {@link check} is up. For a readiness probe, use {@link checkReadiness}. */
  get ready(): boolean {
    return this.all().every((health) => problemOf(health, {}) === undefined);
  }

  /**
   * Resolves with `{ [key]: { status: 'up', … } }`, or with `status: 'down'` and the reason in `message`. It never
   * rejects, because Terminus would report that as a failure of the check itself. A second bus is `<key>.2`, and so on.
   */
  async check(key = 'trunkline', options: HealthOptions = {}): Promise<HealthResult> {
    const entries = this.all().map((health, index) => {
      const problem = problemOf(health, options);
      const name = index === 0 ? key : `${key}.${index + 1}`;
      return [name, problem === undefined ? health : { ...health, status: 'down' as const, message: problem }] as const;
    });
    return Object.fromEntries(entries);
  }

  /**
   * For a readiness probe: `{ [key]: { status: 'up' } }` from when every bus has started until the shutdown begins. It
   * ignores problems that instances share, such as an open breaker or an outage of the server, because they would take
   * all instances out of service together. Alert on {@link check} for those. It never rejects.
   *
   * @example
   * health.check([() => trunkline.checkReadiness('bus')]);
   */
  async checkReadiness(
    key = 'trunkline',
  ): Promise<Record<string, { readonly status: 'up' | 'down'; readonly message?: string }>> {
    const message = this.#whyNotServing();
    return { [key]: message === undefined ? { status: 'up' } : { status: 'down', message } };
  }

  #whyNotServing(): string | undefined {
    if (this.discovery.getProviders().some(({ instance }) => instance instanceof AppLifecycle && instance.isStopping))
      return 'the application is shutting down';
    const idle = this.all().find(({ state }) => state !== 'running');
    return idle && `the bus is ${idle.state}${idle.reason === undefined ? '' : `: ${idle.reason}`}`;
  }
}

/** Returns why a bus is unhealthy, or undefined if it is healthy. */
export function problemOf(
  { status, state, lanes, inbox, reason: busReason, outboxWaitingMs = 0 }: BusHealth,
  { stalledAfterMs = defaultLimitMs }: HealthOptions,
): string | undefined {
  if (busReason !== undefined && (state === 'starting' || state === 'failed')) return busReason;
  const notConsuming = lanes.filter((handler) => handler.state !== 'running' && handler.state !== 'paused');
  const problems = notConsuming.map(
    ({ name, state: handlerState, reason }) => `${name} is ${handlerState}${reason === undefined ? '' : `: ${reason}`}`,
  );
  for (const handler of lanes) {
    const limitMs = typeof stalledAfterMs === 'function' ? stalledAfterMs(handler) : stalledAfterMs;
    if (handler.stalledMs < limitMs || handler.stalledMs === 0) continue;
    problems.push(
      `${handler.name} is stalled: an unfinished message has blocked others for ${Math.round(handler.stalledMs)} ms`,
    );
  }
  if (inbox?.reason !== undefined) problems.push(`the inbox is ${inbox.state}: ${inbox.reason}`);
  if (state === 'running' && busReason !== undefined) problems.push(busReason);
  if (outboxWaitingMs > (typeof stalledAfterMs === 'number' ? stalledAfterMs : STALLED_AFTER_MS))
    problems.push(
      `the outbox is stalled: its relay has not advanced past its oldest row for ${Math.round(outboxWaitingMs)} ms`,
    );
  return problems.join(', ') || (status === 'up' ? undefined : `the bus is ${state}`);
}
