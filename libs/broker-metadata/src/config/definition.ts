/** Kafka's config value types. On the wire every value is a string. */
export type ConfigType = 'BOOLEAN' | 'STRING' | 'SHORT' | 'INT' | 'LONG' | 'DOUBLE' | 'LIST' | 'CLASS' | 'PASSWORD';

/** When a broker config may change (KIP-226): with a restart, or at run time for one broker and for all of them. */
export type UpdateMode = 'read-only' | 'cluster-wide';

/** Returns why a value is invalid, as the end of a sentence (`must be at least 1`), or undefined if it is valid. */
export type Check = (value: ConfigValue) => string | undefined;

/** A parsed value. Numeric types become a bigint or number, and lists an array of trimmed elements. */
export type ConfigValue = boolean | bigint | number | string | readonly string[];

/** The definition of one config, under its Kafka name. */
export interface ConfigDefinition {
  readonly name: string;
  readonly type: ConfigType;
  /** The default as a string, or null if there is none. */
  readonly defaultValue: string | null;
  readonly check: Check | undefined;
  /** One or two sentences, which DescribeConfigs returns. */
  readonly documentation: string;
  /** The value of a sensitive config is never returned or logged. */
  readonly sensitive: boolean;
  readonly update: UpdateMode;
  /** For a topic or group config: the broker configs that supply its default, in order of precedence. */
  readonly synonyms: readonly ConfigSynonym[];
}

/** A broker config that supplies the default of another config, possibly in a coarser unit. */
export interface ConfigSynonym {
  readonly name: string;
  /** The unit conversion for the broker's value, such as hours to milliseconds. 1 if the units are equal. */
  readonly factor: number;
}

export type ConfigDefinitions = ReadonlyMap<string, ConfigDefinition>;

/** The optional properties of a definition. */
export interface DefinitionOptions {
  readonly check?: Check;
  readonly sensitive?: boolean;
  readonly update?: UpdateMode;
  /** `log.retention.ms`, or `log.retention.hours*3600000`. */
  readonly synonyms?: readonly string[];
}

/** Defines one config. */
export function define(
  name: string,
  type: ConfigType,
  defaultValue: string | null,
  documentation: string,
  { check, sensitive = false, update = 'read-only', synonyms = [] }: DefinitionOptions = {},
): ConfigDefinition {
  return { name, type, defaultValue, check, documentation, sensitive, update, synonyms: synonyms.map(synonym) };
}

/** Builds a map of definitions by name, in the given order. */
export function definitions(...rows: readonly (readonly ConfigDefinition[])[]): ConfigDefinitions {
  return new Map(rows.flat().map((row) => [row.name, row]));
}

function synonym(text: string): ConfigSynonym {
  const [name = '', factor = '1'] = text.split('*');
  return { name, factor: Number(factor) };
}
