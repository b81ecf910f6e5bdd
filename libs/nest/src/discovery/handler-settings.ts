import type { BatchOptions, BreakerOptions, DeliveryOrder, RateLimit, Recurrence, RetryPolicy } from '@trunkline/bus';
import { TrunklineError, cron } from '@trunkline/bus';
import type { HandlerMetadata } from '../decorators/handler-metadata.js';
import { handlerName, isList, targetName } from '../decorators/handler-target.js';
import { misuse } from '../errors.js';
import type { DiscoveredHandler } from './explorer.js';

/**
 * Run-time settings that override a handler's decorator. An undefined value keeps the decorator's value. Responders
 * accept `concurrency`, and schedules accept `recurrence`, `retry`, `leaseMs` and `drainMs`. A number or boolean may be a string,
 * as `ConfigService` returns it.
 */
export interface HandlerSettings {
  /** `false`: the handler is not bound in this process and joins no group. Default: true. */
  readonly enabled?: boolean | undefined;
  readonly concurrency?: number | undefined;
  readonly leaseMs?: number | undefined;
  readonly drainMs?: number | undefined;
  readonly order?: DeliveryOrder | undefined;
  readonly from?: 'earliest' | 'latest' | undefined;
  readonly rate?: Optional<Pick<RateLimit, 'count' | 'perMs'>> | undefined;
  readonly retry?: Optional<Pick<RetryPolicy, 'attempts' | 'backoff'>> | undefined;
  readonly breaker?: boolean | Optional<BreakerOptions> | undefined;
  /** Allowed only if the handler's decorator sets `batch`. */
  readonly batch?: Optional<BatchOptions> | undefined;
  /** The times of a schedule. A string is a cron expression, in the time zone of the decorator's `cron`, or else in UTC. */
  readonly recurrence?: Recurrence | string | undefined;
}
type Optional<Options> = { readonly [Name in keyof Options]?: Options[Name] | undefined };

const CONSUMER_SETTINGS = ['concurrency', 'order', 'rate', 'retry', 'from', 'batch', 'breaker', 'leaseMs', 'drainMs'];
const ALLOWED_SETTINGS: Readonly<Record<HandlerMetadata['kind'], readonly string[]>> = {
  subscribe: CONSUMER_SETTINGS,
  work: CONSUMER_SETTINGS,
  onJobFailed: ['concurrency', 'from'],
  respond: ['concurrency'],
  schedule: ['recurrence', 'retry', 'leaseMs', 'drainMs'],
};
/** The settings whose values are strings. All others are numbers or objects of numbers. */
const STRING_SETTINGS = ['order', 'from'];

const BOOLEANS = new Map<unknown, boolean>([
  ['true', true],
  ['false', false],
]);

/** A handler with its settings applied. */
export interface ConfiguredHandler extends DiscoveredHandler {
  readonly isEnabled: boolean;
}

/**
 * Applies the settings to the handlers of a bus. The keys are the names of topics, queues, calls and schedules. A
 * subscriber with its own group is `orders.placed mail`, and a broadcast subscriber is `orders.placed broadcast`. A
 * queue's entry applies to all its kinds, and `media resize` to one. A failure hook is `onJobFailed media`.
 *
 * Throws `MISUSE` for a setting that a handler does not accept.
 */
export function applySettings(
  handlers: readonly DiscoveredHandler[],
  settings: boolean | Readonly<Record<string, HandlerSettings>> = true,
): readonly ConfiguredHandler[] {
  if (typeof settings === 'boolean') return handlers.map((handler) => ({ ...handler, isEnabled: settings }));
  if (typeof settings !== 'object') {
    throw misuse(`handlers must be true, false or an object of settings by name, got ${JSON.stringify(settings)}`);
  }
  const all = handlers.map((handler) => {
    let configured: ConfiguredHandler = { ...handler, isEnabled: true };
    for (const name of namesOf(handler.metadata)) {
      const own = Object.hasOwn(settings, name) ? settings[name] : undefined;
      if (own !== undefined) configured = withEntry(configured, name, own);
    }
    return configured;
  });
  checkWholeGroups(all);
  return all;
}

/** An instance without one of its group's kinds would skip events that the other instances handle. */
function checkWholeGroups(handlers: readonly ConfiguredHandler[]): void {
  const members = handlers.flatMap((handler) => subscriptionsOf(handler).map((each) => ({ ...each, ...handler })));
  for (const { group, label } of members.filter(({ isEnabled }) => !isEnabled)) {
    const other = members.find((each) => each.isEnabled && each.kind !== '' && each.group === group);
    if (other !== undefined)
      throw misuse(`handlers: ${label} is disabled, so its group would skip its events; disable ${other.label} too`);
  }
}

/** The topics and kinds of a subscriber, each with the name of its group in the settings. */
function subscriptionsOf({ metadata }: DiscoveredHandler): { topic: string; kind: string; group: string }[] {
  if (metadata.kind !== 'subscribe') return [];
  return (isList(metadata.contract) ? metadata.contract : [metadata.contract]).map((contract) => ({
    topic: targetName(contract),
    kind: typeof contract === 'object' && 'kindName' in contract ? String(contract.kindName) : '',
    group: nameOf({ ...metadata, contract }),
  }));
}

