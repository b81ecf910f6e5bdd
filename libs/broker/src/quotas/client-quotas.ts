import type { Clock } from '@trunkline/kernel';
import {
  CONNECTION_RATE,
  type ClientQuotasImage,
  type MetadataImage,
  QUOTA_KEYS,
  type QuotaKey,
  canonicalIp,
  quotaEntityKey,
} from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import { principalOf } from '../security/authentication/principal.js';
import type { RequestContext } from '../server/request-context.js';

/** The limit on tracked usages, and on cached lookups. Clients choose their ids, so there can be any number. */
const TRACKED_MAX = 10_000;
/** Clients whose ids agree in this many characters share a usage. An entity's name is shorter. */
const NAME_LENGTH_MAX = 513;
const SWEEP_INTERVAL_MS = 1_000;
const THROTTLE_MS_MAX = 2 ** 31 - 1;
/** At this rate one unit already exceeds the longest throttle. A lower one could overflow a usage to infinity. */
const PER_SECOND_MIN = 1e-7;

/** A quota as it applies to one client. */
export interface AppliedQuota {
  readonly key: QuotaKey;
  /** Bytes, milliseconds, partitions or connections per second. */
  readonly perSecond: number;
  /** How far usage may run ahead of the rate without throttling. */
  readonly burstMs: number;
  /** Identifies the usage. Clients share one if the quota's entity does not distinguish them. */
  readonly usage: string;
  /** The usage that all further clients of the entity share while too many are tracked. */
  readonly sharedUsage: string;
}

export type AppliedQuotas = Partial<Record<QuotaKey, AppliedQuota>>;

/** Throttled requests and their total delay since startup, by quota. */
export type ThrottleStats = Readonly<Record<QuotaKey, { requests: number; throttleMs: number }>>;

/**
 * The client quotas of this node, and their usage. A usage is one number: the time at which everything that the client
 * has used would have been allowed at the quota's rate. A usage in the past is the same as none, so it can be dropped.
 */
export class ClientQuotas {
  readonly stats = Object.fromEntries(QUOTA_KEYS.map((key) => [key, { requests: 0, throttleMs: 0 }])) as ThrottleStats;
  readonly #usedUntilMs = new Map<string, number>();
  readonly #applied = new Map<string, AppliedQuotas>();
  #image: ClientQuotasImage | undefined;
  #ipRates: { readonly image: ClientQuotasImage; readonly byIp: ReadonlyMap<string | null, number> } | undefined;
  #sweptMs = -Infinity;
  readonly #windowMs: number;
  readonly #burstMs: number;
  readonly #mutationBurstMs: number;

  constructor(
    config: Pick<BrokerConfig, 'integer'>,
    private readonly metadata: { readonly image: Pick<MetadataImage, 'clientQuotas'> },
    private readonly clock: Clock,
  ) {
    this.#windowMs = config.integer('quota.window.size.seconds') * 1000;
    this.#burstMs = Math.max(1, config.integer('quota.window.num') - 1) * this.#windowMs;
    this.#mutationBurstMs =
      config.integer('controller.quota.window.num') * config.integer('controller.quota.window.size.seconds') * 1000;
  }

  get trackedCount(): number {
    return this.#usedUntilMs.size;
  }

