import {
  type Bus,
  type Message,
  type RegisteredHandler,
  type SubscribeOptions,
  bytes,
  topic,
  topicPattern,
} from '@trunkline/bus';
import { patternCall } from './replaces/pattern-contracts.js';
import type { Route } from './routes.js';
import type { TrunklineServerOptions } from './server-options.js';

/** Receives the messages of one route. */
interface RouteReceiver {
  /** An event, or the request of a caller without `replaces`. */
  readonly record: (value: Uint8Array | null, message: Message) => Promise<void>;
  readonly call: (data: unknown, message: Message) => unknown;
}

/** The server parses the value itself, so that it can respond to a request that is not JSON. */
const UNPARSED_JSON = { ...bytes(), contentType: 'application/json' };

/** Registers a route's subscriber and, for requests with `replaces`, its responder. Each skips the other's messages. */
export function bindRoute(
  bus: Bus,
  route: Route,
  server: TrunklineServerOptions,
  receiver: RouteReceiver,
): RegisteredHandler[] {
  const { topics, isEvent } = route;
  const { replaces, concurrency, patterns } = server;
  const codec = replaces === undefined ? bytes() : UNPARSED_JSON;
  const mark = { ...(replaces !== undefined && { mixed: true }), ...(!isEvent && { hasCallers: true }) };
  const options = subscribeOptions(route, server);
  if (typeof topics !== 'string') {
    const pattern = topicPattern(topics, codec, { ...patterns, tombstones: true });
    return [bus.subscribe({ ...pattern, ...mark }, receiver.record, options)];
  }
  const responders =
    replaces === undefined || isEvent
      ? []
      : [bus.respond(patternCall(topics), receiver.call, concurrency === undefined ? {} : { concurrency })];
  const contract = { ...topic(topics, codec, { tombstones: true }), ...mark };
  return [...responders, bus.subscribe(contract, receiver.record, options)];
}

function subscribeOptions({ isEvent, isBroadcast }: Route, server: TrunklineServerOptions): SubscribeOptions {
  // The requests of Nest's Kafka client have no deadline, so old ones would run.
  const requestsFrom = server.replaces === undefined ? 'latest' : 'earliest';
  const { concurrency, order, from = isEvent ? undefined : requestsFrom } = server;
  const shared = { ...(concurrency !== undefined && { concurrency }), ...(order !== undefined && { order }) };
  return isBroadcast ? { ...shared, broadcast: true } : { ...shared, ...(from !== undefined && { from }) };
}