function withEntry(handler: ConfiguredHandler, name: string, own: HandlerSettings): ConfiguredHandler {
  if (typeof own !== 'object') {
    throw misuse(`handlers["${name}"] must be an object such as { enabled: false }, got ${JSON.stringify(own)}`);
  }
  const { enabled: given = handler.isEnabled, ...rest } = own;
  const enabled = BOOLEANS.get(given) ?? given;
  if (typeof enabled !== 'boolean') {
    throw misuse(`handlers["${name}"].enabled must be true or false, got ${JSON.stringify(enabled)}`);
  }
  return { ...handler, metadata: withSettings(handler.metadata, rest, name), isEnabled: enabled };
}

/** Throws `MISUSE` for a name in the settings that no handler has. */
export function checkSettingNames(
  handlers: readonly DiscoveredHandler[],
  settings: boolean | Readonly<Record<string, HandlerSettings>> = true,
): void {
  const names = [...new Set(handlers.flatMap(({ metadata }) => namesOf(metadata)))];
  const unknown = Object.keys(settings).find((name) => !names.includes(name));
  if (unknown === undefined) return;
  const ofKind = handlers.flatMap(subscriptionsOf).find(({ topic, kind }) => `${topic} ${kind}` === unknown);
  if (ofKind !== undefined)
    throw misuse(
      `handlers["${unknown}"]: the kinds of a topic are enabled and configured together; use "${ofKind.group}"`,
    );
  const known = names.length === 0 ? 'the bus has no handlers' : `the handlers are ${names.toSorted().join(', ')}`;
  throw misuse(`handlers["${unknown}"]: no handler has that name; ${known}`);
}

/** The entries that apply to a handler. That of a kind overrides that of its queue. */
function namesOf(metadata: HandlerMetadata): readonly string[] {
  if (metadata.kind !== 'work') return [nameOf(metadata)];
  return [...new Set([nameOf(metadata), handlerName(metadata.contract)])];
}

function nameOf(metadata: HandlerMetadata): string {
  if (metadata.kind === 'schedule') return metadata.name;
  if (metadata.kind === 'onJobFailed') return `onJobFailed ${handlerName(metadata.contract)}`;
  const name = targetName(metadata.contract);
  if (metadata.kind !== 'subscribe') return name;
  const { broadcast = false, group } = metadata.options;
  return [name, group, broadcast && 'broadcast'].filter(Boolean).join(' ');
}

function withSettings(metadata: HandlerMetadata, settings: HandlerSettings, name: string): HandlerMetadata {
  if (metadata.kind === 'schedule' && settings.recurrence !== undefined) {
    const when = recurrenceOf(`handlers["${name}"].recurrence`, settings.recurrence, metadata.when);
    return withSettings({ ...metadata, when }, { ...settings, recurrence: undefined }, name);
  }
  const options: Record<string, unknown> = { ...metadata.options };
  for (const [setting, given] of Object.entries(withoutUndefined(settings))) {
    const path = `handlers["${name}"].${setting}`;
    const known = ALLOWED_SETTINGS[metadata.kind];
    if (!known.includes(setting))
      throw misuse(`${path}: a @${capitalize(metadata.kind)} handler accepts only ${known.join(', ')}`);
    if (setting === 'batch' && options['batch'] === undefined)
      throw misuse(`${path}: the handler takes one message at a time; set batch in its decorator first`);
    const flag = setting === 'breaker' ? BOOLEANS.get(given) : undefined;
    const value: unknown = flag ?? (STRING_SETTINGS.includes(setting) ? given : withNumbers(path, given));
    const merged: unknown = typeof value === 'object' ? { ...Object(options[setting]), ...value } : value;
    const isNoRate = setting === 'rate' && Reflect.get(Object(merged), 'count') === undefined;
    if (!isNoRate) options[setting] = merged; // `perMs` is often a constant, while `count` may be missing from the configuration.
  }
  return { ...metadata, options } as HandlerMetadata;
}

function recurrenceOf(path: string, given: Recurrence | string, { definition }: Recurrence): Recurrence {
  if (typeof given !== 'string') {
    if (typeof given?.next === 'function') return given;
    throw misuse(`${path} must be a cron expression, cron() or every(), got ${JSON.stringify(given)}`);
  }
  try {
    return cron(given, definition !== undefined && 'timeZone' in definition ? { timeZone: definition.timeZone } : {});
  } catch (reason) {
    throw misuse(`${path}: ${TrunklineError.from(reason).detail}`);
  }
}

/** Environment variables are strings, whatever type the configuration service claims. */
function withNumbers(path: string, value: unknown): unknown {
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(
      Object.entries(value).map(([name, part]) => [name, withNumbers(`${path}.${name}`, part)]),
    );
  if (typeof value !== 'string') return value;
  if (/^(\d+(\.\d+)?|Infinity)$/.test(value.trim())) return Number(value);
  throw misuse(`${path} must be a number, got the string "${value}"`);
}

/** Removes undefined values at every depth, and objects that become empty. */
function withoutUndefined(settings: object): object {
  const entries = Object.entries(settings).map(([name, value]: [string, unknown]) => {
    return [name, typeof value === 'object' && value !== null ? withoutUndefined(value) : value] as const;
  });
  const isSet = (value: unknown): boolean =>
    value !== undefined && (typeof value !== 'object' || value === null || Object.keys(value).length > 0);
  return Object.fromEntries(entries.filter(([, value]) => isSet(value)));
}

function capitalize(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}
