import {
  CARRIED_HEADER,
  INTERNAL_ID_PREFIX,
  JOB_HEADER,
  SEAL_PREFIX,
  carriedHeaders,
  carriedSettings,
} from '@trunkline/job-store';
import { ApiError, EMPTY_BYTES, channelFor, forwardersGroup, fromUtf8, hasRole, printable } from '@trunkline/kernel';
import { isJobQueue } from '@trunkline/broker-metadata';
import type { HeaderScreen, RecordHeader } from '@trunkline/kafka-records';
import type { Access } from './access.js';

/*
 * Some headers of the bus make their reader write to another topic. Only the broker knows a record's sender, so it checks
 * that topic against the sender's rights. See docs/internals/named-channels.md.
 */

type Headers = ReadonlyMap<string, Uint8Array>;

const REPLY_TO = 'tl-reply-to';
const DELAY_FOR = 'tl-delay-for';
const EVENT_TYPE = 'ce_type';
const NAMES = [CARRIED_HEADER.settings, REPLY_TO, DELAY_FOR];
const TOPIC_LENGTH_MAX = 249;

/** The check of the records that a request writes to `topic`. Undefined if its principal may do everything. */
export function namedTopicScreen(access: Access | undefined, topic: string): HeaderScreen | undefined {
  if (access === undefined || access.isSuperUser) return undefined;
  return { names: NAMES, check: (headers) => recordDenial(access, topic, headers) };
}

/** Like {@link namedTopicScreen}, for a record that is not in a batch. Throws the ApiError of a denial. */
export function enforceNamedTopics(access: Access, topic: string, headers: readonly RecordHeader[]): void {
  if (!headers.some(({ key }) => NAMES.includes(key))) return;
  const error = recordDenial(access, topic, new Map(headers.map(({ key, value }) => [key, value ?? EMPTY_BYTES])));
  if (error !== undefined) throw error;
}

/** A caller reads its inbox. A responder that appends a request again writes to it. */
export function replyDenial(access: Access, headers: Headers): ApiError | undefined {
  const [, inbox] = /^([^:]{1,243}\.inbox):/.exec(textOf(headers, REPLY_TO) ?? '') ?? [];
  if (inbox === undefined || access.allows('Write', 'Topic', inbox)) return undefined;
  return denial(access, 'Read', inbox, 'the reply');
}

function recordDenial(access: Access, topic: string, headers: Headers): ApiError | undefined {
  return (
    carriedDenial(access, topic, headers) ??
    delayDenial(access, topic, headers) ??
    (headers.has(REPLY_TO) && getsReplies(access, topic) ? replyDenial(access, headers) : undefined)
  );
}

/** It applies to plain topics too, because one can become a queue before its record is read. */
function carriedDenial(access: Access, topic: string, headers: Headers): ApiError | undefined {
  const id = headers.has(CARRIED_HEADER.settings) ? textOf(headers, JOB_HEADER.id) : undefined;
  if (id?.startsWith(INTERNAL_ID_PREFIX) !== true) return undefined;
  // A handler must be able to dead-letter any record. A redrive never sends it as a seal.
  if (hasRole(topic, 'dead') && !isQueue(access, topic)) return undefined;
  const carried = carriedHeaders(headers);
  if (carried.has(CARRIED_HEADER.settings))
    return new ApiError('POLICY_VIOLATION', 'a seal or a stored schedule cannot carry another one');
  // The runs of a schedule go to its own queue, whichever channel it names.
  const channel = id.startsWith(SEAL_PREFIX) ? carriedSettings(headers).channel : topic;
  if (typeof channel !== 'string') return undefined;
  return jobDenial(access, channel, carried, 'the final job of the set') ?? recordDenial(access, channel, carried);
}

/** The forwarders of the shared delay log move the jobs of all services between its partitions. */
function delayDenial(access: Access, topic: string, headers: Headers): ApiError | undefined {
  const channel = hasRole(topic, 'sharedDelays') ? textOf(headers, DELAY_FOR) : undefined;
  if (channel === undefined || access.allows('Read', 'Group', forwardersGroup(topic))) return undefined;
  return jobDenial(access, channel, headers, 'the delayed job');
}

/** A job for `<queue>.high` goes to the queue itself if that is in the job store, which it may be by then. */
function jobDenial(access: Access, channel: string, headers: Headers, subject: string): ApiError | undefined {
  const queue = textOf(headers, EVENT_TYPE);
  if (queue === undefined || channel !== channelFor(queue, 'high')) return denial(access, 'Write', channel, subject);
  const ofQueue = denial(access, 'Write', queue, subject);
  return ofQueue ?? (isQueue(access, queue) ? undefined : denial(access, 'Write', channel, subject));
}

function denial(access: Access, operation: 'Read' | 'Write', topic: string, subject: string): ApiError | undefined {
  if (topic.length > TOPIC_LENGTH_MAX)
    return new ApiError('POLICY_VIOLATION', `${subject} names a topic of more than ${TOPIC_LENGTH_MAX} characters`);
  const error = access.check(operation, 'Topic', topic);
  if (error === undefined) return undefined;
  const name = printable(topic, TOPIC_LENGTH_MAX);
  const grant = `grant ${printable(access.principal)} ${operation} on the topic ${name}`;
  return new ApiError(error.code, `${subject} would be written to ${name}; ${grant}`);
}

/** Only the readers of calls, inboxes and pauses reply. Elsewhere, the header must not keep a worker from copying a job. */
function getsReplies({ authorizer }: Access, topic: string): boolean {
  if (hasRole(topic, 'inbox', 'pauses')) return true;
  return authorizer.metadata.image.topics.byName(channelFor(topic, 'control')) !== undefined;
}

function isQueue({ authorizer }: Access, topic: string): boolean {
  return isJobQueue(authorizer.metadata.image.configs, topic);
}

function textOf(headers: Headers, name: string): string | undefined {
  const value = headers.get(name);
  return value && fromUtf8(value);
}
