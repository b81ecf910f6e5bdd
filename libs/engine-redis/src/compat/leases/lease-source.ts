import type { ClaimRequest, LeaseSource, Settlement } from '@trunkline/bus/engine';
import { groupBy } from '@trunkline/kernel';
import type { RedisLease } from './claim-codec.js';
import type { LeasedPartition } from './leased-partition.js';

/** Spreads the calls of a `LeaseDispatcher` over the partitions, because in a cluster no script can span two. */
export class RedisLeaseSource implements LeaseSource<RedisLease> {
  /** Redis keeps an expired claim until another member recovers it. */
  readonly renewsLate = true;
  readonly delaysReleases = true;
  readonly #byChannel = new Map<string, LeasedPartition[]>();
  /** In the order of their next turn. */
  readonly #normal = new Set<LeasedPartition>();
  readonly #preferred = new Set<LeasedPartition>();

  constructor(
    readonly leaseMs: number,
    readonly keyedLeaseMs: number,
    private readonly preferredChannels: readonly string[],
  ) {}

  get partitions(): readonly LeasedPartition[] {
    return [...this.#byChannel.values()].flat();
  }

  partitionsOf(channel: string): readonly LeasedPartition[] {
    return this.#byChannel.get(channel) ?? [];
  }

  /** The partitions of a channel must be added in order. */
  add(partition: LeasedPartition): void {
    this.#byChannel.set(partition.channel, [...this.partitionsOf(partition.channel), partition]);
    (this.preferredChannels.includes(partition.channel) ? this.#preferred : this.#normal).add(partition);
  }

  async claim(request: ClaimRequest): Promise<readonly RedisLease[]> {
    const leases: RedisLease[] = [];
    if (this.#preferred.size > 0) {
      await claimFrom(this.#normal, { ...request, count: request.normalCount }, leases);
      await claimFrom(this.#preferred, request, leases);
    }
    await claimFrom(this.#normal, request, leases);
    return leases;
  }

  async settle(settlements: readonly Settlement<RedisLease>[]): Promise<void> {
    const grouped = this.#byPartition(settlements, ({ lease }) => lease);
    await Promise.all(grouped.map(([partition, own]) => partition.settle(own)));
    for (const [partition, own] of grouped) for (const { lease } of own) partition.settled(lease);
  }

  async renew(leases: readonly RedisLease[]): Promise<readonly RedisLease[]> {
    const renewals = this.#byPartition(leases, (lease) => lease).map(([partition, own]) =>
      partition.renew([...new Set(own.map(({ claim }) => claim.token))]),
    );
    const ended = new Set((await Promise.all(renewals)).flat());
    return leases.filter(({ claim }) => ended.has(claim.token));
  }

  hasAvailable(): boolean {
    return this.partitions.some(({ mayHaveJobs }) => mayHaveJobs);
  }

  hasSuccessor({ delivery: { channel, partition, offset } }: RedisLease): boolean {
    return this.partitionsOf(channel)[partition]!.isBlocking(offset);
  }

  #byPartition<T>(items: readonly T[], leaseOf: (item: T) => RedisLease): [LeasedPartition, T[]][] {
    const grouped = groupBy(items, (item) => {
      const { channel, partition } = leaseOf(item).delivery;
      return this.partitionsOf(channel)[partition]!;
    });
    return [...grouped];
  }
}

/** Adds to `leases` until it has `count`, or every partition has come up short. Partitions take turns. */
async function claimFrom(turns: Set<LeasedPartition>, request: ClaimRequest, leases: RedisLease[]): Promise<void> {
  const exhausted = new Set<LeasedPartition>();
  for (;;) {
    const missing = request.count - leases.length;
    const candidates = [...turns].filter((each) => each.isWorthClaiming && !exhausted.has(each));
    // Short jobs come from one full partition at a time, because each partition costs a script to claim and to settle.
    const full = request.runMax > 1 ? candidates.filter(({ backlog }) => backlog >= missing) : [];
    const chosen = candidates.filter((each) => full.indexOf(each) < 1).slice(0, missing);
    if (chosen.length === 0) return;
    const bytes = Math.ceil((request.bytes - bytesOf(leases)) / chosen.length);
    if (bytes <= 0) return;
    const claims = chosen.map(async (partition, index) => {
      const count = Math.floor((missing + index) / chosen.length);
      turns.delete(partition);
      turns.add(partition);
      const claimed = await partition.claim(count, request.runMax, bytes);
      if (claimed.length < count) exhausted.add(partition);
      leases.push(...claimed);
    });
    await Promise.all(claims);
  }
}

function bytesOf(leases: readonly RedisLease[]): number {
  return leases.reduce((sum, { delivery: { key, value } }) => sum + (key?.length ?? 0) + (value?.length ?? 0), 0);
}
