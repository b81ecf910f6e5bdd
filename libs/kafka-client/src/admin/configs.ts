import {
  AlterConfigs,
  type Decoded,
  DescribeConfigs,
  IncrementalAlterConfigs,
  ListConfigResources,
} from '@trunkline/kafka-protocol';
import type { Target } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { CallOptions, ChangeOptions } from './admin-options.js';
import { type AdminScope, AdminCall } from './core/admin-call.js';
import { lookup } from './core/keys.js';
import { noValue } from './core/numbers.js';
import type { KeyKind, Outcomes } from './core/outcome.js';
import { type Destination, execute, executeOne } from './core/execute.js';
import { ANY_BROKER, toAnyBroker } from './core/routes.js';
import { enumTable } from './core/enum-table.js';

const RESOURCE_TYPES = enumTable('the resource type', {
  topic: 2,
  broker: 4,
  broker_logger: 8,
  client_metrics: 16,
  group: 32,
});
const SOURCES = enumTable('the config source', {
  dynamic_topic: 1,
  dynamic_broker: 2,
  dynamic_default_broker: 3,
  static_broker: 4,
  default: 5,
  dynamic_broker_logger: 6,
  client_metrics: 7,
  group: 8,
});
const TYPES = enumTable('the config type', {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9,
});
const OPERATIONS = { set: 0, delete: 1, append: 2, subtract: 3 } as const;

export type ConfigResourceType = (typeof RESOURCE_TYPES.all)[number];
export type ConfigSource = (typeof SOURCES.all)[number] | 'unknown';
export type ConfigType = (typeof TYPES.all)[number] | 'unknown';

/**
 * A resource that has configs. A broker's name is its ID as a string; the empty name means the cluster-wide default.
 */
export interface ConfigResource {
  readonly type: ConfigResourceType;
  readonly name: string;
}

const RESOURCE: KeyKind<ConfigResource> = {
  id: ({ type, name }) => `${type} ${name}`,
  text: ({ type, name }) => (name === '' ? `the default of every ${type}` : `${type} ${name}`),
};

export interface ConfigSynonym {
  readonly name: string;
  readonly value: string | undefined;
  readonly source: ConfigSource;
}

export interface ConfigEntry {
  readonly name: string;
  /** Undefined if the config has no value or is sensitive. */
  readonly value: string | undefined;
  readonly source: ConfigSource;
  readonly readOnly: boolean;
  readonly sensitive: boolean;
  readonly type: ConfigType;
  /** The values that apply if this one is removed, in order of precedence. Empty unless requested. */
  readonly synonyms: readonly ConfigSynonym[];
  /** Undefined unless requested. */
  readonly documentation: string | undefined;
}

export interface DescribeConfigsOptions extends CallOptions {
  /** Describes only these configs. Default: all. */
  readonly names?: readonly string[];
  readonly includeSynonyms?: boolean;
  readonly includeDocumentation?: boolean;
}

/** Incremental changes. Configs that are not named keep their values. */
export interface ConfigChanges extends ConfigResource {
  readonly set?: Readonly<Record<string, string>>;
  /** Configs to reset to their defaults. */
  readonly remove?: readonly string[];
  /** Elements to add to list configs. */
  readonly append?: Readonly<Record<string, string>>;
  /** Elements to remove from list configs. */
  readonly subtract?: Readonly<Record<string, string>>;
}

/** The complete set of config overrides of a resource. */
export interface ConfigReplacement extends ConfigResource {
  readonly configs: Readonly<Record<string, string>>;
}

/** Manages configs of topics, brokers, groups, loggers and client metrics. A broker's own configs go to that broker. */
export class AdminConfigs {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /** Returns the configs of each resource, by name. */
  async describe(
    resources: readonly ConfigResource[],
    options: DescribeConfigsOptions = {},
  ): Promise<Outcomes<ConfigResource, ReadonlyMap<string, ConfigEntry>>> {
    const call = new AdminCall(this.#scope, options);
    return execute<ConfigResource, ReadonlyMap<string, ConfigEntry>>(call, {
      kind: RESOURCE,
      keys: resources.map(resourceOf),
      route: toOwners,
      request: async ({ target, keys }, tracker) => {
        const { body } = await call.request(target, DescribeConfigs, {
          resources: keys.map((key) => ({ ...onWire(key), configurationKeys: options.names ?? null })),
          includeSynonyms: options.includeSynonyms ?? false,
          includeDocumentation: options.includeDocumentation ?? false,
        });
        for (const { errorCode, errorMessage, configs, ...resource } of body.results) {
          const key = fromWire(resource);
          if (key === undefined) continue;
          tracker.complete(
            key,
            errorCode,
            errorMessage,
            () => new Map(configs.map((entry) => [entry.name, entryOf(entry)])),
          );
        }
      },
    });
  }

  /** Changes individual configs [incrementalAlterConfigs]. The changes of one resource are applied atomically. */
  async alter(changes: readonly ConfigChanges[], options: ChangeOptions = {}): Promise<Outcomes<ConfigResource, void>> {
    return this.#change(changes, options, operations, (call, target, body) =>
      call.request(target, IncrementalAlterConfigs, body),
    );
  }

