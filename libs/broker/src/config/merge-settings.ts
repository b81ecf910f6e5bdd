import { hasProviderPlaceholder } from '@trunkline/kernel';
import { BROKER_CONFIG_DEFINITIONS, configFault } from '@trunkline/broker-metadata';
import type { ConfigProblem } from './config-fault.js';
import { KAFKA_ONLY_SETTINGS } from './kafka-only-settings.js';
import { parseListenerSetting } from './listener-setting-names.js';
import { nearestName } from './nearest.js';
import { isPluginSetting, securityProblem } from './security-settings.js';
import { ALIASES, noEffectReason } from './setting-effects.js';

/** Settings from one place: a file, flags, the environment. */
export interface SettingsSource {
  /** What messages call the source: `server.properties`, `the command line`. */
  readonly origin: string;
  readonly values: ReadonlyMap<string, string>;
  /** For a file: the line on which each key is set. */
  readonly lines?: ReadonlyMap<string, number>;
}

export interface MergedSettings {
  /** The valid values of defined settings, by canonical name. */
  readonly merged: ReadonlyMap<string, { readonly value: string; readonly origin: string }>;
  /** The names that were set and have no effect. */
  readonly ignored: ReadonlySet<string>;
  readonly problems: readonly ConfigProblem[];
}

/** A line of PEM text, which a properties file reads as a name if the line before it is not continued. */
const KEY_LINE = /^[A-Za-z\d+/]{24,}$/;

/** Where a key was set, with the line if the source has lines. */
export function originOf({ origin, lines }: SettingsSource, key: string): string {
  const line = lines?.get(key);
  return line === undefined ? origin : `${origin}, line ${line}`;
}

/** Validates each setting by itself and merges the valid ones. A later source overrides an earlier one. */
export function mergeSettings(sources: readonly SettingsSource[]): MergedSettings {
  const merged = new Map<string, { value: string; origin: string }>();
  const ignored = new Set<string>();
  const problems: ConfigProblem[] = [];
  const providers = sources.flatMap(({ values }) => values.get('config.providers') ?? []).at(-1) ?? '';
  const isPlaceholder = (value: string): boolean => providers.trim() !== '' && hasProviderPlaceholder(value);
  for (const source of sources) {
    for (const [key, value] of source.values) {
      if (key === 'broker.id' && value.trim() === '-1') continue; // In Kafka, -1 means "use node.id".
      const base = parseListenerSetting(key)?.base;
      const name = base === undefined ? (ALIASES.get(key) ?? key) : key.toLowerCase();
      const origin = originOf(source, key);
      const problem = securityProblem(name, value) ?? valueProblem(base ?? name, value);
      // A name in both tables has an effect only as a dynamic config.
      const isDefined = BROKER_CONFIG_DEFINITIONS.has(base ?? name) && !KAFKA_ONLY_SETTINGS.has(name);
      // The problem would quote a placeholder, which is judged below unless a later source overrides it.
      if (problem !== undefined && !(isDefined && isPlaceholder(value)))
        problems.push({ key, message: `${origin}: ${problem}` });
      else if (isCleared(base ?? name, value)) merged.delete(name);
      else if (isDefined) merged.set(name, { value, origin });
      if (!isDefined || noEffectReason(name) !== undefined) ignored.add(name);
    }
  }
  for (const [key, { value, origin }] of merged) {
    if (!isPlaceholder(value)) continue;
    merged.delete(key);
    const message = `${origin}: ${key} uses a config provider, which is not supported; write the value itself`;
    if (!ignored.has(key)) problems.push({ key, message });
  }
  return { merged, ignored, problems };
}

/** Whether Apache Kafka or this broker has a setting of this name, which may have a listener prefix. */
export function isSettingName(key: string): boolean {
  const name = parseListenerSetting(key)?.base ?? ALIASES.get(key) ?? key;
  return BROKER_CONFIG_DEFINITIONS.has(name) || isKafkaOnly(name);
}

function isKafkaOnly(name: string): boolean {
  return KAFKA_ONLY_SETTINGS.has(name) || isPluginSetting(name) || isListenerOverride(name);
}

/** An empty TLS or SASL setting is unset. Only for hostname verification does it mean "off". */
function isCleared(name: string, value: string): boolean {
  return value.trim() === '' && /^(ssl\.(?!endpoint)|sasl\.|connections\.max\.reauth)/.test(name);
}

function valueProblem(name: string, value: string): string | undefined {
  if (isCleared(name, value)) return undefined;
  const definition = BROKER_CONFIG_DEFINITIONS.get(name);
  if (definition !== undefined) return configFault(definition, value);
  if (isKafkaOnly(name)) return undefined;
  if (KEY_LINE.test(name))
    return 'a name looks like part of a key and is not shown; end each line of a multi-line value with a backslash';
  const nearest = nearestName(name, [...BROKER_CONFIG_DEFINITIONS.keys(), ...KAFKA_ONLY_SETTINGS]);
  const hint = nearest === undefined ? '"trunkline-broker settings" lists the names' : `did you mean ${nearest}?`;
  return `there is no setting ${printable(name)}; ${hint}`;
}

/** Kafka lets a listener override these, as `listener.name.<name>.<setting>`. */
function isListenerOverride(name: string): boolean {
  return /^listener\.name\.[^.]+\.(max\.connections|max\.connection\.creation\.rate|num\.network\.threads)$/.test(name);
}

/** Makes invisible characters visible: a name pasted from a web page may contain a zero-width space. */
function printable(name: string): string {
  if (name === '') return 'with an empty name';
  return name.slice(0, 100).replace(/\p{C}/gu, (character) => {
    return `<U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}>`;
  });
}
