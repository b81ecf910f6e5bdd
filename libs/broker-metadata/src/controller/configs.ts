import type { ReplicatedState } from '@trunkline/kernel';
import { configKey, type ConfigMap, type ConfigsImage } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES, type ConfigResourceType, type MetadataRecord } from '../records.js';
import type { Topics } from './topics/topics.js';

const NOTHING_SET: ConfigMap = new Map();

/** The approximate memory of a map entry and two string headers. */
const ENTRY_OVERHEAD_BYTES = 64;

/** Estimates the memory that one dynamic config takes, or returns 0 if it has no value. */
export function configBytes(name: string, value: string | null | undefined): number {
  return value === null || value === undefined ? 0 : ENTRY_OVERHEAD_BYTES + name.length + value.length;
}

/** The controller's state of the dynamic configs of topics, brokers and groups. */
export class Configs implements ReplicatedState<MetadataRecord>, ConfigsImage {
  readonly #byResource = new Map<string, Map<string, string>>();
  #totalBytes = 0;

  /** `topics` resolves the name of a deleted topic, so it must replay each record after this object does. */
  constructor(private readonly topics: Pick<Topics, 'byId'>) {}

  /** The number of resources that have a dynamic config. */
  get resourceCount(): number {
    return this.#byResource.size;
  }

  /** The estimated memory of all dynamic configs. */
  get totalBytes(): number {
    return this.#totalBytes;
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
      for (const [key, value] of this.of(CONFIG_RESOURCE_TYPES.topic, name))
        this.#totalBytes -= configBytes(key, value);
      this.#byResource.delete(configKey(CONFIG_RESOURCE_TYPES.topic, name));
    }
    if (record.kind !== 'config') return;
    const key = configKey(record.resourceType, record.resourceName);
    const configs = this.#byResource.get(key) ?? new Map<string, string>();
    this.#totalBytes += configBytes(record.name, record.value) - configBytes(record.name, configs.get(record.name));
    if (record.value === null) configs.delete(record.name);
    else configs.set(record.name, record.value);
    if (configs.size === 0) this.#byResource.delete(key);
    else this.#byResource.set(key, configs);
  }
}
