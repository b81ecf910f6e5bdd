import { SHARED_ROLES, baseOf, channelFor, hasReservedSuffix, hasRole, workersGroup } from '@trunkline/kernel';
import type { ChannelNames } from '../core/channel-names.js';
import { type Codec, bindCodec } from '../core/contracts/codec.js';
import type { Topic } from '../core/contracts/contract.js';
import { forAnyVersion } from '../core/contracts/versioned.js';
import type { ListedChannel } from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import { checkOptionNames } from '../core/options/option-names.js';

/** The topics whose names match a regular expression. It can be subscribed to, but not published to. */
export interface TopicPattern<T> {
  readonly kind: 'pattern';
  /** The regular expression as a string, such as `/^orders\./`. */
  readonly name: string;
  readonly pattern: RegExp;
  readonly codec: Codec<T, never>;
  readonly tombstones: boolean;
  readonly refreshMs: number;
  readonly maxTopics: number;
}

/** Options of {@link topicPattern}. */
export interface TopicPatternOptions {
  /** Passes null values to the handler instead of dead-lettering them. Default: false. */
  readonly tombstones?: boolean;
  /** How often the engine's topics are listed: 10 ms to one hour. Default: 10,000. */
  readonly refreshMs?: number;
  /** How many topics are consumed at most: 1 to 10,000. If more match, health is down. Default: 100. */
  readonly maxTopics?: number;
}

/** Several topics that one handler receives. */
export type TopicList = readonly Topic<unknown, never>[];

/** The union of the payload types of a list of topics. */
export type PayloadOf<Topics extends TopicList> = Topics[number] extends infer Each
  ? Each extends Topic<infer T, never>
    ? T
    : never
  : never;

/**
 * Defines a pattern to subscribe to, which also matches topics that are created later. All matching topics must use
 * the codec, which reads every version as it is, unless it is `versioned`. The bus's own channels, such as dead
 * letters, and names that start with `_` never match.
 *
 * @throws {TrunklineError} `MISUSE` if `pattern` is not a RegExp or an option is out of range.
 * @example
 * export const AllOrders = topicPattern(/^orders\./, json<Order>());
 */
export function topicPattern<T>(
  pattern: RegExp,
  codec: Codec<T, never>,
  options: TopicPatternOptions & { readonly tombstones: true },
): TopicPattern<T | null>;
export function topicPattern<T>(
  pattern: RegExp,
  codec: Codec<T, never>,
  options?: TopicPatternOptions,
): TopicPattern<T>;
export function topicPattern<T>(
  pattern: RegExp,
  codec: Codec<T, never>,
  options: TopicPatternOptions = {},
): TopicPattern<T> {
  if (!isRegExp(pattern)) {
    throw new TrunklineError('MISUSE', `topicPattern: expected a RegExp, got the ${typeof pattern} ${String(pattern)}`);
  }
  const name = String(pattern);
  checkOptionNames(`topicPattern ${name}`, options, ['tombstones', 'refreshMs', 'maxTopics']);
  const { tombstones = false, refreshMs = 10_000, maxTopics = 100 } = options;
  return Object.freeze({
    kind: 'pattern',
    name,
    pattern: new RegExp(pattern.source, pattern.flags.replace('g', '')),
    codec,
    tombstones,
    refreshMs: integerOption(`${name}: refreshMs`, refreshMs, 10, 3_600_000),
    maxTopics: integerOption(`${name}: maxTopics`, maxTopics, 1, 10_000),
  });
}

/** Unlike `instanceof`, this also recognizes a RegExp of another realm, such as a test runner's. */
export function isRegExp(value: unknown): value is RegExp {
  return Object.prototype.toString.call(value) === '[object RegExp]';
}

/** With the option `channelNames`, a pattern matches the names of contracts. */
type MappedPattern = TopicPattern<unknown> & { readonly names?: ChannelNames };

/** `search` ignores `lastIndex`, so a sticky expression gives the same result each time. */
export function matches({ pattern, names }: MappedPattern, channel: string): boolean {
  const name = names === undefined ? channel : names.contractNameOf(channel);
  return name !== undefined && name.search(pattern) >= 0;
}

/** The pattern with the name of a stored one, such as `/^orders/i`. Undefined if the name is not a regular expression. */
export function patternNamed(like: MappedPattern, name: string): MappedPattern | undefined {
  const pattern = parseRegExp(name);
  return pattern && { ...like, name, pattern };
}

/** The inverse of `String(regExp)`. Undefined if the text is not a regular expression. */
export function parseRegExp(text: string): RegExp | undefined {
  const [, source, flags] = /^\/(.+)\/([a-z]*)$/.exec(text) ?? [];
  try {
    return source === undefined ? undefined : new RegExp(source, flags);
  } catch {
    return undefined;
  }
}

/** The literal text that an anchored pattern starts with, such as `tenant.` for `/^tenant\.\w+$/`. */
export function literalPrefix({ pattern, names }: MappedPattern): string {
  const [, literal = ''] = /^\^((?:(?:[\w-]|\\[.-])(?![?*{]))*)/.exec(pattern.source) ?? [];
  return (names?.prefix ?? '') + literal.replaceAll('\\', '');
}

/** The contract of one topic that a pattern has matched. */
export function matchedTopic({ codec, tombstones }: TopicPattern<unknown>, name: string): Topic<unknown, never> {
  const bound = forAnyVersion(bindCodec(codec, name, 'value'));
  return Object.freeze({ kind: 'topic', name, codec: bound, tombstones, compact: false });
}

const INTERNAL_ROLES = ['dead', 'redriven', 'expired', 'inbox', 'control', 'replies', 'schedule'] as const;

/** Whether a name is like those of internal channels, which no pattern matches. */
export function isInternalName(channel: string): boolean {
  // Brokers and their tools, such as a schema registry, start their internal topics with an underscore.
  return channel.startsWith('_') || hasRole(channel, ...SHARED_ROLES, ...INTERNAL_ROLES) || hasReservedSuffix(channel);
}

/** The channels that may be an application's topics, sorted by name. */
export function applicationTopics(listed: readonly ListedChannel[]): string[] {
  const names = new Set(listed.map(({ channel }) => channel));
  // A Kafka topic does not record its kind, but calls and queues have companion channels.
  const isCall = (name: string): boolean => names.has(channelFor(name, 'control'));
  const isQueue = (name: string): boolean => names.has(channelFor(workersGroup(baseOf(name, 'high')), 'dead'));
  return listed
    .filter(
      ({ channel, isWork }) => isWork !== true && !isInternalName(channel) && !isCall(channel) && !isQueue(channel),
    )
    .map(({ channel }) => channel)
    .toSorted();
}

function integerOption(what: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new TrunklineError('MISUSE', `${what} must be an integer from ${min} to ${max}, got ${JSON.stringify(value)}`);
}
