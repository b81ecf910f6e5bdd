import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/client';
import { TlsNetwork, type TlsOptions } from '@trunkline/platform';
import { type SecureApacheKafka, describeUnless, startSecureApacheKafka } from '@trunkline/testing';
import { freePortPair, nodePorts, ownKafkaSkipReason } from './brokers.js';

const USER = { username: 'alice', password: 'secret' };

// Our broker does not support TLS, so these tests run only against an Apache Kafka that they start.
describeUnless(ownKafkaSkipReason, 'TLS and SASL with Apache Kafka', () => {
  let kafka: SecureApacheKafka;
  let client: KafkaClient;
  beforeAll(async () => {
    kafka = await startSecureApacheKafka({ port: await freePortPair(), ...USER });
  });
  afterEach(() => client.close());
  afterAll(() => kafka?.close());

  async function connect(tls: TlsOptions, requestTimeoutMs = 3_000): Promise<number> {
    const ports = nodePorts({ network: new TlsNetwork(tls) });
    client = new KafkaClient(
      { bootstrap: kafka.bootstrap, sasl: { mechanism: 'PLAIN', ...USER }, requestTimeoutMs },
      ports,
    );
    await client.connect();
    return client.cluster.image.brokers.size;
  }

  it("connects when the client trusts the broker's certificate", async () => {
    // The first handshake of a cold JVM is slow.
    expect(await connect({ ca: kafka.certificate }, 30_000)).toBe(1);
  });

  it('rejects a certificate that the client does not trust', async () => {
    await expect(connect({})).rejects.toThrow(/UNREACHABLE.*self-signed certificate/);
  });

  it('rejects a certificate for a different server name', async () => {
    await expect(connect({ ca: kafka.certificate, serverName: 'other.example' })).rejects.toThrow(
      /UNREACHABLE.*altnames/,
    );
  });
});
