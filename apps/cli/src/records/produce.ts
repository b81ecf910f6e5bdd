import { stat } from 'node:fs/promises';
import { HEADER } from '@trunkline/bus/engine';
import { utf8 } from '@trunkline/kernel';
import { isTextType, messageConverter } from '../contracts/payloads.js';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { type Destination, delayDestination, kafkaDestination, redisDestination } from './destination.js';
import { type InputMessage, type InputOptions, readMessages, withOrigin } from './input.js';
import { jobDestination } from './job-destination.js';
import { type JobOptions, type JobRoute, jobRoute } from './job-route.js';
import { failure, sendAll } from './send-all.js';
import { requireTopic } from './require-topic.js';

export interface ProduceOptions extends InputOptions, JobOptions {
  readonly header?: readonly (readonly [name: string, value: string])[];
  readonly partition?: number;
  readonly keepPartitions?: boolean;
  readonly keepTimestamps?: boolean;
  readonly contentType?: string;
}

export async function produce(
  session: Session,
  topic: string,
  values: readonly string[],
  options: ProduceOptions,
): Promise<void> {
  checkOptions(values, options);
  const { print, host } = session;
  const { file, header = [] } = options;
  const converter = await messageConverter(topic, options);
  const typeHeader = new Map(header).get('content-type');
  const contentType = options.contentType ?? converter?.contentType ?? typeHeader;
  if (contentType !== (typeHeader ?? contentType)) {
    throw new UsageError(`the header content-type=${typeHeader} contradicts the content type ${contentType}`);
  }
  const headers = header.map(([key, value]) => ({ key, value: utf8(value) }));
  if (typeHeader === undefined && contentType !== undefined)
    headers.push({ key: 'content-type', value: utf8(contentType) });
  if (converter !== undefined && new Map(header).has(HEADER.version))
    throw new UsageError(
      `--contracts writes the newest version, so it cannot be used with the header ${HEADER.version}`,
    );
  if (converter !== undefined && converter.version > 1)
    headers.push({ key: HEADER.version, value: utf8(String(converter.version)) });
  const { kind, ...withoutKind } = options;
  const events = converter?.contract?.kind === 'topic' ? converter.contract : undefined;
  if (events !== undefined && kind !== undefined)
    for (const key of new Set([HEADER.eventKind, events.kindHeader ?? HEADER.eventKind]))
      headers.push({ key, value: utf8(kind) });
  // On Apache Kafka, a queue's first worker recognizes its topic by this header. A delayed job gets it from the bus.
  if (converter?.contract?.kind === 'queue' && options.delay === undefined && !new Map(header).has(HEADER.ceType))
    headers.push({ key: HEADER.ceType, value: utf8(converter.contract.name) });
  const route = await jobRoute(session, topic, events === undefined ? options : withoutKind);
  const given = new Set(headers.map(({ key }) => key));
  const partitions = await requireTopic(session, route?.queue ?? topic, options.partition);
  const destination = await destinationOf(session, route?.queue ?? topic, { ...options, route }, contentType);

  const prepare = async (read: InputMessage): Promise<InputMessage> => {
    const { origin, key, value, timestampMs = -1 } = read;
    const partition = options.keepPartitions === true ? read.partition : (options.partition ?? route?.partition);
    if (partition !== undefined && partition >= partitions) {
      throw new CliError(`${topic} has no partition ${partition}; add partitions or remove --keep-partitions`);
    }
    const message = {
      origin,
      key,
      value: value !== null && converter !== undefined ? await converter.encode(value) : value,
      headers: [...read.headers.filter((own) => !given.has(own.key)), ...headers],
      ...(partition !== undefined && { partition }),
      ...(options.keepTimestamps === true && timestampMs >= 0 && { timestampMs }),
    };
    destination.check(message);
    return message;
  };
  const isText = converter?.hasTextForm ?? isTextType(contentType ?? '');
  async function* messages(warn: (text: string) => void): AsyncGenerator<InputMessage, void, undefined> {
    for await (const read of readMessages(values, options, { stdin: host.stdin, isText, warn })) {
      yield await prepare(read).catch((reason: unknown) => Promise.reject(withOrigin(read.origin, reason)));
    }
  }

  // Input that can be read twice is validated first, so that an error in it sends nothing.
  if (values.length > 0 || (file !== undefined && (await isRegularFile(file)))) {
    await validate(messages(() => {}));
  } else if (file === undefined && host.stdin.isTTY === true) {
    print.note('reading messages from the terminal; finish with Ctrl-D');
  }
  const warn = (text: string): void => print.note(`warning: ${text}`);
  session.shutdown.closedOutputCode = 1; // The rest of the input is not sent.
  const sent = await sendAll(messages(warn), destination, session);
  if (sent === 0) warn(`${file ?? 'standard input'} contains no messages`);
  else if (options.delay !== undefined && route === undefined)
    print.note('a delayed job is delivered only while a queue worker is running');
}

function checkOptions(values: readonly string[], options: ProduceOptions): void {
  const { input } = options;
  const reject = (flags: Readonly<Record<string, unknown>>, problem: string): void => {
    const flag = Object.keys(flags).find((name) => flags[name] !== undefined);
    if (flag !== undefined) throw new UsageError(`${flag} ${problem}`);
  };
  if (values.length > 0) {
    reject({ '--input': input, '--encoding': options.encoding }, 'applies to a file or standard input, not to values');
  }
  if (input !== undefined && input !== 'lines') {
    reject({ '--key-separator': options.keySeparator }, `cannot be used with --input ${input}`);
  }
  if (input === 'export') {
    const flags = { '--key': options.key, '--delay': options.delay, '--contracts': options.contracts };
    reject(flags, 'cannot be used with --input export');
  } else {
    const flags = { '--keep-partitions': options.keepPartitions, '--keep-timestamps': options.keepTimestamps };
    reject(flags, 'requires --input export');
  }
}

async function destinationOf(
  session: Session,
  topic: string,
  options: ProduceOptions & { readonly route: JobRoute | undefined },
  contentType = 'application/json',
): Promise<Destination> {
  const { delay, keepTimestamps, route } = options;
  if (delay !== undefined && route === undefined) return await delayDestination(session, topic, delay, contentType);
  const redis = await session.redis();
  if (redis !== undefined && keepTimestamps === true)
    throw new UsageError('--keep-timestamps is not supported on Redis');
  const records = redis === undefined ? await kafkaDestination(session, topic) : redisDestination(redis, topic);
  return route === undefined ? records : await jobDestination(session, records, route, options);
}

async function isRegularFile(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isFile() === true;
}

async function validate(messages: AsyncIterable<InputMessage>): Promise<void> {
  try {
    for await (const _message of messages);
  } catch (reason) {
    throw failure(reason, 'No messages were sent.');
  }
}