  /**
   * Replaces all configs of each resource [alterConfigs]. Configs that are not named revert to their defaults. Use it
   * when that is intended, or on brokers that do not support `alter`.
   */
  async replace(
    replacements: readonly ConfigReplacement[],
    options: ChangeOptions = {},
  ): Promise<Outcomes<ConfigResource, void>> {
    return this.#change(
      replacements,
      options,
      ({ configs }) => Object.entries(configs).map(([name, value]) => ({ name, value })),
      (call, target, body) => call.request(target, AlterConfigs, body),
    );
  }

  async #change<Change extends ConfigResource, Entry>(
    changes: readonly Change[],
    options: ChangeOptions,
    entriesOf: (change: Change) => Entry[],
    send: (call: AdminCall, target: Target, body: AlterRequest<Entry>) => Promise<AlterResponse>,
  ): Promise<Outcomes<ConfigResource, void>> {
    const call = new AdminCall(this.#scope, options);
    const configsOf = lookup(RESOURCE, changes, entriesOf);
    return execute<ConfigResource, void>(call, {
      kind: RESOURCE,
      keys: changes.map(resourceOf),
      route: toOwners,
      request: async ({ target, keys }, tracker) => {
        const { body } = await send(call, target, {
          resources: keys.map((key) => ({ ...onWire(key), configs: configsOf(key) })),
          validateOnly: options.validateOnly ?? false,
        });
        tracker.throttled(body.throttleTimeMs);
        for (const { errorCode, errorMessage, ...resource } of body.responses) {
          const key = fromWire(resource);
          if (key !== undefined) tracker.complete(key, errorCode, errorMessage, noValue);
        }
      },
    });
  }

  /** Lists config resources of the given types, or of all. Types other than `client_metrics` require Kafka 4.1. */
  async listResources(
    types: readonly ConfigResourceType[] = [],
    options: CallOptions = {},
  ): Promise<readonly ConfigResource[]> {
    const call = new AdminCall(this.#scope, options);
    const onlyMetrics = types.length === 1 && types[0] === 'client_metrics';
    return executeOne(call, 'config resources', toAnyBroker, async (target) => {
      const { body } = await call.request(
        target,
        ListConfigResources,
        (version) => (version === 0 ? {} : { resourceTypes: types.map(RESOURCE_TYPES.codeOf) }),
        { versionMin: onlyMetrics ? 0 : 1 },
      );
      KafkaError.check(body.errorCode, 'config resources');
      return body.configResources.flatMap((resource) => fromWire(resource) ?? []);
    });
  }
}

type Described = Decoded<typeof DescribeConfigs.response>['results'][number]['configs'][number];

function resourceOf({ type, name }: ConfigResource): ConfigResource {
  return { type, name };
}

function onWire({ type, name }: ConfigResource): { resourceType: number; resourceName: string } {
  return { resourceType: RESOURCE_TYPES.codeOf(type), resourceName: name };
}

function fromWire(resource: { resourceType: number; resourceName: string }): ConfigResource | undefined {
  const type = RESOURCE_TYPES.nameOf(resource.resourceType);
  return type === 'unknown' ? undefined : { type, name: resource.resourceName };
}

/** Only a broker itself can describe or change its own configs and loggers. */
function toOwners(keys: readonly ConfigResource[]): readonly Destination<ConfigResource>[] {
  return [...Map.groupBy(keys, ownerOf)].map(([nodeId, of]) => {
    const target: Target = nodeId === undefined ? ANY_BROKER : { kind: 'node', nodeId };
    return { target, keys: of };
  });
}

function ownerOf({ type, name }: ConfigResource): number | undefined {
  if ((type !== 'broker' && type !== 'broker_logger') || name === '') return undefined;
  if (/^\d{1,10}$/.test(name)) return Number(name);
  throw new KafkaError('MISUSE', `the name of a ${type} resource must be a broker ID, got ${JSON.stringify(name)}`);
}

/** The request shape shared by AlterConfigs and IncrementalAlterConfigs. */
interface AlterRequest<Entry> {
  readonly resources: (ReturnType<typeof onWire> & { readonly configs: Entry[] })[];
  readonly validateOnly: boolean;
}

/** The response shape shared by both APIs. */
interface AlterResponse {
  readonly body: Decoded<typeof AlterConfigs.response>;
}

function operations(changes: ConfigChanges): { name: string; configOperation: number; value: string | null }[] {
  const { set = {}, remove = [], append = {}, subtract = {} } = changes;
  return [
    ...Object.entries(set).map(([name, value]) => ({ name, configOperation: OPERATIONS.set, value })),
    ...remove.map((name) => ({ name, configOperation: OPERATIONS.delete, value: null })),
    ...Object.entries(append).map(([name, value]) => ({ name, configOperation: OPERATIONS.append, value })),
    ...Object.entries(subtract).map(([name, value]) => ({ name, configOperation: OPERATIONS.subtract, value })),
  ];
}

function entryOf(entry: Described): ConfigEntry {
  return {
    name: entry.name,
    value: entry.value ?? undefined,
    source: SOURCES.nameOf(entry.configSource),
    readOnly: entry.readOnly,
    sensitive: entry.isSensitive,
    type: TYPES.nameOf(entry.configType),
    synonyms: entry.synonyms.map(({ name, value, source }) => ({
      name,
      value: value ?? undefined,
      source: SOURCES.nameOf(source),
    })),
    documentation: entry.documentation ?? undefined,
  };
}
