import { KafkaContext } from '@nestjs/microservices';
import { type Message, TrunklineError } from '@trunkline/bus';
import { applicationHeaders } from './replaces/envelope.js';

/**
 * The value of `@Ctx()` on a server without `replaces`. It extends Nest's `KafkaContext`, so existing handlers work unchanged,
 * and adds the bus's `message` with its attempt and abort signal.
 */
export class TrunklineContext extends KafkaContext {
  /** `record` is the output of Nest's `KafkaParser`. */
  constructor(
    record: ReturnType<KafkaContext['getMessage']>,
    readonly message: Message,
    private readonly pattern: string = message.channel,
  ) {
    // There is no kafkajs consumer or producer, and their getters throw.
    super([record, message.partition, message.channel, undefined, heartbeat, undefined] as unknown as ContextArgs);
  }

  /** The pattern that the message was sent to, as in Nest's `TcpContext`. */
  getPattern(): string {
    return this.pattern;
  }

  /** The same as `getPattern`, for handlers written for Nest's `RedisContext`. */
  getChannel(): string {
    return this.pattern;
  }

  /** The same as `getPattern`, for handlers written for Nest's `NatsContext`. */
  getSubject(): string {
    return this.pattern;
  }

  /** The parsed headers: strings, or objects for headers that contain JSON. */
  getHeaders(): NonNullable<ReturnType<KafkaContext['getMessage']>['headers']> {
    return this.getMessage().headers ?? {};
  }

  /** The packet's metadata, together with the other headers that its sender has set. Undefined if there are none. */
  override getMetadata(): Record<string, string> | undefined {
    return applicationHeaders(this.message) as Record<string, string> | undefined;
  }

  /** Throws `UNSUPPORTED`. A message is acknowledged when its handler finishes. */
  override getConsumer(): never {
    throw unsupported(
      'consumer',
      'a message is acknowledged when its handler finishes, so there are no offsets to commit',
    );
  }

  /** Throws `UNSUPPORTED`. */
  override getProducer(): never {
    throw unsupported('producer', 'send with a ClientProxy, or with the Bus');
  }
}

type ContextArgs = ConstructorParameters<typeof KafkaContext>[0];

/** The engine sends heartbeats by itself, however long a handler takes. */
const heartbeat = (): Promise<void> => Promise.resolve();

function unsupported(what: string, instead: string): TrunklineError {
  return new TrunklineError('UNSUPPORTED', `TrunklineContext has no kafkajs ${what}: ${instead}`);
}
