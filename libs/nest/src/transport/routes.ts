import { type MessageHandler, Transport } from '@nestjs/microservices';
import { misuse } from '../errors.js';
import { wildcardOf } from './replaces/wildcards.js';
import type { TrunklineServerOptions } from './server-options.js';
import { topicOf } from './topic-name.js';

/** `*` of Redis and NATS, and the trailing `>` of NATS, in a pattern that is not an object. */
const WILDCARD = /^(?!\{).*(\*|(^|\.)>$)/;

/** One pattern of a server, with its handlers. */
export interface Route {
  readonly name: string;
  /** Only a pattern of events can have several. */
  readonly handlers: readonly MessageHandler[];
  readonly isEvent: boolean;
  readonly isBroadcast: boolean;
  readonly topics: string | RegExp;
  /** For a wildcard: the patterns that it stands for. */
  readonly wildcard: RegExp | undefined;
}

/** `expression` is set if the handler's pattern is a RegExp. Throws `MISUSE` for a route that the server cannot serve. */
export function createRoute(
  name: string,
  first: MessageHandler,
  expression: RegExp | undefined,
  options: TrunklineServerOptions,
): Route {
  const { replaces, values } = options;
  const isEvent = first.isEventHandler === true;
  const isBroadcast = broadcastOf(name, chainOf(first), options);
  if (replaces === undefined && values === 'json' && expression === undefined && WILDCARD.test(name))
    throw misuse(`the pattern "${name}" has a wildcard; set replaces, or use a regular expression`);
  const wildcard = replaces === undefined || expression !== undefined ? undefined : wildcardOf(name, replaces);
  const topics = expression ?? wildcard?.topics ?? topicOf(name);
  if (replaces !== undefined && !isEvent && (isBroadcast || typeof topics !== 'string')) {
    const advice = isBroadcast ? 'remove broadcast' : 'list its patterns';
    throw misuse(
      `${name}: with replaces, a request goes to one handler of its exact pattern; ${advice}, or use @EventPattern`,
    );
  }
  const handlers = isEvent ? chainOf(first) : [first];
  // Nest's wrapper would call the next handler itself, so that a retry could not leave out those that have succeeded.
  for (const handler of handlers) delete handler.next;
  return { name, handlers, isEvent, isBroadcast, topics, wildcard: wildcard?.patterns };
}

/**
 * The handlers of an event that the subscription of `own` has received. A topic has one subscription, however many
 * routes match it. NATS and Redis run all of them. Nest's RabbitMQ server runs the exact one, or else the first.
 */
export function matchingHandlers(
  own: Route,
  pattern: string,
  wildcards: readonly Route[],
  replaces: Transport | undefined,
): readonly MessageHandler[] {
  if (wildcards.length === 0) return own.handlers;
  const matching = wildcards.filter(
    ({ wildcard, isBroadcast }) => isBroadcast === own.isBroadcast && wildcard?.test(pattern),
  );
  if (own.wildcard === undefined) matching.unshift(own);
  return (replaces === Transport.RMQ ? matching.slice(0, 1) : matching).flatMap(({ handlers }) => handlers);
}

function chainOf(first: MessageHandler): MessageHandler[] {
  return first.next === undefined ? [first] : [first, ...chainOf(first.next)];
}

/** The handlers of one pattern share a subscription. */
function broadcastOf(route: string, handlers: readonly MessageHandler[], server: TrunklineServerOptions): boolean {
  const choices = new Set<boolean>();
  for (const { extras, isEventHandler } of handlers) {
    const choice: unknown = extras?.['broadcast'] ?? (isEventHandler === true && (server.broadcast ?? false));
    if (typeof choice !== 'boolean')
      throw misuse(`${route}: broadcast must be true or false, got ${JSON.stringify(choice)}`);
    choices.add(choice);
  }
  if (choices.size > 1) throw misuse(`${route}: all handlers of a pattern must have the same broadcast setting`);
  return choices.has(true);
}
