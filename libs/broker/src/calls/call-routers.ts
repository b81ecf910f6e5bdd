import { CALL_LIMITS, CallRouter, QueueBudget } from '@trunkline/call-router';
import type { Clock, Timer, Uuid } from '@trunkline/kernel';
import {
  type MetadataDelta,
  type MetadataImage,
  type MetadataManager,
  type TopicImage,
  brokerConfigText,
  topicConfigText,
} from '@trunkline/broker-metadata';
import { type ErrorName, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../config/broker-config.js';
import type { CallCounters, CallStats } from './call-stats.js';
import type { Route, RoutePeer, RouteRejection } from './route.js';

export interface CallRoutersOptions {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly metadata: MetadataManager;
}

/**
 * Hosts the router of each call whose partition 0 this broker leads. It never reads or writes a call's log.
 *
 * A router is created on first use and stays while the broker leads, so there are no more routers than topics.
 */
export class CallRouters {
  readonly counters: CallCounters = {
    requests: 0,
    replies: 0,
    refusals: { absent: 0, overloaded: 0, returned: 0, lost: 0, denied: 0 },
  };
  readonly #routes = new Map<string, Route>();
  /** When this broker became the leader of each topic's partition 0. */
  readonly #ledSinceMs = new Map<Uuid, number>();
  readonly #budget = new QueueBudget();
  readonly #ticking = new Set<Route>();
  readonly #unflushed: RoutePeer[] = [];
  #image: MetadataImage;
  #timer: Timer | undefined;
  #isClosed = false;

  private constructor(private readonly options: CallRoutersOptions) {
    this.#image = options.metadata.image;
  }

  static async open(options: CallRoutersOptions): Promise<CallRouters> {
    const routers = new CallRouters(options);
    await options.metadata.subscribe((delta) => routers.#trackLeadership(delta));
    options.metadata.watchImage((image) => routers.#follow(image));
    return routers;
  }

  /** Returns the route of a call, or why this broker has none. */
  find(call: string): Route | RouteRejection {
    const { clock, metadata } = this.options;
    const topic = metadata.image.topics.byName(call);
    if (topic === undefined || !this.#leads(topic)) return this.#rejectionOf(topic);
    const known = this.#routes.get(call);
    if (known !== undefined) return known;
    const absentSinceMs = this.#ledSinceMs.get(topic.id) ?? clock.monotonicMs();
    const router = new CallRouter(call, { absentSinceMs, budget: this.#budget });
    const route = { router, topicId: topic.id, peers: new Set<RoutePeer>(), ...this.#sizeLimitsOf(call) };
    this.#routes.set(call, route);
    return route;
  }

  /** Call after a router has had input, which may have given it deadlines. */
  watch(route: Route): void {
    if (this.#isClosed || !route.router.needsTicks) return;
    this.#ticking.add(route);
    this.#timer ??= this.options.clock.after(CALL_LIMITS.tickMs, () => this.#tick());
  }

  /** Has a peer write its frames in the next {@link flush}. */
  flushLater(peer: RoutePeer): void {
    this.#unflushed.push(peer);
  }

  /** Writes the frames that the routers have sent. Call it at the end of each event. */
  flush(): void {
    for (let peer = this.#unflushed.pop(); peer !== undefined; peer = this.#unflushed.pop()) peer.flush();
  }

  stats(): CallStats {
    const totals = { responders: 0, queued: 0, unanswered: 0 };
    for (const { router } of this.#routes.values()) {
      const { responders, queued, unanswered } = router.stats;
      totals.responders += responders;
      totals.queued += queued;
      totals.unanswered += unanswered;
    }
    const counters = { ...this.counters, refusals: { ...this.counters.refusals } };
    return { ...counters, ...totals, routers: this.#routes.size, queuedBytes: this.#budget.usedBytes };
  }

  /** Returns the queued requests to their callers, and notifies every peer. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const route of this.#routes.values()) this.#drop(route, this.#rejectionOf(undefined));
    this.flush();
  }

  #leads(topic: TopicImage): boolean {
    return !this.#isClosed && topic.partitions[0]?.leader === this.options.config.nodeId;
  }

  #rejectionOf(topic: TopicImage | undefined): RouteRejection {
    const isUnknown = topic === undefined && !this.#isClosed;
    const name: ErrorName = isUnknown ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'NOT_LEADER_OR_FOLLOWER';
    const { leader = -1, leaderEpoch = -1 } = (this.#isClosed ? undefined : topic?.partitions[0]) ?? {};
    return { errorCode: errorCode(name), leaderId: leader, leaderEpoch };
  }

  /** A reply belongs to a reply topic, which usually has the broker's default limit. */
  #sizeLimitsOf(call: string): Pick<Route, 'requestBytesMax' | 'replyBytesMax'> {
    const { configs } = this.options.metadata.image;
    const { statics } = this.options.config;
    const requestBytesMax = Number(topicConfigText(configs, statics, call, 'max.message.bytes'));
    const defaultBytesMax = Number(brokerConfigText(configs, statics, 'message.max.bytes'));
    return { requestBytesMax, replyBytesMax: Math.max(requestBytesMax, defaultBytesMax) };
  }

  #trackLeadership({ createdTopics, changedTopics, deletedTopics }: MetadataDelta): void {
    const nowMs = this.options.clock.monotonicMs();
    for (const { id } of deletedTopics) this.#ledSinceMs.delete(id);
    for (const topic of [...createdTopics, ...changedTopics.map(({ after }) => after)]) {
      if (!this.#leads(topic)) this.#ledSinceMs.delete(topic.id);
      else if (!this.#ledSinceMs.has(topic.id)) this.#ledSinceMs.set(topic.id, nowMs);
    }
  }

  #follow(image: MetadataImage): void {
    const before = this.#image;
    this.#image = image;
    if (image.topics === before.topics && image.configs === before.configs && image.acls === before.acls) return;
    for (const [call, route] of this.#routes) {
      const topic = image.topics.byId(route.topicId);
      if (topic === undefined || !this.#leads(topic)) {
        this.#drop(route, this.#rejectionOf(topic));
        continue;
      }
      if (image.configs !== before.configs) Object.assign(route, this.#sizeLimitsOf(call));
      if (image.acls !== before.acls) for (const peer of route.peers) peer.reauthorize(route);
    }
    this.flush();
  }

  #drop(route: Route, rejection: RouteRejection): void {
    this.#routes.delete(route.router.call);
    this.#ticking.delete(route);
    route.router.close();
    for (const peer of route.peers) peer.routeClosed(route, rejection);
  }

  #tick(): void {
    this.#timer = undefined;
    const nowMs = this.options.clock.monotonicMs();
    const routes = [...this.#ticking];
    this.#ticking.clear();
    for (const route of routes) {
      route.router.tick(nowMs);
      this.watch(route);
    }
    this.flush();
  }
}
