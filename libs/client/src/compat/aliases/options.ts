export interface DeprecatedClientOptions {
  /** @deprecated Use `maxThrottleMs`. */
  readonly throttleMsMax?: number;
  /** @deprecated Use `maxInFlightRequests`. */
  readonly requestsInFlightMax?: number;
  /** @deprecated Use `maxInFlightRequestBytes`. */
  readonly requestBytesInFlightMax?: number;
  /** @deprecated Use `maxQueuedRequests`. */
  readonly requestsWaitingMax?: number;
  /** @deprecated Use `maxResponseBytes`. */
  readonly responseBytesMax?: number;
  /** @deprecated Use `maxDecodedBytes`. */
  readonly decodedBytesMax?: number;
}

export const CLIENT_ALIASES = {
  throttleMsMax: 'maxThrottleMs',
  requestsInFlightMax: 'maxInFlightRequests',
  requestBytesInFlightMax: 'maxInFlightRequestBytes',
  requestsWaitingMax: 'maxQueuedRequests',
  responseBytesMax: 'maxResponseBytes',
  decodedBytesMax: 'maxDecodedBytes',
} as const satisfies Record<keyof DeprecatedClientOptions, string>;

export interface DeprecatedProducerOptions {
  /** @deprecated Use `maxBatchBytes`. */
  readonly batchBytesMax?: number;
  /** @deprecated Use `maxRequestBytes`. */
  readonly requestBytesMax?: number;
  /** @deprecated Use `maxInFlightRequests`. */
  readonly inFlightMax?: number;
  /** @deprecated Use `maxBufferBytes`. */
  readonly bufferBytesMax?: number;
  /** @deprecated Use `maxBlockedRecords`. */
  readonly blockedRecordsMax?: number;
  /** @deprecated Use `connectionName`. */
  readonly lane?: string;
}

export const PRODUCER_ALIASES = {
  batchBytesMax: 'maxBatchBytes',
  requestBytesMax: 'maxRequestBytes',
  inFlightMax: 'maxInFlightRequests',
  bufferBytesMax: 'maxBufferBytes',
  blockedRecordsMax: 'maxBlockedRecords',
  lane: 'connectionName',
} as const satisfies Record<keyof DeprecatedProducerOptions, string>;

export interface DeprecatedFetcherOptions {
  /** @deprecated Use `maxPartitionPrefetchBytes`. */
  readonly partitionPrefetchBytesMax?: number;
  /** @deprecated Use `maxPrefetchBytes`. */
  readonly prefetchBytesMax?: number;
  /** @deprecated Use `maxDecompressedBytes`. */
  readonly decompressedBytesMax?: number;
}

export const FETCHER_ALIASES = {
  partitionPrefetchBytesMax: 'maxPartitionPrefetchBytes',
  prefetchBytesMax: 'maxPrefetchBytes',
  decompressedBytesMax: 'maxDecompressedBytes',
} as const satisfies Record<keyof DeprecatedFetcherOptions, string>;

export interface DeprecatedShareOptions {
  /** @deprecated Use `maxDecompressedBytes`. */
  readonly decompressedBatchBytesMax?: number | undefined;
  /** @deprecated Use `maxInFlightRecords`. */
  readonly inFlightRecordsMax?: number | undefined;
}

export const SHARE_ALIASES = {
  decompressedBatchBytesMax: 'maxDecompressedBytes',
  inFlightRecordsMax: 'maxInFlightRecords',
} as const satisfies Record<keyof DeprecatedShareOptions, string>;

export interface DeprecatedAdminOptions {
  /** @deprecated Use `maxItemsPerRequest`. */
  readonly requestItemsMax?: number;
}

export const ADMIN_ALIASES = {
  requestItemsMax: 'maxItemsPerRequest',
} as const satisfies Record<keyof DeprecatedAdminOptions, string>;

/** Maps each former option name to its current name. */
type Aliases = Readonly<Record<string, string>>;

/**
 * Returns the options with former names replaced by current ones, or the same object if it uses no former name.
 *
 * If both names are set, the former wins: defaults and wrappers supply current names, so a former name is
 * the caller's own.
 */
export function withCurrentNames<Options extends object>(options: Options, aliases: Aliases): Options {
  const used = Object.entries(aliases).filter(([former]) => Object.keys(options).includes(former));
  if (used.length === 0) return options;
  const renamed = { ...options };
  for (const [former, current] of used) {
    const value: unknown = Reflect.get(options, former);
    Reflect.deleteProperty(renamed, former);
    if (value !== undefined) Reflect.set(renamed, current, value);
  }
  return renamed;
}

/**
 * Returns a frozen copy of the settings that can also be read by the former names.
 *
 * The former names are not enumerable. Otherwise `{ ...settings, maxRequestBytes }` would carry a former name,
 * which would win.
 */
export function withFormerNames<Settings extends object, const Names extends Aliases>(
  settings: Settings,
  aliases: Names,
): Readonly<Settings> & { readonly [Former in keyof Names]: Settings[Names[Former] & keyof Settings] } {
  const copy = { ...settings };
  for (const [former, current] of Object.entries(aliases)) {
    Object.defineProperty(copy, former, { value: Reflect.get(settings, current), enumerable: false });
  }
  return Object.freeze(copy) as Settings & {
    readonly [Former in keyof Names]: Settings[Names[Former] & keyof Settings];
  };
}
