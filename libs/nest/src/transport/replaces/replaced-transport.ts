import { Transport } from '@nestjs/microservices';
import { misuse } from '../../errors.js';

export type ReplacedTransport = Transport.RMQ | Transport.NATS | Transport.REDIS | Transport.TCP;

const REPLACEABLE: readonly unknown[] = [Transport.RMQ, Transport.NATS, Transport.REDIS, Transport.TCP];

/** Throws `MISUSE` unless `replaces` is absent or valid. */
export function checkReplaces(replaces: unknown): void {
  if (replaces === undefined || REPLACEABLE.includes(replaces)) return;
  const advice = replaces === Transport.KAFKA ? "; omit it to replace Nest's Kafka transport" : '';
  throw misuse(`replaces must be Transport.RMQ, NATS, REDIS or TCP, got ${transportName(replaces)}${advice}`);
}

export function transportName(id: unknown): string {
  if (typeof id === 'symbol') return String(id);
  return typeof id === 'number' && id in Transport ? `Transport.${Transport[id]}` : JSON.stringify(id);
}
