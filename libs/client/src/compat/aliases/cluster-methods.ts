import type { AnyApi, Decoded } from '@trunkline/protocol';
import type { BodyOf, BrokerResponse, Cluster, ConnectionName, RequestOptions, Target } from '../../cluster/cluster.js';

/** The former method names of {@link Cluster}. */
export abstract class DeprecatedClusterMethods {
  /** @deprecated Use `request`. */
  ask<A extends AnyApi>(
    this: Cluster,
    target: Target,
    api: A,
    body: BodyOf<A>,
    options?: RequestOptions,
  ): Promise<BrokerResponse<A>> {
    return this.request(target, api, body, options);
  }

  /** @deprecated Use `requestWithRetries`. */
  askAgain<A extends AnyApi>(
    this: Cluster,
    target: Target,
    api: A,
    body: BodyOf<A>,
    options: RequestOptions & { readonly codeOf?: (response: Decoded<A['response']>) => number },
  ): Promise<BrokerResponse<A>> {
    return this.requestWithRetries(target, api, body, options);
  }

  /** @deprecated Use `invalidateLeader`. */
  doubt(this: Cluster, topic: string, partition: number, avoid?: number): void {
    this.invalidateLeader(topic, partition, avoid);
  }

  /** @deprecated Use `closeConnections`. */
  closeLane(this: Cluster, connectionName: ConnectionName): void {
    this.closeConnections(connectionName);
  }
}
