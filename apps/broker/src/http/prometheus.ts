import type { Broker, BrokerStats } from '@trunkline/broker';
import { registerDiskMetrics } from './disk-metrics.js';
import { registerJobMetrics } from './job-metrics.js';
import { MetricRegistry } from './metric-registry.js';

/**
 * Exposes the broker's metrics in the Prometheus text format. Metrics that Kafka also has use the names of its JMX
 * exporter. The broker keeps plain counters, which are read on each scrape.
 */
export class Prometheus {
  readonly #registry = new MetricRegistry();
  /** Collected once per scrape. */
  #stats: BrokerStats;

  constructor(private readonly broker: Broker) {
    this.#stats = broker.stats();
    this.#traffic(broker);
    this.#requests(broker);
    this.#connections(broker);
    this.#cluster(broker);
    this.#replicas(broker);
    this.#quorum();
    this.#cleaner();
    this.#coordinator();
    this.#shares();
    registerDiskMetrics(this.#registry, () => this.#stats.disks);
    registerJobMetrics(this.#registry, () => this.#stats.jobs);
    this.#calls();
    this.#accessControl();
    this.#certificates(broker);
  }

  text(): Promise<string> {
    this.#stats = this.broker.stats();
    return this.#registry.text();
  }

  #traffic({ metrics }: Broker): void {
    const topics = 'kafka_server_brokertopicmetrics';
    this.#registry.counter(`${topics}_bytesin_total`, 'Bytes of records produced', () => metrics.bytesIn);
    this.#registry.counter(`${topics}_bytesout_total`, 'Bytes of records fetched', () => metrics.bytesOut);
    this.#registry.counter(`${topics}_messagesin_total`, 'Records produced', () => metrics.messagesIn);
    const failed = [
      ['produce', () => metrics.failedProduceRequests],
      ['fetch', () => metrics.failedFetchRequests],
    ] as const;
    for (const [name, read] of failed) {
      this.#registry.counter(
        `${topics}_failed${name}requests_total`,
        `${name} requests with an error for a partition`,
        read,
      );
    }
    this.#registry.counter(
      'trunkline_received_bytes_total',
      'Bytes received on all connections',
      () => metrics.receivedBytes,
    );
    this.#registry.counter(
      'trunkline_sent_bytes_total',
      'Bytes of responses sent on all connections',
      () => metrics.sentBytes,
    );
  }

  #requests({ metrics }: Broker): void {
    const requests = 'kafka_network_requestmetrics';
    const each = (
      name: string,
      help: string,
      read: (api: NonNullable<ReturnType<typeof metrics.apis.get>>) => number,
    ): void => {
      this.#registry.labelledCounter(name, help, ['request'], (set) => {
        for (const [request, api] of metrics.apis) if (api.requests > 0) set({ request }, read(api));
      });
    };
    each(`${requests}_requests_total`, 'Requests', (api) => api.requests);
    each(`${requests}_errors_total`, 'Requests whose handler threw an error', (api) => api.failures);
    each(`${requests}_requestbytes_total`, 'Bytes of requests', (api) => api.requestBytes);
    each(`${requests}_responsebytes_total`, 'Bytes of responses', (api) => api.responseBytes);
    this.#registry.histogram(
      `${requests}_totaltimems`,
      'Milliseconds from request to response, including waits',
      metrics.requestMsBounds,
      () =>
        [...metrics.apis].flatMap(([request, api]) =>
          api.requests === 0 ? [] : { labels: { request }, counts: api.requestsByMs, sum: api.totalMs },
        ),
    );
  }

  #connections({ metrics, requestMemoryBytes }: Broker): void {
    this.#registry.gauge(
      'kafka_server_socket_server_metrics_connection_count',
      'Open connections',
      () => metrics.connectionsOpen,
    );
    this.#registry.counter(
      'trunkline_connections_accepted_total',
      'Connections accepted',
      () => metrics.connectionsAccepted,
    );
    this.#registry.labelledCounter(
      'trunkline_connections_closed_total',
      'Connections closed by the broker',
      ['reason'],
      (set) => {
        for (const [reason, count] of metrics.connectionsClosed) set({ reason }, count);
      },
    );
    this.#registry.gauge(
      'trunkline_requests_in_flight',
      'Requests being handled or parked',
      () => metrics.requestsInFlight,
    );
    this.#registry.gauge('trunkline_request_memory_bytes', 'Bytes of requests in memory', requestMemoryBytes);
  }

  /** Every node reports these from its own copy of the metadata. */
  #cluster({ components, metrics }: Broker): void {
    this.#registry.gauge(
      'trunkline_clock_skew_ms',
      'Lead of this clock over the active controller’s',
      () => metrics.clockSkewMs,
    );
    const controller = 'kafka_controller_kafkacontroller';
    const topics = (): typeof components.metadata.image.topics => components.metadata.image.topics;
    this.#registry.gauge(`${controller}_globaltopiccount`, 'Topics', () => topics().size);
    this.#registry.gauge(`${controller}_globalpartitioncount`, 'Partitions', () => topics().partitionCount);
    this.#gauges(controller, [
      ['activecontrollercount', '1 on the active controller, 0 elsewhere', (stats) => Number(stats.isActiveController)],
      ['activebrokercount', 'Unfenced brokers', (stats) => stats.activeBrokers],
      ['fencedbrokercount', 'Registered brokers that are fenced', (stats) => stats.fencedBrokers],
      ['offlinepartitionscount', 'Partitions without a leader', ({ partitions }) => partitions.offline],
      [
        'preferredreplicaimbalancecount',
        'Partitions not led by their preferred replica',
        ({ partitions }) => partitions.withoutPreferredLeader,
      ],
    ]);
    this.#gauges('trunkline', [
      [
        'internal_topics_with_too_few_replicas',
        'Internal topics with fewer replicas than 3, or than there are brokers',
        (stats) => stats.tooFewReplicas?.internal.length ?? 0,
      ],
      [
        'unreplicated_topics',
        'Other topics with one replica in a cluster',
        (stats) => stats.tooFewReplicas?.unreplicated.length ?? 0,
      ],
    ]);
    const unclean = 'kafka_controller_controllerstats_uncleanleaderelections_total';
    this.#registry.counter(
      unclean,
      'Elections of a leader that may lack acknowledged records',
      () => components.events.uncleanElections,
    );
  }

  /** Metrics of the partitions that this node leads and of the replicas that it hosts. */
  #replicas({ components: { events, flows } }: Broker): void {
    const manager = 'kafka_server_replicamanager';
    this.#gauges(manager, [
      ['partitioncount', 'Replicas hosted on this broker', ({ partitions }) => partitions.held],
      ['leadercount', 'Partitions led by this broker', ({ partitions }) => partitions.led],
      [
        'underreplicatedpartitions',
        'Led partitions with replicas out of sync',
        ({ partitions }) => partitions.underReplicated,
      ],
      [
        'underminisrpartitioncount',
        'Led partitions below min.insync.replicas',
        ({ partitions }) => partitions.underMinIsr,
      ],
      [
        'atminisrpartitioncount',
        'Led partitions exactly at min.insync.replicas',
        ({ partitions }) => partitions.atMinIsr,
      ],
      ['reassigningpartitions', 'Led partitions being reassigned', ({ partitions }) => partitions.reassigning],
      ['offlinereplicacount', 'Hosted replicas whose log is unusable', (stats) => stats.offlineReplicas],
      ['unopenedreplicacount', 'Hosted replicas whose log is not open yet', (stats) => stats.unopenedReplicas ?? 0],
      ['damagedreplicacount', 'Hosted replicas in which a read found damage', (stats) => stats.damagedReplicas],
      [
        'partitionswithlatetransactionscount',
        'Led partitions with a hanging transaction',
        (stats) => stats.lateTransactions ?? 0,
      ],
    ]);
    this.#gauges('kafka_cluster_partition', [
      [
        'laststableoffsetlag',
        'Most records that open transactions hold back in one led partition',
        (stats) => stats.lastStableOffsetLagMax ?? 0,
      ],
    ]);
    this.#registry.counter(
      `${manager}_isrshrinks_total`,
      'ISR shrinks of partitions led by this broker',
      () => events.isrShrinks,
    );
    this.#registry.counter(
      `${manager}_isrexpands_total`,
      'ISR expansions of partitions led by this broker',
      () => events.isrExpands,
    );
    const topics = 'kafka_server_brokertopicmetrics';
    this.#registry.counter(
      `${topics}_replicationbytesin_total`,
      'Bytes replicated from leaders',
      () => flows.follower.bytes,
    );
    this.#registry.counter(
      `${topics}_replicationbytesout_total`,
      'Bytes replicated to followers',
      () => flows.leader.bytes,
    );
    this.#gauges('kafka_server_replicafetchermanager', [
      ['maxlag', 'Largest lag of a follower on this broker, in records', (stats) => stats.followerLagMax],
    ]);
  }

  /** Metrics of the share partitions that this node leads. */
  #shares(): void {
    const prefix = 'trunkline_share';
    const gauges = [
      ['sessions', 'Share sessions', 'sessions'],
      ['partitions', 'Share partitions in use', 'partitions'],
      ['stalled_partitions', 'Share partitions whose state cannot be read or written', 'stalledPartitions'],
      ['locked_records', 'Records that members hold', 'lockedRecords'],
      ['state_bytes', 'Estimated heap of share sessions and share state', 'memoryBytes'],
    ] as const;
    const counters = [
      ['acquired', 'Deliveries of records to share groups'],
      ['accepted', 'Records accepted'],
      ['released', 'Records released by a member or with its session'],
      ['rejected', 'Records rejected'],
      ['renewed', 'Renewals of record locks'],
      ['expired', 'Record locks that expired'],
      ['exhausted', 'Records archived at the delivery limit'],
    ] as const;
    for (const [name, help, field] of gauges) {
      this.#registry.gauge(`${prefix}_${name}`, help, () => this.#stats.shares?.[field] ?? 0);
    }
    for (const [name, help] of counters) {
      this.#registry.counter(`${prefix}_records_${name}_total`, help, () => this.#stats.shares?.records[name] ?? 0);
    }
  }

  /** Metrics of the calls that this node routes. */
  #calls(): void {
    const prefix = 'trunkline_calls';
    this.#gauges(prefix, [
      ['routers', 'Calls that this node routes', ({ calls }) => calls?.routers ?? 0],
      ['responders', 'Attached responders, summed over the calls', ({ calls }) => calls?.responders ?? 0],
      ['queued', 'Requests that wait for a slot', ({ calls }) => calls?.queued ?? 0],
      ['queued_bytes', 'Memory of the requests that wait for a slot', ({ calls }) => calls?.queuedBytes ?? 0],
      ['unanswered', 'Requests that are queued or running', ({ calls }) => calls?.unanswered ?? 0],
    ]);
    this.#registry.counter(`${prefix}_requests_total`, 'Requests received', () => this.#stats.calls?.requests ?? 0);
    this.#registry.counter(`${prefix}_replies_total`, 'Replies passed on', () => this.#stats.calls?.replies ?? 0);
    this.#registry.labelledCounter(`${prefix}_refusals_total`, 'Requests that got no reply', ['reason'], (set) => {
      for (const [reason, count] of Object.entries(this.#stats.calls?.refusals ?? {})) set({ reason }, count);
    });
  }

  /** Metrics of the transactions that this node coordinates. */
  #coordinator(): void {
    const prefix = 'trunkline_transactions';
    const gauges = [
      ['ids', 'Transactional ids that have not expired', 'transactionalIds'],
      ['open', 'Open transactions', 'open'],
      ['completing', 'Transactions whose markers are being written', 'completing'],
      ['oldest_open_ms', 'Age of the oldest open transaction', 'oldestOpenMs'],
      ['state_bytes', 'Estimated heap of the transaction state', 'stateBytes'],
    ] as const;
    const counters = [
      ['committed', 'Transactions committed', 'committed'],
      ['aborted', 'Transactions aborted, including by timeout', 'aborted'],
      ['timed_out', 'Transactions that exceeded their timeout', 'timedOut'],
      ['marker_retries', 'Marker writes that failed and were retried', 'markerRetries'],
    ] as const;
    for (const [name, help, field] of gauges) {
      this.#registry.gauge(`${prefix}_${name}`, help, () => this.#stats.transactions?.[field] ?? 0);
    }
    for (const [name, help, field] of counters) {
      this.#registry.counter(`${prefix}_${name}_total`, help, () => this.#stats.transactions?.[field] ?? 0);
    }
  }

  #accessControl(): void {
    this.#registry.gauge('trunkline_acls', 'ACLs in the cluster', () => this.#stats.acls ?? 0);
    this.#registry.counter(
      'trunkline_access_denials_total',
      'Denials by the authorizer',
      () => this.#stats.accessDenials ?? 0,
    );
    const throttles = [
      ['requests', 'Requests that a client quota throttled', 'requests', 1],
      ['seconds', 'Delay that client quotas imposed', 'throttleMs', 0.001],
    ] as const;
    for (const [name, help, field, factor] of throttles) {
      this.#registry.labelledCounter(`trunkline_quota_throttled_${name}_total`, help, ['quota'], (set) => {
        for (const [quota, counts] of Object.entries(this.#stats.throttles ?? {}))
          set({ quota }, counts[field] * factor);
      });
    }
  }

  #certificates({ components: { authentication } }: Broker): void {
    const gauges = [
      ['expiry_timestamp_seconds', 'When a keystore or truststore expires', 'expiresAtMs', 0.001],
      ['expiring', '1 if a keystore or truststore is overdue for renewal', 'isExpiring', 1],
    ] as const;
    for (const [name, help, field, factor] of gauges) {
      this.#registry.labelledGauge(`trunkline_certificate_${name}`, help, ['listener', 'store'], (set) => {
        for (const one of authentication?.certificates?.() ?? [])
          set({ listener: one.listener, store: one.store }, Number(one[field]) * factor);
      });
    }
  }

  #cleaner(): void {
    const read =
      (name: keyof NonNullable<BrokerStats['cleaner']>, factor = 1) =>
      (): number =>
        factor * (this.#stats.cleaner?.[name] ?? 0);
    this.#gauges('kafka_log_logcleanermanager', [
      ['uncleanable_partitions_count', 'Logs whose last compaction failed', read('uncleanableLogs')],
      ['max_dirty_percent', 'Largest share of uncompacted bytes in a log', read('dirtyRatioMax', 100)],
    ]);
    this.#gauges('kafka_log_logcleaner', [
      ['max_compaction_delay_secs', 'Longest excess over max.compaction.lag.ms', read('compactionDelayMsMax', 0.001)],
    ]);
    const own = 'trunkline_log_cleaner';
    this.#registry.gauge(
      `${own}_last_pass_seconds`,
      'Duration of the last compaction pass',
      read('lastCleaningMs', 0.001),
    );
    this.#registry.counter(`${own}_passes_total`, 'Completed compaction passes', read('cleanings'));
    this.#registry.counter(`${own}_read_bytes_total`, 'Bytes read by completed compaction passes', read('bytesRead'));
    this.#registry.counter(
      `${own}_removed_bytes_total`,
      'Bytes freed by completed compaction passes',
      read('bytesRemoved'),
    );
  }

  #quorum(): void {
    this.#gauges('kafka_server_raft_metrics', [
      ['current_leader', 'Leader of the metadata quorum; -1 if unknown', ({ quorum }) => quorum.leaderId],
      ['current_epoch', 'Epoch of the metadata quorum', ({ quorum }) => quorum.epoch],
      ['high_watermark', 'High watermark of the metadata log', ({ quorum }) => quorum.highWatermark],
      ['log_end_offset', 'End offset of the local metadata log', ({ quorum }) => quorum.logEndOffset],
    ]);
    this.#gauges('kafka_server_broker_metadata_metrics', [
      [
        'last_applied_record_offset',
        'Last metadata offset that this node has applied',
        (stats) => stats.metadataOffset - 1,
      ],
    ]);
    this.#gauges('trunkline_quorum', [
      [
        'connected',
        '1 while this node is in contact with an active controller',
        ({ quorum }) => Number(quorum.hasQuorum ?? true),
      ],
      [
        'unreachable_voters',
        'Voters that do not fetch; reported by the leader only',
        ({ quorum }) => quorum.unreachableVoters ?? 0,
      ],
    ]);
    const lag = 'trunkline_quorum_voter_lag_records';
    this.#registry.labelledGauge(
      lag,
      'Metadata records that a voter lacks; reported by the leader only',
      ['voter'],
      (set) => {
        for (const [voter, records] of this.#stats.quorum.lagOfVoters) set({ voter: String(voter) }, records);
      },
    );
  }

  #gauges(
    prefix: string,
    rows: readonly (readonly [name: string, help: string, read: (stats: BrokerStats) => number])[],
  ): void {
    for (const [name, help, read] of rows) this.#registry.gauge(`${prefix}_${name}`, help, () => read(this.#stats));
  }
}
