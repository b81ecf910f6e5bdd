import { type AnyApi, ApiVersions, type Decoded, errorCode } from '@trunkline/kafka-protocol';

/** The body of an ApiVersions request that only waits for its connection. It gets the response of the handshake. */
export const HANDSHAKE_ONLY = Object.freeze({ clientSoftwareName: '', clientSoftwareVersion: '' });

/** The API versions that a broker supports and the features that its cluster has enabled. */
export class BrokerVersions {
  readonly #ranges = new Map<number, readonly [first: number, last: number]>();
  /** The level of each finalized feature (`transaction.version`, `group.version`, `share.version`, …; KIP-584). */
  readonly features: ReadonlyMap<string, number>;

  constructor(readonly response: Decoded<(typeof ApiVersions)['response']>) {
    for (const { apiKey, minVersion, maxVersion } of response.apiKeys)
      this.#ranges.set(apiKey, [minVersion, maxVersion]);
    this.features = new Map(response.finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]));
  }

  rangeOf(api: AnyApi): readonly [first: number, last: number] | undefined {
    return this.#ranges.get(api.key);
  }

  /** Returns the highest version within the bounds that both sides support, if there is one. */
  pick(api: AnyApi, versionMin: number, versionMax: number): number | undefined {
    const range = this.#ranges.get(api.key);
    if (range === undefined) return undefined;
    const version = Math.min(range[1], api.versions[1], versionMax);
    return version >= Math.max(range[0], api.versions[0], versionMin) ? version : undefined;
  }
}

/** Interprets an ApiVersions response: the versions, an older version to retry with (KIP-511), or an error. */
export function afterApiVersions(
  requested: number,
  response: Decoded<(typeof ApiVersions)['response']>,
): { readonly versions: BrokerVersions } | { readonly retryVersion: number } | { readonly errorCode: number } {
  if (response.errorCode === 0) return { versions: new BrokerVersions(response) };
  if (response.errorCode !== errorCode('UNSUPPORTED_VERSION') || requested === 0)
    return { errorCode: response.errorCode };
  const advertised = response.apiKeys.find(({ apiKey }) => apiKey === ApiVersions.key);
  const version = advertised === undefined ? 0 : Math.min(advertised.maxVersion, requested - 1);
  return { retryVersion: Math.max(0, version) };
}
