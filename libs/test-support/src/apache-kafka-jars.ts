import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

// Scripts import this source file before anything is built, so it must not import other workspace code.

/** The version that the bus and the client are tested on. */
const TESTED_VERSION = '4.4.0';

/** The version that our broker follows and is compared with. */
export const APACHE_KAFKA_REFERENCE_VERSION = '4.3.1';

/** The version of the brokers that are started: `TRUNKLINE_KAFKA_VERSION`, else {@link TESTED_VERSION}. */
export function apacheKafkaVersion(): string {
  return process.env['TRUNKLINE_KAFKA_VERSION'] || TESTED_VERSION;
}

/**
 * The folder for a version's jars: `TRUNKLINE_KAFKA_JARS`, or a folder in the user's cache. Two versions cannot share a
 * folder, so the tested version uses the former only if its jars are already there.
 */
export function apacheKafkaFolder(version: string): string {
  const own = process.env['TRUNKLINE_KAFKA_JARS'];
  if (own && (version === TESTED_VERSION) === hasJars(own, TESTED_VERSION)) return own;
  const cache = process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache');
  return join(cache, 'trunkline-apache-kafka', version, 'libs');
}

/**
 * The folder with Apache Kafka's jars, or undefined if they were not fetched (`npm run kafka:jars`). Tests use the
 * tools and Java clients of the reference version, whichever version the brokers have.
 */
export function apacheKafkaJars(version: string = APACHE_KAFKA_REFERENCE_VERSION): string | undefined {
  const folder = apacheKafkaFolder(version);
  return hasJars(folder, version) ? folder : undefined;
}

function hasJars(folder: string, version: string): boolean {
  return existsSync(join(folder, `kafka_2.13-${version}.jar`));
}
