import {
  type Deliver,
  LeaseDispatcher,
  type Subscription,
  type SubscriptionCapacity,
  type SubscriptionStatus,
  unlessAborted,
} from '@trunkline/bus/engine';
import { type TopicImage, nameOfPartition } from '@trunkline/kafka-client';
import { withConditions } from '@trunkline/kernel';
import { asTrunklineError } from '../errors.js';
import { awaitReady } from '../readiness.js';
import type { SharedState } from '../subscription.js';
import { TopicWatch, missingTopicError, reportRecreated } from '../topic-watch.js';
import type { ShareJob } from './share-groups/share-job.js';
import { ShareLeases, type ShareLeasesOptions } from './share-groups/share-leases.js';

export interface LeaseSubscriptionSpec extends Omit<ShareLeasesOptions, 'sink'> {
  /** The topics of `options.channels`. */
  readonly topics: readonly TopicImage[];
  readonly deliver: Deliver;
  readonly shared: SharedState;
}

/** A subscription whose members lease single messages of a share group. */
export class LeaseSubscription implements Subscription {
  readonly #member: ShareLeases;
  readonly #dispatcher: LeaseDispatcher<ShareJob>;
  readonly #topics: TopicWatch;
  #closing: Promise<void> | undefined;
  #end: () => void = () => {};
  readonly ended = new Promise<void>((resolve) => (this.#end = resolve));

  private constructor(private readonly spec: LeaseSubscriptionSpec) {
    const { cluster, options, topics, deliver, shared } = spec;
    this.#member = new ShareLeases({
      ...spec,
      sink: {
        offer: (leases, sinceMs) => this.#dispatcher.offer(leases, sinceMs),
        wake: () => this.#dispatcher.wake(),
      },
    });
    const { clock } = cluster.ports;
    this.#dispatcher = new LeaseDispatcher({ subscription: options, deliver, clock, source: this.#member, batchMs: 8 });
    this.#topics = new TopicWatch(cluster, topics, {
      changed: ({ name }, isRecreated) => {
        if (isRecreated) reportRecreated(cluster, options, name);
      },
      abandoned: shared.restoreInternal,
    });
    this.#topics.check();
  }

  /** Resolves once the subscription is consuming. On failure it cleans up. */
  static async open(spec: LeaseSubscriptionSpec): Promise<Subscription> {
    const subscription = new LeaseSubscription(spec);
    const member = subscription.#member;
    spec.shared.open.add(subscription);
    try {
      const ready = unlessAborted(spec.options.signal, () => Promise.race([member.ready(), subscription.ended]));
      await awaitReady(spec.cluster, spec.options.channels, ready, () => member.lastError ?? 'its group is not ready');
    } catch (reason) {
      await subscription.close(0);
      throw asTrunklineError(reason);
    }
    return subscription;
  }

  status(): SubscriptionStatus {
    const { cluster, options } = this.spec;
    const assigned = options.channels.flatMap((topic) =>
      (cluster.image.topics.get(topic)?.partitions ?? []).map(({ partition }) => nameOfPartition({ topic, partition })),
    );
    const status = this.#dispatcher.status(assigned);
    if (status.state === 'closed') return status;
    const stalledMs = Math.max(status.stalledMs ?? 0, this.#member.stalledMs);
    const problems = [missingTopicError(cluster, options.channels), this.#member.lastError];
    return withConditions({ ...status, stalledMs }, problems, this.spec.shared.deletionNotice(options.channels));
  }

  pause(): void {
    this.#dispatcher.pause();
  }

  resume(): void {
    this.#dispatcher.resume();
  }

  resize(capacity: SubscriptionCapacity): void {
    this.#dispatcher.resize(capacity);
  }

  close(deadlineMs: number): Promise<void> {
    this.#closing ??= this.#close(deadlineMs);
    return this.#closing;
  }

  async #close(deadlineMs: number): Promise<void> {
    this.#topics.close();
    try {
      await this.#dispatcher.close(deadlineMs);
      await this.#member.close();
    } finally {
      this.spec.shared.open.delete(this);
      this.#end();
    }
  }
}
