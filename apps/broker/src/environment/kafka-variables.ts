import { resolve } from 'node:path';
import {
  ConfigFault,
  type SettingsSource,
  isSettingName,
  listenerSettingOfVariable,
  nearestName,
  settingNames,
} from '@trunkline/broker';
import { TextFileError, readTextFileSync, unescapeProperty } from '@trunkline/platform';

/** What the `KAFKA_*` variables configure. */
export interface KafkaVariables {
  /** The environment is meant for a broker, and not only for a Kafka client in the same shell. */
  readonly describesBroker: boolean;
  /** One source per variable, so that an error names the variable. */
  readonly sources: readonly SettingsSource[];
  /** They name variables and never show values, which may be secrets. */
  readonly warnings: readonly string[];
}

const PREFIX = 'KAFKA_';
/** Where the apache/kafka image expects key stores and the files with their passwords. */
const SECRETS_DIR = '/etc/kafka/secrets';

/** The ends of the variables that Kubernetes and Docker links inject for a service. */
export const SERVICE_VARIABLE = /_(SERVICE_(HOST|PORT(_\w+)?)|PORT(_\d+_(TCP|UDP|SCTP)(_(ADDR|PORT|PROTO))?)?)$/;
const JVM_VARIABLE = /^KAFKA_(\w+_OPTS|OPTS|JMX_\w+|(TOOLS_)?LOG4J_\w+|VERSION|HOME)$/;
/** Settings that Kafka clients have too, so their variables may be meant for a client. */
const CLIENT_SETTING =
  /^(ssl\.|sasl\.|security\.providers|compression\.|metrics?\.|socket\.connection\.|config\.providers|(request\.timeout|connections\.max\.idle)\.ms|fetch\.max\.bytes)/;
/** A backslash in a path is a separator on Windows. */
const PATH_SETTING = /\.(dirs?|location)$/;
/** An empty value of this setting turns a check off. Any other empty variable counts as unset. */
const MAY_BE_EMPTY = /ssl\.endpoint\.identification\.algorithm$/;

const STORE_FILES: ReadonlyMap<string, string> = new Map([
  ['KAFKA_SSL_KEYSTORE_FILENAME', 'ssl.keystore.location'],
  ['KAFKA_SSL_TRUSTSTORE_FILENAME', 'ssl.truststore.location'],
]);
const PASSWORD_FILES: ReadonlyMap<string, string> = new Map([
  ['KAFKA_SSL_KEY_CREDENTIALS', 'ssl.key.password'],
  ['KAFKA_SSL_KEYSTORE_CREDENTIALS', 'ssl.keystore.password'],
  ['KAFKA_SSL_TRUSTSTORE_CREDENTIALS', 'ssl.truststore.password'],
]);
const LOG_LEVELS: Readonly<Record<string, string>> = { all: 'debug', trace: 'debug', fatal: 'error', off: 'error' };

/**
 * Reads the variables of the apache/kafka image. Outside our image, all are ignored unless one of them names a setting
 * that only a broker has.
 *
 * @throws {ConfigFault} if a password file cannot be read.
 */
export function readKafkaVariables(environment: NodeJS.ProcessEnv, isContainer: boolean): KafkaVariables {
  const variables = Object.entries(environment).flatMap(([variable, value]) => {
    if (value === undefined || !variable.startsWith(PREFIX)) return [];
    const name = settingOf(variable);
    return value.trim() === '' && !MAY_BE_EMPTY.test(name ?? '') ? [] : [{ variable, name, value }];
  });
  const describesBroker = isContainer || variables.some(({ name }) => name !== undefined && !CLIENT_SETTING.test(name));
  if (!describesBroker) return { describesBroker, sources: [], warnings: [] };

  const sources: SettingsSource[] = [];
  // As in the image, what its scripts derive overrides the setting's own variable.
  const derived: SettingsSource[] = [];
  const warnings: string[] = [];
  for (const { variable, name, value } of variables) {
    if (name !== undefined) {
      // The image writes values to a properties file, so `\n` in a PEM key is a line break.
      sources.push({
        origin: variable,
        values: new Map([[name, PATH_SETTING.test(name) ? value : unescapeProperty(value)]]),
      });
      continue;
    }
    const entry = derivedSetting(variable, value.trim());
    if (entry !== undefined) derived.push({ origin: variable, values: new Map([entry]) });
    else if (variable === 'KAFKA_HEAP_OPTS') {
      warnings.push(`${variable} has no effect; set the heap with NODE_OPTIONS=--max-old-space-size=MEGABYTES`);
    } else if (!JVM_VARIABLE.test(variable) && !SERVICE_VARIABLE.test(variable)) warnings.push(unknown(variable));
  }
  return { describesBroker, sources: [...sources, ...derived], warnings };
}

/** Returns the environment without the variables that would configure a broker. */
export function withoutKafkaVariables(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(environment).filter(([variable]) => !variable.startsWith(PREFIX) && variable !== 'CLUSTER_ID'),
  );
}

/** In a variable, `_` is a dot, `__` an underscore and `___` a hyphen. A listener's name may also keep a single `_`. */
function settingOf(variable: string): string | undefined {
  const rest = variable.slice(PREFIX.length);
  const name = rest.toLowerCase().replace(/_{1,3}/g, ({ length }) => '._-'.charAt(length - 1));
  const exact = isSettingName(name) ? name : undefined;
  if (!rest.startsWith('LISTENER_NAME_') || (exact !== undefined && rest.includes('__'))) return exact;
  return listenerSettingOfVariable(rest.replace(/_+/g, '_'), settingNames()) ?? exact;
}

/** The setting that follows from a variable of the image's start scripts. */
function derivedSetting(variable: string, value: string): readonly [name: string, value: string] | undefined {
  const store = STORE_FILES.get(variable);
  if (store !== undefined) return [store, resolve(SECRETS_DIR, value)];
  const password = PASSWORD_FILES.get(variable);
  if (password !== undefined) return [password, readPassword(variable, value)];
  if (variable === 'KAFKA_LOG4J_ROOT_LOGLEVEL') {
    return ['log.level', LOG_LEVELS[value.toLowerCase()] ?? value.toLowerCase()];
  }
  if (variable !== 'KAFKA_OPTS') return undefined;
  const jaasFile = /-Djava\.security\.auth\.login\.config==?["']?([^\s"']+)/.exec(value)?.[1];
  return jaasFile === undefined ? undefined : ['java.security.auth.login.config', jaasFile];
}

function readPassword(variable: string, file: string): string {
  try {
    return readTextFileSync(resolve(SECRETS_DIR, file)).replace(/\n+$/, '');
  } catch (error) {
    if (!(error instanceof TextFileError)) throw error;
    // The file name is left out, because a common mistake is to put the password itself into the variable.
    throw new ConfigFault(variable, `${variable} must name a readable text file in ${SECRETS_DIR}`);
  }
}

function unknown(variable: string): string {
  const nearest = nearestName(variable.slice(PREFIX.length).toLowerCase().replaceAll('_', '.'), settingNames());
  const hint = nearest === undefined ? '' : `; did you mean ${PREFIX}${nearest.toUpperCase().replaceAll('.', '_')}?`;
  return `${variable} in the environment is not a setting${hint}`;
}