  /** The quotas of a request's client. Undefined while the cluster has none, which costs nothing to find out. */
  of(context: Pick<RequestContext, 'principal' | 'clientId'>): AppliedQuotas | undefined {
    const image = this.metadata.image.clientQuotas;
    if (image === undefined) return undefined;
    if (image !== this.#image || this.#applied.size >= TRACKED_MAX) this.#applied.clear();
    this.#image = image;
    const principal = principalOf(context);
    const user = principal.slice(principal.indexOf(':') + 1).slice(0, NAME_LENGTH_MAX);
    const clientId = (context.clientId ?? '').slice(0, NAME_LENGTH_MAX);
    const client = quotaEntityKey(user, clientId);
    let applied = this.#applied.get(client);
    if (applied === undefined) {
      applied = this.#resolve(image, user, clientId);
      this.#applied.set(detached(client), applied);
    }
    return applied;
  }

  /** Counts a new connection against the quota of its IP address. A rejected one is not counted, as in Kafka. */
  admitConnection(host: string): boolean {
    const image = this.metadata.image.clientQuotas;
    const ip = image && canonicalIp(host);
    if (image === undefined || ip === undefined) return true;
    if (this.#ipRates?.image !== image) this.#ipRates = { image, byIp: ratesByIp(image) };
    const perSecond = this.#ipRates.byIp.get(ip) ?? this.#ipRates.byIp.get(null);
    if (perSecond === undefined) return true;
    const [usage, sharedUsage] = [`ip ${perSecond} ${ip}`, `ip ${perSecond} shared`];
    const quota = { key: CONNECTION_RATE, perSecond, burstMs: this.#burstMs, usage, sharedUsage } as const;
    if (this.count(quota, this.charge(quota, 1)) === 0) return true;
    this.charge(quota, -1);
    return false;
  }

  /** How long the client must wait until it is within its quota again; 0 if it is. */
  throttleMs(quota: AppliedQuota): number {
    return this.charge(quota, 0);
  }

  /** Adds to the usage, or subtracts from it, and returns {@link throttleMs}. */
  charge(quota: AppliedQuota, amount: number): number {
    const nowMs = this.clock.monotonicMs();
    const usage = this.#usageOf(quota, nowMs);
    const isTime = quota.key === 'request_percentage';
    const costMs = (amount * 1000) / Math.max(quota.perSecond, PER_SECOND_MIN);
    let untilMs = Math.max(nowMs, this.#usedUntilMs.get(usage) ?? nowMs) + costMs;
    // As in Kafka, request time delays a client by one window at most, and is forgotten after all windows.
    if (isTime) untilMs = Math.min(untilMs, nowMs + 2 * quota.burstMs + this.#windowMs);
    if (amount !== 0) this.#usedUntilMs.set(usage, untilMs);
    const throttleMs = Math.ceil(Math.max(0, untilMs - nowMs - quota.burstMs));
    return Math.min(throttleMs, isTime ? this.#windowMs : THROTTLE_MS_MAX);
  }

  /** Counts a request that a quota has throttled, and returns `throttleMs`. */
  count({ key }: AppliedQuota, throttleMs: number): number {
    if (throttleMs > 0) {
      this.stats[key].requests += 1;
      this.stats[key].throttleMs += throttleMs;
    }
    return throttleMs;
  }

  #usageOf({ usage, sharedUsage }: AppliedQuota, nowMs: number): string {
    const usages = this.#usedUntilMs;
    if (usages.size < TRACKED_MAX || usages.has(usage)) return usage;
    if (nowMs - this.#sweptMs >= SWEEP_INTERVAL_MS) {
      this.#sweptMs = nowMs;
      for (const [name, untilMs] of usages) if (untilMs <= nowMs) usages.delete(name);
    }
    return usages.size < TRACKED_MAX ? usage : sharedUsage;
  }

  /** For each quota, the most specific entity wins: the user before the client id, and a name before the default. */
  #resolve(image: ClientQuotasImage, user: string, clientId: string): AppliedQuotas {
    const applied: AppliedQuotas = {};
    for (const userPart of [user, null, undefined]) {
      for (const clientPart of [clientId, null, undefined]) {
        const entity = quotaEntityKey(userPart, clientPart);
        const values = image.get(entity)?.values;
        for (const key of QUOTA_KEYS) {
          const limit = values?.get(key);
          if (limit === undefined || applied[key] !== undefined) continue;
          const client = quotaEntityKey(
            userPart === null ? user : userPart,
            clientPart === null ? clientId : clientPart,
          );
          // The limit is part of the name, so that a client whose quota is raised does not keep its delay.
          const [usage, sharedUsage] = [detached(`${key} ${limit} ${client}`), `${key} ${limit} shared ${entity}`];
          const perSecond = key === 'request_percentage' ? limit * 10 : limit;
          const burstMs = key === 'controller_mutation_rate' ? this.#mutationBurstMs : this.#burstMs;
          applied[key] = { key, perSecond, burstMs, usage, sharedUsage: detached(sharedUsage) };
        }
      }
    }
    return applied;
  }
}

/** The key of the default is null. If an address has quotas under several spellings, the lowest applies. */
function ratesByIp(image: ClientQuotasImage): ReadonlyMap<string | null, number> {
  const rates = new Map<string | null, number>();
  for (const { entity, values } of image.values()) {
    const [rate, name = null] = [values.get(CONNECTION_RATE), entity[0]?.entityName];
    const ip = rate === undefined || name === null ? null : canonicalIp(name);
    if (rate !== undefined && ip !== undefined) rates.set(ip, Math.min(rate, rates.get(ip) ?? Infinity));
  }
  return rates;
}

/** Copies a string, because one that was built from a slice retains the whole original. */
function detached(text: string): string {
  return JSON.parse(JSON.stringify(text)) as string;
}
