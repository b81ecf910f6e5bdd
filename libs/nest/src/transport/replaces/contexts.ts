import { BaseRpcContext, NatsContext, RedisContext, RmqContext, TcpContext, Transport } from '@nestjs/microservices';
import { HEADER, type Message } from '@trunkline/bus';
import { type HandlerContext, IS_HANDLER_CONTEXT } from '../handler-context.js';
import { applicationHeaders, envelopeOf } from './envelope.js';
import { NatsHeaders } from './nats-headers.js';
import type { ReplacedTransport } from './replaced-transport.js';
import { type RmqChannel, unsupported } from './rmq-channel.js';

/** Creates the value of `@Ctx()`. */
export type ContextFactory = (pattern: string, data: unknown, message: Message) => HandlerContext;

type ContextClass = new (args: unknown[], pattern: string, message: Message) => HandlerContext;

const Rmq = withMessage(RmqContext);
const Redis = withMessage(RedisContext);

class Nats extends withMessage(NatsContext) {
  getHeaders(): unknown {
    return this.getArgByIndex(1);
  }
}

class Tcp extends withMessage(TcpContext) {
  getSocketRef(): never {
    return unsupported('getSocketRef()');
  }
}

/** Each context is an instance of the replaced transport's class, with that transport's arguments. */
export function contextFactory(replaces: ReplacedTransport, channel: RmqChannel): ContextFactory {
  switch (replaces) {
    case Transport.RMQ:
      return (pattern, data, message) =>
        new Rmq([rmqMessage(pattern, data, message, channel.nextDeliveryTag()), channel, pattern], pattern, message);
    case Transport.NATS:
      return (pattern, _data, message) => {
        const headers = applicationHeaders(message);
        return new Nats([pattern, headers && new NatsHeaders(headers)], pattern, message);
      };
    case Transport.REDIS:
      return (pattern, _data, message) => new Redis([pattern, applicationHeaders(message)], pattern, message);
    case Transport.TCP:
      return (pattern, _data, message) => new Tcp([undefined, pattern, applicationHeaders(message)], pattern, message);
  }
}

/** Adds the members of `TrunklineContext` that are not Kafka's, so that handlers written for it keep working. */
function withMessage(base: new (args: never) => unknown): ContextClass {
  return class extends (base as typeof BaseRpcContext<unknown[]>) {
    readonly [IS_HANDLER_CONTEXT] = true;
    readonly #pattern: string;
    readonly #message: Message;

    constructor(args: unknown[], pattern: string, message: Message) {
      super(args);
      this.#pattern = pattern;
      this.#message = message;
    }

    get message(): Message {
      return this.#message;
    }

    getTopic(): string {
      return this.#message.channel;
    }

    getPattern(): string {
      return this.#pattern;
    }

    getChannel(): string {
      return this.#pattern;
    }

    getSubject(): string {
      return this.#pattern;
    }

    getHeaders(): unknown {
      return this.getMetadata() ?? {};
    }

    getMetadata(): unknown {
      return applicationHeaders(this.#message);
    }
  };
}

/** A message in amqplib's format. */
function rmqMessage(pattern: string, data: unknown, message: Message, deliveryTag: number): object {
  return {
    fields: {
      consumerTag: 'trunkline',
      deliveryTag,
      redelivered: message.attempt > 1,
      exchange: '',
      routingKey: pattern,
    },
    properties: {
      correlationId: message.header(HEADER.correlationId),
      ...envelopeOf(message).properties,
      headers: applicationHeaders(message) ?? {},
    },
    get content(): Buffer {
      return Buffer.from(JSON.stringify({ pattern, data }));
    },
  };
}
