import { describe, expect, it } from '@jest/globals';
import { brokerConfig } from '@trunkline/broker';
import { canonicalIp } from '@trunkline/broker-metadata';
import { NodeNetwork, nodeRandom } from '@trunkline/platform';
import {
  AlterClientQuotas,
  AlterUserScramCredentials,
  ApiVersions,
  DescribeConfigs,
  IncrementalAlterConfigs,
  errorName,
} from '@trunkline/kafka-protocol';
import { LinkClient, type TestBroker } from '@trunkline/test-support';
import { listenerWarnings } from '../../../libs/broker/src/security/authentication/listener-warnings.js';
import { brokersOfSpec, logIn, setPassword } from '../authentication-fixture.js';
import { BROKER, SET, changeBody, describeBody } from '../differential/resources.js';

const { start, skip } = brokersOfSpec();
const listeners = 'PLAINTEXT://127.0.0.1:0';

const connect = async (port: number): Promise<LinkClient> =>
  new LinkClient(await new NodeNetwork().connect({ host: '127.0.0.1', port }, 5_000));
const admin = (test: TestBroker): LinkClient => new LinkClient(test.broker.link());

async function setIpQuota(test: TestBroker, entityName: string | null, value: number): Promise<string> {
  const ops = [{ key: 'connection_creation_rate', value, remove: false }];
  const request = { entries: [{ entity: [{ entityType: 'ip', entityName }], ops }], validateOnly: false };
  return errorName((await admin(test).send(AlterClientQuotas, 1, request)).entries[0]!.errorCode);
}

async function setConfig(test: TestBroker, name: string, broker = ''): Promise<string> {
  const request = changeBody(BROKER, broker, [[name, SET, 's3cret']]);
  return errorName((await admin(test).send(IncrementalAlterConfigs, 1, request)).responses[0]!.errorCode);
}

describe('the challenge of an unknown SCRAM user', () => {
  const SCRAM = { listeners: 'SASL_PLAINTEXT://127.0.0.1:0', 'sasl.enabled.mechanisms': 'SCRAM-SHA-256' };
  const challengeOf = async (test: TestBroker, name: string) => {
    const client = new LinkClient(test.broker.link('SASL_PLAINTEXT'));
    const [, salt = '', iterations] = /s=(.+),i=(\d+)/.exec(
      (await logIn(client, 'SCRAM-SHA-256', `n,,n=${name},r=x`)).text,
    )!;
    return { salt: Buffer.from(salt, 'base64').toString('latin1'), iterations };
  };

  it.each([
    ['format', `${nodeRandom.uuid()}a_Z`, /^[\w-]{8}[Q-T][\w-]{12}[AQgw][\w-]{3}$/],
    ['kafka-configs', '1k3v9z0q8w7e6r5t4y3u2i1opx', /^1?[\da-z]{20,25}$/],
    ['our client', '\xff'.repeat(32), /^(?![\w-]+$)[^]{32}$/],
  ])('looks like that of a user from %s', async (_tool, salt, look) => {
    const { test } = await start(SCRAM);
    const upsertions = [
      { ...setPassword('real', 'p').upsertions[0]!, salt: Buffer.from(salt, 'latin1'), iterations: 8192 },
    ];
    await admin(test).send(AlterUserScramCredentials, 0, { deletions: [], upsertions });
    for (const name of ['real', 'a', 'b', 'c'])
      expect(await challengeOf(test, name)).toEqual({ salt: expect.stringMatching(look), iterations: '8192' });
  });

  it('survives a restart and a change of users, and differs between clusters', async () => {
    const [{ test }, { test: other }] = [await start(SCRAM), await start(SCRAM)];
    for (const one of [test, other]) await admin(one).send(AlterUserScramCredentials, 0, setPassword('real', 'p'));
    const before = await challengeOf(test, 'unknown');
    await admin(test).send(AlterUserScramCredentials, 0, setPassword('real', 'changed'));
    await test.restart();
    expect(await challengeOf(test, 'unknown')).toEqual(before);
    expect(await challengeOf(other, 'unknown')).not.toEqual(before);
    const { results } = await admin(test).send(DescribeConfigs, 4, describeBody(BROKER, 'scram', null));
    expect(errorName(results[0]!.errorCode)).toBe('INVALID_REQUEST');
  });
});

