import { randomUUID } from 'node:crypto';
import type { JobMessage, SendOptions } from '@trunkline/bus';
import { fromUtf8, utf8 } from '@trunkline/kernel';

/**
 * Creates the message for a unit test that calls a handler as an ordinary method. By default it is a first attempt with
 * a new id and no key, whose `progress`, `emit` and `saveCheckpoint` do nothing. `fields` replace any of that.
 *
 * @example
 * await webhooks.deliver(event, testMessage({ tenant: 'acme', headers: { locale: 'de' } }));
 */
export function testMessage<Output = never, Checkpoint = unknown>(
  fields: Partial<Omit<JobMessage<Output, Checkpoint>, 'headers' | 'header'>> & Pick<SendOptions, 'headers'> = {},
): JobMessage<Output, Checkpoint> {
  const { id = randomUUID(), key = null } = fields;
  const given = Object.entries(fields.headers ?? {});
  const headers = new Map(given.map(([name, value]) => [name, typeof value === 'string' ? utf8(value) : value]));
  const ignore = async (): Promise<void> => {};
  return {
    channel: 'test',
    partition: 0,
    offset: 0,
    timestampMs: Date.now(),
    raw: null,
    id,
    rootId: id,
    jobId: id,
    key,
    keyBytes: key === null ? null : utf8(key),
    attempt: 1,
    isLastAttempt: false,
    signal: new AbortController().signal,
    checkpoint: undefined,
    progress: ignore,
    emit: ignore,
    saveCheckpoint: ignore,
    ...fields,
    headers,
    header: (name) => (headers.has(name) ? fromUtf8(headers.get(name)!) : undefined),
  } as JobMessage<Output, Checkpoint>;
}
