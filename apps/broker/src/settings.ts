import { hostname } from 'node:os';
import {
  type BrokerConfig,
  ConfigFault,
  type ConfigProblem,
  type SettingsSource,
  brokerConfig,
  listenerSettingOfVariable,
  memoryDefaults,
  nearestName,
  originOf,
  settingNames,
} from '@trunkline/broker';
import { type LogLevel, totalMemoryBytes } from '@trunkline/platform';
import { APP_SETTINGS } from './app-settings.js';
import { DATA_DIR_VARIABLE, dataDirFromEnvironment } from './data-dir.js';
import { type ClusterIdentity, clusterIdentity } from './environment/cluster-identity.js';
import {
  CONTAINER_VARIABLE,
  containerDefaults,
  mountedFile,
  withKafkaListenerDefaults,
} from './environment/implied-settings.js';
import { SERVICE_VARIABLE, readKafkaVariables } from './environment/kafka-variables.js';
import type { FlagValues } from './flags.js';
import { type Properties, readProperties } from './properties.js';

/** The settings of the broker and of the program around it. */
export interface Settings {
  readonly broker: BrokerConfig;
  readonly identity: ClusterIdentity;
  readonly http: HttpSettings | 'off';
  readonly logLevel: LogLevel;
  readonly logFormat: 'plain' | 'json';
  /** About the file and the environment, for the log. The broker logs the warnings of its own config. */
  readonly warnings: readonly string[];
}

export interface HttpSettings {
  readonly host: string;
  readonly port: number;
  /** The address was configured, so failing to bind it fails the start. */
  readonly explicit: boolean;
}

const PREFIX = 'TRUNKLINE_';
/** Variables with the prefix that are not broker settings. */
const OTHER_VARIABLES = new Set([
  'TRUNKLINE_PORT',
  'TRUNKLINE_BROKERS',
  'TRUNKLINE_CONSOLE_TOKEN',
  'TRUNKLINE_ENDS_WITH_PARENT',
  CONTAINER_VARIABLE,
]);
const DATA_DIR_SETTINGS = ['log.dirs', 'log.dir', 'data.dir'];

/**
 * Merges the properties file, the `KAFKA_*` variables, the `TRUNKLINE_*` variables and the flags. Each overrides the
 * ones before it.
 *
 * @throws {ConfigFault} listing every invalid setting.
 */
export function readSettings(flags: FlagValues, environment: NodeJS.ProcessEnv): Settings {
  const warnings: string[] = [];
  const fromEnvironment = readEnvironment(environment, warnings);
  const isContainer = environment[CONTAINER_VARIABLE] === 'true';
  const kafka = readKafkaVariables(environment, isContainer);
  const path = flags.configFile ?? fromEnvironment.get('config') ?? (isContainer ? mountedFile() : undefined);
  fromEnvironment.delete('config');
  const file = path === undefined ? undefined : { origin: path, ...readProperties(path) };
  const dataDir = dataDirFromEnvironment(environment);
  const configured = withKafkaListenerDefaults([
    ...(file === undefined ? [] : [file]),
    ...kafka.sources,
    ...(dataDir === undefined ? [] : [{ origin: DATA_DIR_VARIABLE, values: new Map([['log.dirs', dataDir]]) }]),
    { origin: 'the environment', values: fromEnvironment },
    { origin: 'the command line', values: flags.settings },
  ]);
  const sources = isContainer ? [containerDefaults(configured), ...configured] : configured;

  const problems: ConfigProblem[] = [...(file?.problems ?? [])];
  const own = new Map<string, string>();
  const brokerSources = sources.map((source) => takeAppSettings(source, own, problems));
  let broker: BrokerConfig | undefined;
  try {
    broker = brokerConfig([memoryDefaults(totalMemoryBytes()), ...brokerSources], hostname());
  } catch (error) {
    if (!(error instanceof ConfigFault)) throw error;
    problems.push(...error.problems);
  }
  if (broker === undefined || problems.length > 0) {
    throw ConfigFault.of(file === undefined ? problems : problems.map((problem) => withHint(problem, file)));
  }

  const value = (name: string): string =>
    own.get(name) ?? APP_SETTINGS.find((setting) => setting.name === name)?.default ?? '';
  return {
    broker,
    identity: clusterIdentity(broker, environment, kafka.describesBroker, own.get('auto.format')),
    http: parseHttp(value('http.listener'), own.has('http.listener')),
    logLevel: value('log.level') as LogLevel,
    logFormat: value('log.format') as 'plain' | 'json',
    warnings: [...(file?.warnings ?? []), ...kafka.warnings, ...warnings, ...dataDirWarnings(configured)],
  };
}