describe('a quota by IP address', () => {
  it('closes connections beyond its rate, unless the address has a higher one', async () => {
    // One connection is refilled in a second, so the burst is made small enough to exceed on a slow machine.
    const { test, port, log } = await start({ listeners, 'quota.window.num': '3' });
    const isServed = async (): Promise<boolean> =>
      connect(port)
        .then((client) => client.send(ApiVersions, 0, {}))
        .then(Boolean, () => false);
    const servedOf = async (count: number): Promise<number> =>
      (await Promise.all(Array.from({ length: count }, isServed))).filter(Boolean).length;
    expect(await setIpQuota(test, null, 1)).toBe('NONE');
    expect(await servedOf(30)).toBeLessThan(15);
    expect(log()).toContain('connection from 127.0.0.1 refused: its quota connection_creation_rate is exceeded');
    skip(2_000);
    expect(await servedOf(2)).toBe(2);
    await setIpQuota(test, '::ffff:127.0.0.1', 100);
    await setIpQuota(test, '127.0.0.2', 1);
    await test.restart();
    expect(test.broker.components.metadata.image.clientQuotas?.size).toBe(3);
    const quotas = test.broker.components.quotas!;
    expect(Array.from({ length: 30 }, () => quotas.admitConnection('127.0.0.1'))).not.toContain(false);
  });

  it('applies to every spelling of an address', () => {
    expect(new Set(['::1', '0:0:0:0:0:0:0:1', '[::0001]'].map(canonicalIp)).size).toBe(1);
    expect(['1.2.3', '1.2.3.256', '1::2::3', '1:2', 'unix', ''].filter(canonicalIp)).toEqual([]);
  });
});

describe('a broker config that we do not implement', () => {
  it('is stored with a warning, and its value is hidden', async () => {
    const { test, log } = await start({ listeners });
    expect(await setConfig(test, 'my.plugin.token')).toBe('NONE');
    const { results } = await admin(test).send(DescribeConfigs, 4, describeBody(BROKER, '', ['my.plugin.token']));
    expect(results[0]!.configs).toMatchObject([{ value: null, isSensitive: true }]);
    expect(log()).toContain('stored, but have no effect: my.plugin.token');
    expect(log()).not.toContain('s3cret');
  });

  it.each([
    'listener.name.ssl.ssl.keystore.location',
    'listener.name.ssl.max.connections',
    'listener.name.ssl.plain.sasl.jaas.config',
    'principal.builder.class',
  ])('is rejected if ignoring it would mislead: %s', async (name) => {
    const { test } = await start({ listeners });
    expect(await setConfig(test, name, String(test.broker.components.config.nodeId))).toBe('INVALID_REQUEST');
  });
});

it('reports the missing settings of all listeners together', async () => {
  const error = await start({
    listeners: 'SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0',
    'ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': 'OAUTHBEARER,PLAIN',
  }).catch(String);
  const names = [
    'ssl.keystore.location',
    'ssl.truststore.location',
    'jwks.endpoint.url',
    'expected.issuer',
    'expected.audience',
  ];
  for (const name of [...names, 'plain.sasl.jaas.config']) expect(error).toContain(name);
});

it('applies a connection limit to any spelling of its address', async () => {
  const { port, log } = await start({ listeners, 'max.connections.per.ip.overrides': '[::ffff:127.0.0.1]:0' });
  await expect(connect(port).then((client) => client.send(ApiVersions, 0, {}))).rejects.toThrow();
  expect(log()).toContain('max.connections.per.ip (0) is reached');
});

it('warns about settings that protect less than they seem to', () => {
  const settings = {
    listeners: 'SASL_SSL://127.0.0.1:9093',
    'ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'sasl.oauthbearer.jwks.endpoint.url': 'http://login.example/keys',
    'sasl.oauthbearer.token.endpoint.url': 'http://[::1]:8080/token',
    'max.connections.per.ip.overrides': 'app.example:5,::1:5',
  };
  expect(listenerWarnings(brokerConfig([{ origin: 'test', values: new Map(Object.entries(settings)) }]))).toEqual([
    expect.stringContaining('use the address of app.example'),
    expect.stringContaining('set listener.name.sasl_ssl.ssl.client.auth'),
    expect.stringContaining('jwks.endpoint.url of listener SASL_SSL is not encrypted'),
  ]);
});
