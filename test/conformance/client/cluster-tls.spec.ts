import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { TlsNetwork, type TlsOptions } from '@trunkline/platform';
import {
  LOCAL_CERTIFICATE,
  LOCAL_KEY,
  type SecureApacheKafka,
  describeUnless,
  startSecureApacheKafka,
} from '@trunkline/test-support';
import { PLAIN_MODULE } from '../../wire/authentication-fixture.js';
import { freePortPair, nodePorts, ownKafkaSkipReason, trunkline } from './brokers.js';

const USER = { username: 'alice', password: 'secret' };

describeUnless(undefined, 'TLS and SASL with Trunkline', () => tlsSpecs(startTrunkline));
describeUnless(ownKafkaSkipReason, 'TLS and SASL with Apache Kafka', () =>
  tlsSpecs(async () => startSecureApacheKafka({ port: await freePortPair(), ...USER })),
);

async function startTrunkline(): Promise<SecureApacheKafka> {
  const running = await trunkline.start({
    listeners: 'SASL_SSL://127.0.0.1:0',
    'ssl.keystore.key': LOCAL_KEY,
    'ssl.keystore.certificate.chain': LOCAL_CERTIFICATE,
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${PLAIN_MODULE} user_${USER.username}="${USER.password}";`,
  });
  return { ...running, certificate: LOCAL_CERTIFICATE };
}

function tlsSpecs(start: () => Promise<SecureApacheKafka>): void {
  let kafka: SecureApacheKafka;
  let client: KafkaClient;
  beforeAll(async () => {
    kafka = await start();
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
}
