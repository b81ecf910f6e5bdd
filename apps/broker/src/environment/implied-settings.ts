import { existsSync } from 'node:fs';
import type { SettingsSource } from '@trunkline/broker';

/** The image sets this to `true`, and makes its data volume the working directory. */
export const CONTAINER_VARIABLE = 'TRUNKLINE_IN_CONTAINER';
/** Where the apache/kafka image looks for a mounted file. */
const MOUNTED_FILE = '/mnt/shared/config/server.properties';

/** The properties file that is mounted into the container, if any. */
export function mountedFile(): string | undefined {
  return existsSync(MOUNTED_FILE) ? MOUNTED_FILE : undefined;
}

/**
 * The default settings in the container image: data in its volume, and ports that can be reached from outside the
 * container. An empty host covers IPv4 and IPv6. `localhost` is not advertised, because it also means `::1`, where the
 * port is rarely published.
 */
export function containerDefaults(sources: readonly SettingsSource[]): SettingsSource {
  const values = new Map([
    ['log.dirs', process.cwd()],
    ['http.listener', ':9644'],
  ]);
  if (lastSetting(sources, 'listeners') === undefined) {
    values.set('listeners', 'PLAINTEXT://:9092');
    values.set('advertised.listeners', 'PLAINTEXT://127.0.0.1:9092');
  }
  return { origin: 'the image', values };
}

/**
 * Fills in what Kafka or its image would assume for listeners that `KAFKA_*` variables configure. Listeners from any
 * other source keep this broker's own defaults.
 */
export function withKafkaListenerDefaults(sources: readonly SettingsSource[]): readonly SettingsSource[] {
  const configured = lastSetting(sources, 'listeners') ?? lastSetting(sources, 'advertised.listeners');
  if (configured === undefined || !/^KAFKA_(ADVERTISED_)?LISTENERS$/.test(configured.origin)) return sources;
  const { origin, value } = configured;
  const values = new Map<string, string>();
  if (origin === 'KAFKA_ADVERTISED_LISTENERS') {
    values.set('listeners', value.replace(/:\/\/(\[[^\]]*\]|[^:,]*):/g, '://:'));
  }
  // Kafka's default is PLAINTEXT. Ours is the first listener, which is often the controller's in these environments.
  if (/(^|,)\s*PLAINTEXT:/i.test(value) && lastSetting(sources, 'security.inter.broker.protocol') === undefined) {
    values.set('inter.broker.listener.name', 'PLAINTEXT');
  }
  // Kafka lets a controller name the brokers' listener, which it does not have itself.
  const isControllerOnly = lastSetting(sources, 'process.roles')?.value.trim() === 'controller';
  const kept = sources.filter((source) => !isControllerOnly || source.origin !== 'KAFKA_INTER_BROKER_LISTENER_NAME');
  return [{ origin, values }, ...kept];
}

function lastSetting(sources: readonly SettingsSource[], name: string): { origin: string; value: string } | undefined {
  const source = sources.findLast(({ values }) => values.has(name));
  return source && { origin: source.origin, value: source.values.get(name) ?? '' };
}
