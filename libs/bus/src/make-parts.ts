import { silentLogger } from '@trunkline/kernel';
import { Channels } from './channels.js';
import { channelName } from './contract.js';
import { Delays } from './delays.js';
import { TrunklineError } from './error.js';
import { limitsOf } from './limits.js';
import type { BusOptions } from './options.js';
import { Outbox } from './outbox.js';
import type { BusParts } from './parts.js';
import { DEFAULT_RETRY, retryPolicy } from './retry.js';
import { SendValidator } from './send-validator.js';

/** What the parts of a bus share. Every unique id begins with `prefix`. Throws `MISUSE` for a wrong name, limit or policy. */
export function makeParts(options: BusOptions, prefix: string): BusParts {
  const { engine, clock, random } = options;
  const service = channelName(`service "${options.service}"`, options.service);
  const limits = limitsOf(options.limits, engine);
  let ids = 0;
  const parts = {
    service,
    engine,
    clock,
    random,
    logger: options.logger ?? silentLogger,
    limits,
    claims: options.claims,
    interceptors: options.interceptors ?? [],
    sendInterceptors: options.sendInterceptors ?? [],
    observer: options.observer,
    retry: retryPolicy(options.retry, DEFAULT_RETRY, 'the bus'),
    outbox: new Outbox(engine, limits),
    validator: booleanOption('validateOnSend', options.validateOnSend) ? new SendValidator(clock, limits) : undefined,
    channels: new Channels(engine),
    uniqueId: () => prefix + String(ids++),
  };
  return { ...parts, delays: new Delays(parts) };
}

/** Throws `MISUSE` for anything but a boolean: the string "false" from an environment variable would be truthy. */
export function booleanOption(name: string, value: unknown = false): boolean {
  if (typeof value === 'boolean') return value;
  throw new TrunklineError('MISUSE', `${name} must be true or false, got ${JSON.stringify(value)}`);
}
