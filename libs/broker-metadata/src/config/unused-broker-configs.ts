import { BROKER_CONFIG_DEFINITIONS } from './broker-configs.js';
import { type ConfigDefinition, type ConfigType, define, definitions } from './definition.js';

const NO_EFFECT = 'Stored for compatibility with Apache Kafka. It has no effect on this broker.';

const ofType = (type: ConfigType, names: string): ConfigDefinition[] =>
  names.split(/\s+/).map((name) => define(name, type, null, NO_EFFECT, { update: 'cluster-wide' }));

/** The configs that Kafka 4.3 can change at run time, for features that this broker does not have. */
const KAFKA_DYNAMIC = definitions(
  ofType('BOOLEAN', 'follower.fetch.last.tiered.offset.enable'),
  ofType('SHORT', 'sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds'),
  ofType(
    'INT',
    `group.coordinator.cached.buffer.max.bytes share.coordinator.cached.buffer.max.bytes remote.fetch.max.wait.ms
    remote.log.manager.copier.thread.pool.size remote.log.manager.expiration.thread.pool.size
    remote.log.manager.follower.thread.pool.size remote.log.reader.threads`,
  ),
  ofType(
    'LONG',
    `remote.list.offsets.request.timeout.ms remote.log.index.file.cache.total.size.bytes
    remote.log.manager.copy.max.bytes.per.second remote.log.manager.fetch.max.bytes.per.second
    sasl.kerberos.min.time.before.relogin`,
  ),
  ofType(
    'DOUBLE',
    `log.cleaner.io.buffer.load.factor sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor
    sasl.login.refresh.window.factor sasl.login.refresh.window.jitter`,
  ),
  ofType(
    'STRING',
    `sasl.kerberos.kinit.cmd sasl.kerberos.service.name ssl.keymanager.algorithm ssl.protocol ssl.provider
    ssl.secure.random.implementation ssl.trustmanager.algorithm`,
  ),
  ofType('LIST', 'config.providers metric.reporters sasl.kerberos.principal.to.local.rules'),
);

/** Whether a broker config is not defined here. Like Kafka, the broker stores such a config, which may be a plugin's. */
export function isUnusedBrokerConfig(name: string): boolean {
  return !BROKER_CONFIG_DEFINITIONS.has(name);
}

/** The definition of an unused config. One that Kafka does not define either is sensitive: it may be a password. */
export function unusedBrokerConfig(name: string): ConfigDefinition {
  const base = name.replace(/^listener\.name\..+?\.(?=(?:sasl|ssl)\.)/, '');
  const known = KAFKA_DYNAMIC.get(base);
  return known === undefined
    ? define(name, 'STRING', null, NO_EFFECT, { update: 'cluster-wide', sensitive: true })
    : { ...known, name };
}
