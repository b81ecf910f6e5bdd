import type { BatchOptions, DeliveryOrder, RateLimit, RetryPolicy } from '@trunkline/bus';
import type { HandlerMetadata } from './contract-metadata.js';
import { misuse } from './errors.js';
import type { FoundHandler } from './explorer.js';

/**
 * What an application's configuration may say of a handler, over what its decorator says. What is undefined, as a setting
 * that is missing, leaves the decorator's. Responders take `concurrency`, schedules `retry`.
 */
export interface HandlerSettings {
  /** `false`: the handler is not bound in this process and joins no group. Default: true. */
  readonly enabled?: boolean | undefined;
  readonly concurrency?: number | undefined;
  readonly order?: DeliveryOrder | undefined;
  readonly from?: 'earliest' | 'latest' | undefined;
  readonly rate?: Loose<Pick<RateLimit, 'count' | 'perMs'>> | undefined;
  readonly retry?: Loose<Pick<RetryPolicy, 'attempts' | 'backoff'>> | undefined;
  /** For handlers whose decorator has it. */
  readonly batch?: Loose<BatchOptions> | undefined;
}
type Loose<Options> = { readonly [Name in keyof Options]?: Options[Name] | undefined };

const CONSUMING = ['concurrency', 'order', 'rate', 'retry', 'from', 'batch'];
const KNOWN: Readonly<Record<HandlerMetadata['verb'], readonly string[]>> = {
  subscribe: CONSUMING,
  work: CONSUMING,
  respond: ['concurrency'],
  schedule: ['retry'],
};
/** Settings that are texts; all others are numbers, or made of them. */
const TEXTS = ['order', 'from'];

/** A handler with its settings applied. */
export interface ConfiguredHandler extends FoundHandler {
  readonly isEnabled: boolean;
}

/**
 * The handlers of a bus with their settings, by the names of topics, queues, calls and schedules; a subscriber with a group
 * of its own is `orders.placed mail`, a broadcast `orders.placed broadcast`. Throws `MISUSE` for what
 * a handler cannot take.
 */
export function configured(
  handlers: readonly FoundHandler[],
  settings: boolean | Readonly<Record<string, HandlerSettings>> = true,
): readonly ConfiguredHandler[] {
  if (typeof settings === 'boolean') return handlers.map((handler) => ({ ...handler, isEnabled: settings }));
  if (typeof settings !== 'object') {
    throw misuse(`handlers must be true, false or an object of settings by name, got ${JSON.stringify(settings)}`);
  }
  return handlers.map((handler) => {
    const name = nameOf(handler.metadata);
    const own = Object.hasOwn(settings, name) ? settings[name] : undefined;
    if (own === undefined) return { ...handler, isEnabled: true };
    if (typeof own !== 'object') {
      throw misuse(`handlers["${name}"] must be an object such as { enabled: false }, got ${JSON.stringify(own)}`);
    }
    const { enabled = true, ...rest } = own;
    if (typeof enabled !== 'boolean') {
      throw misuse(`handlers["${name}"].enabled must be true or false, got ${JSON.stringify(enabled)}`);
    }
    return { ...handler, metadata: withSettings(handler.metadata, rest, name), isEnabled: enabled };
  });
}

/** Throws `MISUSE` for a name in the settings that no handler has. */
export function checkSettingNames(
  handlers: readonly FoundHandler[],
  settings: boolean | Readonly<Record<string, HandlerSettings>> = true,
): void {
  const names = handlers.map(({ metadata }) => nameOf(metadata));
  const lost = Object.keys(settings).find((name) => !names.includes(name));
  if (lost === undefined) return;
  const known = names.length === 0 ? 'there is none' : `there are ${names.toSorted().join(', ')}`;
  throw misuse(`handlers["${lost}"]: no handler has that name; ${known}`);
}

function nameOf(metadata: HandlerMetadata): string {
  if (metadata.verb === 'schedule') return metadata.name;
  const name = typeof metadata.contract === 'string' ? metadata.contract : metadata.contract.name;
  if (metadata.verb !== 'subscribe') return name;
  const { broadcast = false, group } = metadata.options;
  return [name, broadcast ? 'broadcast' : (group ?? '')].join(' ').trimEnd();
}

function withSettings(metadata: HandlerMetadata, settings: HandlerSettings, name: string): HandlerMetadata {
  const options: Record<string, unknown> = { ...metadata.options };
  for (const [setting, value] of Object.entries(defined(settings))) {
    const where = `handlers["${name}"].${setting}`;
    const known = KNOWN[metadata.verb];
    if (!known.includes(setting))
      throw misuse(`${where}: a handler of @${titled(metadata.verb)} takes ${known.join(', ')} from here`);
    if (setting === 'batch' && options['batch'] === undefined)
      throw misuse(`${where}: the handler takes one message at a time; say batch in its decorator first`);
    if (!TEXTS.includes(setting)) checkNumbers(where, value);
    const whole: unknown = typeof value === 'object' ? { ...Object(options[setting]), ...value } : value;
    const isNoRate = setting === 'rate' && Reflect.get(Object(whole), 'count') === undefined;
    if (!isNoRate) options[setting] = whole; // `perMs` is often written down, and `count` configured or not.
  }
  return { ...metadata, options } as HandlerMetadata;
}

/** Environment variables are texts, whatever type a configuration claims for them. */
function checkNumbers(where: string, value: unknown): void {
  if (typeof value === 'string')
    throw misuse(`${where} is the text "${value}"; make a number of it where the configuration is read`);
  if (typeof value === 'object' && value !== null)
    for (const [name, part] of Object.entries(value)) checkNumbers(`${where}.${name}`, part);
}

/** Without what is undefined, at every depth; what has nothing left is left out. */
function defined(settings: object): object {
  const said = Object.entries(settings).map(([name, value]: [string, unknown]) => {
    return [name, typeof value === 'object' && value !== null ? defined(value) : value] as const;
  });
  const isSaid = (value: unknown): boolean =>
    value !== undefined && (typeof value !== 'object' || value === null || Object.keys(value).length > 0);
  return Object.fromEntries(said.filter(([, value]) => isSaid(value)));
}

function titled(verb: string): string {
  return verb.charAt(0).toUpperCase() + verb.slice(1);
}
