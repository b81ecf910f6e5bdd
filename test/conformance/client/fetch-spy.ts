import type { ResponseCallback, BodyOf, Cluster, SendOptions } from '@trunkline/kafka-client';
import { type AnyApi, type Encodable, Fetch } from '@trunkline/kafka-protocol';

/** A Fetch request as it was sent. */
export interface RecordedFetch {
  readonly connectionName: string;
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly requested: number;
  readonly forgotten: number;
}

/** Wraps a cluster to record its Fetch requests. `versionMax` caps the version of every request passed to `send`. */
export function spyOnFetches(cluster: Cluster, versionMax?: number): { cluster: Cluster; seen: RecordedFetch[] } {
  const seen: RecordedFetch[] = [];
  const send = <A extends AnyApi>(
    nodeId: number,
    api: A,
    body: BodyOf<A>,
    options: SendOptions,
    onResponse: ResponseCallback<A>,
  ): void => {
    if (api.key === Fetch.key && typeof body !== 'function') {
      const {
        sessionId = 0,
        sessionEpoch = -1,
        topics,
        forgottenTopicsData = [],
      } = body as Encodable<typeof Fetch.request>;
      const requested = topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
      const forgotten = forgottenTopicsData.reduce((sum, { partitions }) => sum + partitions.length, 0);
      seen.push({ connectionName: options.connectionName ?? '', sessionId, sessionEpoch, requested, forgotten });
    }
    const limited = versionMax === undefined ? options : { ...options, versionMax };
    cluster.send(nodeId, api, body, limited, onResponse);
  };
  const spied = new Proxy(cluster, {
    get: (target, name) => {
      if (name === 'send') return send;
      const member: unknown = Reflect.get(target, name);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
  return { cluster: spied, seen };
}
