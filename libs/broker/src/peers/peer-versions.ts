import { ApiError, type NodeId } from '@trunkline/kernel';
import { type AnyApi, ApiVersions, type Decoded, type Encodable } from '@trunkline/kafka-protocol';

/** The ApiVersions version that every release in a mixed cluster supports. */
export const API_VERSIONS_VERSION = 3;

/** The software name by which a broker recognizes another node, and advertises the inter-node APIs to it. */
export const NODE_SOFTWARE_NAME = 'trunkline-node';

export const VERSIONS_REQUEST: Encodable<(typeof ApiVersions)['request']> = {
  clientSoftwareName: NODE_SOFTWARE_NAME,
  clientSoftwareVersion: '1',
};

/** The API versions that a node advertised on connection, so that adjacent releases can work together. */
export class PeerVersions {
  readonly #ranges = new Map<number, readonly [first: number, last: number]>();

  constructor(
    private readonly nodeId: NodeId,
    response: Decoded<(typeof ApiVersions)['response']>,
  ) {
    for (const { apiKey, minVersion, maxVersion } of response.apiKeys)
      this.#ranges.set(apiKey, [minVersion, maxVersion]);
  }

  /** The highest version of an API that both nodes support. Throws ApiError UNSUPPORTED_VERSION if there is none. */
  of({ key, name, versions: [first, last] }: AnyApi): number {
    const range = this.#ranges.get(key);
    const version = Math.min(last, range?.[1] ?? -1);
    if (range !== undefined && version >= Math.max(first, range[0])) return version;
    const theirs = range === undefined ? 'does not serve it' : `has versions ${range[0]} to ${range[1]}`;
    const why = `${name}: this node has versions ${first} to ${last}, node ${this.nodeId} ${theirs}`;
    throw new ApiError('UNSUPPORTED_VERSION', `${why}; the nodes of a cluster must run adjacent releases`);
  }
}
