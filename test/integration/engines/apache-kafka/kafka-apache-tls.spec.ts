import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { kafka } from '@trunkline/engine-kafka';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import {
  type SecureApacheKafka,
  apacheKafkaVersion,
  describeUnless,
  startSecureApacheKafka,
  until,
  whyLeftOut,
} from '@trunkline/test-support';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) - 50;
const USER = { username: 'bus', password: 'secret' };

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'the Kafka engine with TLS and SASL', () => {
  let server: SecureApacheKafka;
  const sasl = { mechanism: 'PLAIN', ...USER } as const;
  beforeAll(async () => {
    server = await startSecureApacheKafka({ port: PORT, ...USER });
  });
  afterAll(() => server?.close());

  it('publishes and consumes', async () => {
    const engine = kafka({ brokers: [server.bootstrap], tls: { ca: server.certificate }, sasl });
    await engine.start();
    try {
      await engine.ensure([{ channel: 'secret', partitions: 1 }]);
      const seen: string[] = [];
      await engine.subscribe(
        { channels: ['secret'], mode: { kind: 'group', group: 'g' }, order: 'key', concurrency: 1, from: 'earliest' },
        async ({ value }) => void seen.push(fromUtf8(value ?? new Uint8Array())),
      );
      await engine.publish([{ channel: 'secret', value: utf8('hello'), headers: new Map() }]);
      await until('the message arrives', () => seen.includes('hello'), 30_000);
    } finally {
      await engine.close();
    }
  });

  it.each([
    ['a wrong password', () => ({ tls: { ca: server.certificate }, sasl: { ...sasl, password: 'guess' } }), /SASL/],
    ['an untrusted certificate', () => ({ tls: {}, sasl }), /certificate/],
    ['no TLS', () => ({ sasl }), /TLS|closed|reset/],
  ])('fails to start with %s, and reports the reason', async (_what, options, expected) => {
    const engine = kafka({ brokers: [server.bootstrap], connectTimeoutMs: 3_000, ...options() });
    await expect(engine.start()).rejects.toThrow(expected);
    await engine.close();
  });
});
