import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { flagValues } from '../flags.js';
import { readSettings } from '../settings.js';
import { withoutKafkaVariables } from './kafka-variables.js';

const dir = mkdtempSync(join(tmpdir(), 'trunkline-variables-'));
afterAll(() => rmSync(dir, { recursive: true }));

function file(name: string, text: string): string {
  mkdirSync(join(dir, name, '..'), { recursive: true });
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}

const read = (environment: Record<string, string>, flags: Record<string, string | string[]> = {}) =>
  readSettings(flagValues(flags), environment);
const values = (environment: Record<string, string>) => Object.fromEntries(read(environment).broker.statics.values);
const NODE = { KAFKA_NODE_ID: '1' };

describe('KAFKA_* variables', () => {
  it('override the file, and are overridden by TRUNKLINE_* variables and flags', () => {
    const config = file('a.properties', 'num.partitions=2\nnode.id=2\nbroker.rack=file\nlog.dirs=/file');
    const kafka = { KAFKA_NUM_PARTITIONS: '3', KAFKA_NODE_ID: '3', KAFKA_BROKER_RACK: 'k', KAFKA_LOG_DIRS: '/kafka' };
    const { broker, warnings } = read({ ...kafka, TRUNKLINE_NODE_ID: '4' }, { config, set: ['broker.rack=flag'] });
    expect([broker.integer('num.partitions'), broker.nodeId, broker.rack]).toEqual([3, 4, 'flag']);
    expect(warnings).toEqual([`KAFKA_LOG_DIRS=/kafka overrides log.dirs=/file in ${config}`]);
    expect(read({ ...kafka, TRUNKLINE_DATA_DIR: '/ours' }).broker.dataDir).toBe('/ours');
  });

  it('of a client change nothing', () => {
    const settings = read({
      KAFKA_BROKERS: 'a:9092',
      KAFKA_CLIENT_ID: 'app',
      KAFKA_LOG_LEVEL: 'nothing',
      KAFKA_COMPRESSION_TYPE: 'GZIP',
      KAFKA_SSL_KEYSTORE_LOCATION: '/client.jks',
      KAFKA_SASL_LOGIN_CALLBACK_HANDLER_CLASS: 'com.example.Login',
      KAFKA_OPTS: '-Djava.security.auth.login.config=/client.conf',
      CLUSTER_ID: 'arn:aws:eks/prod',
    });
    expect([settings.broker.statics.values.size, settings.warnings, settings.identity]).toEqual([0, [], {}]);
  });

  it.each([
    'KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG',
    'KAFKA_LISTENER_NAME_SASL_SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG',
    'KAFKA_LISTENER_NAME_SASL_SSL_SCRAM_SHA_256_SASL_JAAS_CONFIG',
  ])('name a listener setting as %s', (variable) => {
    expect(values({ [variable]: 'x' })).toEqual({ 'listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config': 'x' });
  });

  it('follow the conventions of the image for escapes, secrets, JAAS and the log level', () => {
    const environment = {
      KAFKA_LOG_DIRS: 'C:\\new',
      KAFKA_ADVERTISED_LISTENERS: '',
      KAFKA_SSL_KEYSTORE_KEY: 'a\\nb',
      KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: '',
      KAFKA_SSL_KEYSTORE_FILENAME: 'node.p12',
      KAFKA_SSL_KEYSTORE_CREDENTIALS: file('password', 'hunter2\n'),
      KAFKA_OPTS: '-Dx=y -Djava.security.auth.login.config=/etc/jaas.conf -ea',
      KAFKA_LOG4J_ROOT_LOGLEVEL: 'TRACE',
    };
    expect(values(environment)).toEqual({
      'log.dirs': 'C:\\new',
      'ssl.keystore.key': 'a\nb',
      'ssl.endpoint.identification.algorithm': '',
      'ssl.keystore.location': resolve('/etc/kafka/secrets/node.p12'),
      'ssl.keystore.password': 'hunter2',
      'java.security.auth.login.config': '/etc/jaas.conf',
    });
    expect(read(environment).logLevel).toBe('debug');
  });

  it('that are unknown are reported without their values, except those of Kubernetes and the JVM', () => {
    const { warnings } = read({
      ...NODE,
      KAFKA_SSL_KEY_PASWORD: 'hunter2',
      KAFKA_OPTS: '-Dpassword=hunter2',
      KAFKA_JMX_PORT: '9101',
      KAFKA_PORT: 'tcp://10.0.0.1:9092',
      KAFKA_PORT_9092_TCP_ADDR: '10.0.0.1',
      KAFKA_UI_SERVICE_PORT_HTTP: '80',
      TRUNKLINE_SERVICE_HOST: '10.0.0.2',
    });
    expect(warnings).toEqual([
      'KAFKA_SSL_KEY_PASWORD in the environment is not a setting; did you mean KAFKA_SSL_KEY_PASSWORD?',
    ]);
  });

  it.each([
    ['KAFKA_NUM_PARTITIONS', 'x', /^KAFKA_NUM_PARTITIONS: Invalid value x/],
    ['KAFKA_SASL_SERVER_CALLBACK_HANDLER_CLASS', 'com.example.Check', /cannot be honored/],
    ['KAFKA_SSL_KEY_CREDENTIALS', 'hunter2', /^KAFKA_SSL_KEY_CREDENTIALS must name a readable text file in [/a-z]+$/],
    ['CLUSTER_ID', 'a b', /^CLUSTER_ID must consist of/],
  ])('fail the start with %s=%s', (variable, value, message) => {
    expect(() => read({ ...NODE, [variable]: value })).toThrow(message);
  });

  it("get Kafka's defaults for listeners", () => {
    expect(values({ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://a:1,SSL://[::1]:2' })['listeners']).toBe(
      'PLAINTEXT://:1,SSL://:2',
    );
    const controller = { KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER', KAFKA_CONTROLLER_QUORUM_VOTERS: '1@a:1' };
    const combined = read({ ...controller, KAFKA_LISTENERS: 'CONTROLLER://:1,PLAINTEXT://:2' });
    expect(combined.broker.cluster.interBrokerListener).toBe('PLAINTEXT');
    const isolated = read({
      ...controller,
      KAFKA_PROCESS_ROLES: 'controller',
      KAFKA_LISTENERS: 'CONTROLLER://:1',
      KAFKA_INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
    });
    expect(isolated.broker.cluster.isBroker).toBe(false);
  });

  it('do not reach the nodes of a local cluster', () => {
    expect(withoutKafkaVariables({ ...NODE, CLUSTER_ID: 'a', HOME: '/h' })).toEqual({ HOME: '/h' });
  });
});

describe('the defaults of the image', () => {
  it('apply only where nothing else is set', () => {
    const { broker, http } = read({ TRUNKLINE_IN_CONTAINER: 'true' });
    expect([broker.dataDir, http]).toEqual([process.cwd(), { host: '', port: 9644, explicit: true }]);
    expect(broker.listeners).toMatchObject([{ address: { host: '' }, advertised: { host: '127.0.0.1', port: 9092 } }]);
    const set = read({ TRUNKLINE_IN_CONTAINER: 'true', KAFKA_LOG_DIRS: '/k', KAFKA_LISTENERS: 'PLAINTEXT://a:1' });
    expect([set.broker.dataDir, set.broker.listeners[0]?.advertised.host, set.warnings]).toEqual(['/k', 'a', []]);
  });
});

describe('automatic formatting', () => {
  const identity = (environment: Record<string, string>, name = 'blank') =>
    read(environment, { 'data-dir': join(dir, name), set: ['controller.quorum.voters=1@a:1'] }).identity;

  it('needs CLUSTER_ID, a KAFKA_* setting or auto.format', () => {
    expect(identity({})).toEqual({});
    expect(identity({ CLUSTER_ID: 'c' })).toMatchObject({ clusterId: 'c', formatVoter: { join: false } });
    expect(identity(NODE).formatVoter?.join).toBe(false);
    expect(identity({ TRUNKLINE_AUTO_FORMAT: 'join' }).formatVoter?.join).toBe(true);
    expect(identity({ ...NODE, TRUNKLINE_AUTO_FORMAT: 'off' })).toEqual({});
  });

  it('leaves a directory with data alone', () => {
    file('unnamed/__cluster_metadata-0/quorum-state', '');
    expect(identity(NODE, 'unnamed')).toEqual({});
  });

  it('holds a formatted directory to CLUSTER_ID only if the environment describes a broker', () => {
    file('formatted/meta.properties', '');
    expect(identity({ CLUSTER_ID: 'c' }, 'formatted')).toEqual({});
    expect(identity({ ...NODE, CLUSTER_ID: 'c' }, 'formatted')).toEqual({ clusterId: 'c' });
  });
});
