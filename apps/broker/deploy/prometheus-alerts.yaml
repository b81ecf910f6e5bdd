# Scrape each cluster as one job whose name starts with "trunkline". docs/operations.md has the runbooks.
# The rules for your services are in apps/console/deploy/service-alerts.yaml.
groups:
  - name: trunkline-broker
    rules:
      - alert: TrunklineNodeDown
        expr: up{job=~"trunkline.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} does not respond to scrapes.'
      - alert: TrunklineNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job=~"trunkline.*"}) != 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.job }} has {{ $value }} active controllers. Start a majority of the voters.'
      - alert: TrunklineNodeWithoutQuorum
        expr: trunkline_quorum_connected{job=~"trunkline.*"} == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} cannot reach an active controller, so its partition metrics may be outdated.'
      - alert: TrunklineOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{job=~"trunkline.*"}) > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} partitions of {{ $labels.job }} have no leader. Start their brokers.'
      - alert: TrunklineUnderMinIsr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount{job=~"trunkline.*"}) > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} partitions of {{ $labels.job }} reject acks=all. Bring a replica back.'
      - alert: TrunklineOfflineReplicas
        expr: kafka_server_replicamanager_offlinereplicacount{job=~"trunkline.*"} > 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} logs on {{ $labels.instance }} are unusable. The node logs why.'
      - alert: TrunklineUncleanElection
        expr: max by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total{job=~"trunkline.*"}[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: 'A new leader in {{ $labels.job }} may lack acknowledged records.'
      - alert: TrunklineDamagedReplicas
        expr: kafka_server_replicamanager_damagedreplicacount{job=~"trunkline.*"} > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} logs on {{ $labels.instance }} are damaged. Check the disk.'
      - alert: TrunklineFencedBrokers
        expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount{job=~"trunkline.*"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} brokers of {{ $labels.job }} are down or cannot reach the controller.'
      - alert: TrunklineUnderReplicatedPartitions
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions{job=~"trunkline.*"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} partitions of {{ $labels.job }} have replicas out of sync.'
      - alert: TrunklineUncleanablePartitions
        expr: kafka_log_logcleanermanager_uncleanable_partitions_count{job=~"trunkline.*"} > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} logs on {{ $labels.instance }} cannot be compacted. Health gives the reason.'
      - alert: TrunklineCertificateExpiring
        expr: trunkline_certificate_expiring{job=~"trunkline.*"} > 0
        labels:
          severity: warning
        annotations:
          summary: 'The {{ $labels.store }} of listener {{ $labels.listener }} on {{ $labels.instance }} needs renewal.'
      - alert: TrunklineHangingTransactions
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount{job=~"trunkline.*"} > 0
        labels:
          severity: warning
        annotations:
          summary: 'Transactions block read_committed consumers of {{ $value }} partitions on {{ $labels.instance }}.'
      - alert: TrunklineStalledSharePartitions
        expr: trunkline_share_stalled_partitions{job=~"trunkline.*"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} share partitions on {{ $labels.instance }} cannot read or write their state.'
      - alert: TrunklineUnreachableVoters
        expr: max by (job) (trunkline_quorum_unreachable_voters{job=~"trunkline.*"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} voters of {{ $labels.job }} are unreachable. Start them, or run "trunkline quorum remove".'
      - alert: TrunklineInternalTopicsWithTooFewReplicas
        expr: max by (job) (trunkline_internal_topics_with_too_few_replicas{job=~"trunkline.*"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A lost disk in {{ $labels.job }} can lose offsets or transactions. Run "trunkline cluster balance".'
      - alert: TrunklineUnreplicatedTopics
        expr: max by (job) (trunkline_unreplicated_topics{job=~"trunkline.*"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} topics of {{ $labels.job }} have one replica. Run "trunkline cluster balance --replication-factor 3".'
      - alert: TrunklineVoterLag
        expr: trunkline_quorum_voter_lag_records{job=~"trunkline.*"} > 1000
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Voter {{ $labels.voter }} lacks {{ $value }} metadata records.'
      - alert: TrunklineJobStoreFull
        expr: max_over_time(trunkline_job_store_full_queues{job=~"trunkline.*"}[5m]) > 0
        labels:
          severity: critical
        annotations:
          summary: 'The job store of {{ $labels.instance }} is full and rejects jobs. Its log names the queues to drain or purge.'
      - alert: TrunklineJobStoreFilling
        expr: trunkline_job_store_memory_bytes{job=~"trunkline.*"} / trunkline_job_store_memory_max_bytes{job=~"trunkline.*"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The job store of {{ $labels.instance }} is over 80 % full. At its limit it forgets finished jobs, and then rejects new ones.'
      - alert: TrunklineJobStoreNotLoaded
        expr: trunkline_job_store_loading_queues{job=~"trunkline.*"} > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} queues of {{ $labels.instance }} are not loaded, so their jobs do not run.'
      - alert: TrunklineDiskFull
        expr: max_over_time(trunkline_disk_full{job=~"trunkline.*"}[5m]) > 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.dir }} on {{ $labels.instance }} is full and rejects producers. Enlarge the volume, or delete topics.'
      - alert: TrunklineDiskFilling
        expr: trunkline_disk_free_bytes{job=~"trunkline.*"} / trunkline_disk_size_bytes{job=~"trunkline.*"} < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.dir }} on {{ $labels.instance }} has under 15 % free. Enlarge the volume, or shorten retention.ms.'
      - alert: TrunklineLogsOutgrowDisk
        expr: delta(trunkline_disk_log_bytes{job=~"trunkline.*"}[1h]) * 6 > trunkline_disk_free_bytes{job=~"trunkline.*"}
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'At their current growth, the logs fill {{ $labels.dir }} on {{ $labels.instance }} within six hours.'
      - alert: TrunklineDiskStalled
        expr: trunkline_disk_pending_seconds{job=~"trunkline.*"} > 10
        labels:
          severity: critical
        annotations:
          summary: 'A write or sync of {{ $labels.instance }} has not returned for over 10 s. Check the volume.'
      - alert: TrunklineDiskSlow
        expr: rate(trunkline_disk_sync_seconds_total{job=~"trunkline.*"}[5m]) / rate(trunkline_disk_syncs_total{job=~"trunkline.*"}[5m]) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The syncs of {{ $labels.instance }} take over 250 ms, and sends wait for them. Check the limits of the volume.'
      - alert: TrunklineEventLoopLag
        expr: nodejs_eventloop_lag_p99_seconds{job=~"trunkline.*"} > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is near its CPU limit.'
  # These metrics come from your services. service-alerts.yaml replaces these rules, so they are off where it is loaded.
  # The waits let it start first. A loss is often found at start-up, before the first scrape, which increase() misses.
  - name: trunkline-services
    rules:
      - alert: TrunklineServerFull
        expr: |
          avg_over_time(trunkline_server_full[5m]) > 0.2
          unless on () trunkline:service_rules
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A full broker or Redis rejects the sends of {{ $labels.instance }}. Drain or purge the largest queue, or add memory or disk space.'
      - alert: TrunklineMessagesMissed
        expr: |
          (increase(trunkline_messages_missed_total[1h]) > 0 or (trunkline_messages_missed_total > 0 unless trunkline_messages_missed_total offset 1h))
          unless on () trunkline:service_rules
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has missed messages of {{ $labels.messaging_destination_name }}. Its log names the offsets.'
      - alert: TrunklineDeadLettersExpired
        expr: |
          (increase(trunkline_dead_letters_expired_total[1h]) > 0 or (trunkline_dead_letters_expired_total > 0 unless trunkline_dead_letters_expired_total offset 1h))
          unless on () trunkline:service_rules
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Dead letters of {{ $labels.messaging_destination_name }} have expired unresolved.'
