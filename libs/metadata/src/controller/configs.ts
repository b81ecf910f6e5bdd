import type { ReplicatedState } from '@trunkline/kernel';
import { configKey, type ConfigMap, type ConfigsImage } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES, type ConfigResourceType, type MetadataRecord } from '../records.js';
import type { Topics } from './topics/topics.js';

const NOTHING_SET: ConfigMap = new Map();

/** The controller's state of the dynamic configs of topics, brokers and groups. */
export class Configs implements ReplicatedState<MetadataRecord>, ConfigsImage {
  readonly #byResource = new Map<string, Map<string, string>>();

  /** `topics` resolves the name of a deleted topic, so it must replay each record after this object does. */
  constructor(private readonly topics: Pick<Topics, 'byId'>) {}

  /** The number of resources that have a dynamic config. */
  get resourceCount(): number {
    return this.#byResource.size;
  }

  of(type: ConfigResourceType, name: string): ConfigMap {
    return this.#byResource.get(configKey(type, name)) ?? NOTHING_SET;
  }

  names(type: ConfigResourceType): readonly string[] {
    const prefix = configKey(type, '');
    return [...this.#byResource.keys()].filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length));
  }

  replay(record: MetadataRecord): void {
    if (record.kind === 'remove-topic') {
      const name = this.topics.byId(record.topicId)?.name ?? '';
      this.#byResource.delete(configKey(CONFIG_RESOURCE_TYPES.topic, name));
    }
    if (record.kind !== 'config') return;
    const key = configKey(record.resourceType, record.resourceName);
    const configs = this.#byResource.get(key) ?? new Map<string, string>();
    if (record.value === null) configs.delete(record.name);
    else configs.set(record.name, record.value);
    if (configs.size === 0) this.#byResource.delete(key);
    else this.#byResource.set(key, configs);
  }
}