function withHint({ key, message }: ConfigProblem, file: Properties & SettingsSource): ConfigProblem {
  const hint = message.startsWith(`${originOf(file, key)}:`) ? file.hints.get(key) : undefined;
  return { key, message: hint === undefined ? message : `${message} (${hint})` };
}

/** Moves the program's own settings from `source` to `own`, and returns the rest. */
function takeAppSettings(source: SettingsSource, own: Map<string, string>, problems: ConfigProblem[]): SettingsSource {
  const values = new Map(source.values);
  for (const setting of APP_SETTINGS) {
    const { name, allowed } = setting;
    const value = values.get(name)?.trim();
    if (value === undefined) continue;
    values.delete(name);
    if (setting.isValid(value)) own.set(name, value);
    else problems.push({ key: name, message: `${originOf(source, name)}: ${name}=${value} must be ${allowed}` });
  }
  return { ...source, values };
}

/** A variable that was exported for another program must not move a configured broker away from its data unnoticed. */
function dataDirWarnings(sources: readonly SettingsSource[]): string[] {
  const [overridden, winner] = sources
    .flatMap(({ origin, values }) =>
      DATA_DIR_SETTINGS.filter((name) => values.has(name)).map((name) => ({ origin, name, value: values.get(name) })),
    )
    .slice(-2);
  if (overridden === undefined || winner === undefined || winner.value === overridden.value) return [];
  if (winner.origin !== DATA_DIR_VARIABLE && !winner.origin.startsWith('KAFKA_')) return [];
  return [`${winner.origin}=${winner.value} overrides ${overridden.name}=${overridden.value} in ${overridden.origin}`];
}

/** `TRUNKLINE_LOG_SEGMENT_BYTES` is `log.segment.bytes`. An unknown name is a warning: other programs share the prefix. */
function readEnvironment(environment: NodeJS.ProcessEnv, warnings: string[]): Map<string, string> {
  const names = [...settingNames(), ...APP_SETTINGS.map(({ name }) => name), 'config'];
  const known = new Map(names.map((name) => [variableOf(name), name]));
  const values = new Map<string, string>();
  for (const [variable, value] of Object.entries(environment)) {
    if (value === undefined || !variable.startsWith(PREFIX)) continue;
    if (variable === DATA_DIR_VARIABLE || OTHER_VARIABLES.has(variable)) continue;
    const name = known.get(variable) ?? listenerSettingOfVariable(variable.slice(PREFIX.length), names);
    if (name !== undefined) values.set(name, value);
    else if (!SERVICE_VARIABLE.test(variable)) {
      const nearest = nearestName(
        variable.toLowerCase(),
        [...known.keys()].map((each) => each.toLowerCase()),
      );
      const hint = nearest === undefined ? '' : `; did you mean ${nearest.toUpperCase()}?`;
      warnings.push(`${variable} in the environment is not a setting${hint}`);
    }
  }
  return values;
}

function variableOf(name: string): string {
  return PREFIX + name.toUpperCase().replaceAll('.', '_');
}

function parseHttp(text: string, explicit: boolean): HttpSettings | 'off' {
  if (text === 'off') return 'off';
  const colon = text.lastIndexOf(':');
  return { host: text.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(text.slice(colon + 1)), explicit };
}
