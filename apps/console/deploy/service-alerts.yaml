# Alerts for the services on a bus, on any engine. docs/reference/alerts.md says what to do about each.
# The rules use the metrics of a console and those of the services, and work with either. Only a console sees a service
# that has stopped. Every alert names its `subject`, and none has the label `instance`.
# If one Prometheus scrapes several environments, add their label to each `by` and `on`.
groups:
  - name: trunkline-services
    rules:
      # This turns off the three rules for services in the broker's prometheus-alerts.yaml, so that nothing pages twice.
      - record: trunkline:service_rules
        expr: vector(1)
      # The subject of a handler is its group. A broadcast handler has none, so its subject is its contract.
      - record: trunkline:stalled_seconds
        expr: |
          max by (subject, service_name) (label_replace(label_replace(
            trunkline_console_handler_stalled_seconds
            or (trunkline_handler_stalled_seconds > 30 unless trunkline_handler_paused == 1 unless trunkline_handler_up == 0),
            "subject", "$1", "messaging_destination_name", "(.+)"), "subject", "$1", "messaging_consumer_group_name", "(.+)"))
      # The paused queues and subscribers.
      - record: trunkline:paused
        expr: |
          max by (subject) (label_replace(
            trunkline_problem{paused="true"}
            or label_replace(label_replace(
              trunkline_handler_paused == 1,
              "subject", "$1", "messaging_destination_name", "(.+)"), "subject", "$1", "messaging_consumer_group_name", "(.+)"),
            "subject", "$1", "subject", "(.+)[.]workers"))
      - record: trunkline:attempts:rate2m
        expr: |
          sum by (subject) (label_replace(label_replace(
            rate(messaging_client_consumed_messages_total[2m]),
            "subject", "$1", "messaging_destination_name", "(.+)"), "subject", "$1", "messaging_consumer_group_name", "(.+)"))
      # Cancellations, and the requests that a responder rejects as invalid, are not failures.
      - record: trunkline:failures:rate2m
        expr: |
          sum by (subject) (label_replace(label_replace(
            rate(messaging_client_consumed_messages_total{error_type!~"|ABORTED|JOB_CANCELLED"}[2m])
            or -rate(trunkline_requests_rejected_total[2m]),
            "subject", "$1", "messaging_destination_name", "(.+)"), "subject", "$1", "messaging_consumer_group_name", "(.+)"))
      # The unfinished jobs of each queue, and the lag of each subscriber.
      - record: trunkline:backlog
        expr: |
          max by (subject) (
            label_join(trunkline_console_queue_backlog_jobs or trunkline_queue_backlog_jobs, "subject", "", "messaging_destination_name")
            or label_join(
              sum without (messaging_destination_name) (trunkline_console_group_lag_messages)
              or sum without (messaging_destination_name) (
                trunkline_group_lag_messages{messaging_consumer_group_name!~".+[.](workers|responders)"}),
              "subject", "", "messaging_consumer_group_name"))
      # 1 while work has waited for over a minute. Without a console, that is a lag which takes over a minute to work off.
      - record: trunkline:behind
        expr: |
          max by (subject) (trunkline_problem{kind="subscriber-behind", paused=""})
          or max by (subject) (trunkline_problem{kind="old-waiting-job", paused=""})
            and max by (subject) (label_join(trunkline_console_queue_oldest_waiting_seconds > 60, "subject", "", "messaging_destination_name"))
          or (
            group by (subject) (label_join(trunkline_queue_oldest_waiting_seconds > 60, "subject", "", "messaging_destination_name"))
            or group by (subject) (label_join(
              trunkline_group_lag_messages{messaging_consumer_group_name!~".+[.](workers|responders)"} > 0,
              "subject", "", "messaging_consumer_group_name"))
              unless trunkline:backlog <= 60 * trunkline:attempts:rate2m
                + sum by (subject) (label_join(trunkline_messages_in_flight, "subject", "", "messaging_consumer_group_name"))
          ) unless trunkline:paused unless on () trunkline_console_up
          or 0 * trunkline:backlog
      - alert: TrunklineServerUnreachable
        expr: max by (subject) (trunkline_problem{kind="server-unreachable"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The console cannot reach its {{ $labels.subject }} server.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklineserverunreachable
      - alert: TrunklineServerFull
        expr: max by (subject) (label_join(avg_over_time(trunkline_server_full[5m]) > 0.2, "subject", "", "service_name"))
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A full broker or Redis rejects the sends of {{ $labels.subject }}.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklineserverfull
      # It is left to the other alerts if they name the cause.
      - alert: TrunklineServiceDown
        expr: |
          group by (subject, service_name) (
            trunkline_problem{kind="service-down"}
            or label_join(trunkline_up == 0 or trunkline_handler_up == 0, "subject", "", "service_name"))
          unless on () trunkline_problem{kind="server-unreachable"}
          unless on (service_name) trunkline_problem{kind="handler-not-consuming"}
          unless on (service_name) trunkline_server_full == 1
          unless on (service_name) ALERTS{alertname=~"Trunkline(Handler|Outbox)Stalled", alertstate="firing"}
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: 'The health check of the service {{ $labels.subject }} is down.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklineservicedown
      - alert: TrunklineHandlerDown
        expr: |
          max by (subject, service_name) (trunkline_problem{kind="handler-not-consuming"})
          unless on () trunkline_problem{kind="server-unreachable"}
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: 'The handler {{ $labels.subject }} of {{ $labels.service_name }} is not consuming.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinehandlerdown
      # The time falls whenever the oldest run ends, so a handler that is only busy does not alert.
      - alert: TrunklineHandlerStalled
        expr: |
          trunkline:stalled_seconds{subject!~".+[.]workers"} unless resets(trunkline:stalled_seconds[2m]) > 0
          unless on () trunkline_problem{kind="server-unreachable"}
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'One message has blocked {{ $labels.subject }} for {{ $value | humanizeDuration }}.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinehandlerstalled
      # Set this wait above the duration of your longest job.
      - alert: TrunklineJobStalled
        expr: |
          trunkline:stalled_seconds{subject=~".+[.]workers"} unless resets(trunkline:stalled_seconds[2m]) > 0
          unless on () trunkline_problem{kind="server-unreachable"}
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: 'One job or scheduled run has blocked {{ $labels.subject }} for {{ $value | humanizeDuration }}.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinejobstalled
      # The console remembers failures for five minutes, so a shorter wait would page for a brief fault.
      - alert: TrunklineHandlerFailing
        expr: |
          group by (subject) (
            trunkline_problem{kind="handler-failing", severity="critical"}
            or (trunkline:failures:rate2m > 0.05 and trunkline:failures:rate2m / trunkline:attempts:rate2m >= 0.5))
        for: 7m
        labels:
          severity: critical
        annotations:
          summary: 'At least half of the attempts of {{ $labels.subject }} fail.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinehandlerfailing
      - alert: TrunklineCallFailing
        expr: |
          group by (subject) (
            trunkline_problem{kind="call-failing", severity="critical"}
            or label_join(
              sum by (messaging_destination_name) (rate(messaging_client_sent_messages_total{
                messaging_operation_name="request", error_type=~"NO_RESPONDER|RESPONDER_LOST|OVERLOADED|TIMED_OUT"}[2m]))
              / sum by (messaging_destination_name) (rate(messaging_client_sent_messages_total[2m])) >= 0.5,
              "subject", "", "messaging_destination_name"))
          unless on (subject) trunkline_problem{kind="call-without-responders"}
          unless on () trunkline_problem{kind="server-unreachable"}
        for: 7m
        labels:
          severity: critical
        annotations:
          summary: 'At least half of the requests to {{ $labels.subject }} get no response.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinecallfailing
      - alert: TrunklineNoResponders
        expr: max by (subject) (trunkline_problem{kind="call-without-responders", severity="critical"})
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: 'The call {{ $labels.subject }} has no responders, and its requests fail.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinenoresponders
      # An empty queue may be scaled to zero. The wait gives its first worker the time to start.
      - alert: TrunklineNoWorkers
        expr: max by (subject) (trunkline_problem{kind="queue-without-workers", severity="critical", paused=""})
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: 'Jobs wait in {{ $labels.subject }}, which has no workers.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinenoworkers
      - alert: TrunklineNoSubscribers
        expr: max by (subject) (trunkline_problem{kind="group-without-members", paused=""})
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: 'Events wait for {{ $labels.subject }}, which has no members.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinenosubscribers
      - alert: TrunklineOutboxStalled
        expr: |
          group by (subject, service_name) (
            trunkline_problem{kind="outbox-stalled"}
            or label_join(trunkline_outbox_oldest_waiting_seconds > 30, "subject", "", "service_name"))
          unless on () trunkline_problem{kind="server-unreachable"}
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The outbox of {{ $labels.subject }} does not send its messages.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklineoutboxstalled
      # A loss is often found at start-up, before the first scrape, which increase() misses.
      - alert: TrunklineMessagesMissed
        expr: |
          group by (subject) (trunkline_problem{kind="messages-missed"})
          or group by (subject) (label_replace(label_replace(
            increase(trunkline_messages_missed_total[1h]) > 0
            or (trunkline_messages_missed_total > 0 unless trunkline_messages_missed_total offset 1h),
            "subject", "$1", "messaging_destination_name", "(.+)"), "subject", "$1", "messaging_consumer_group_name", "(.+)"))
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.subject }} has missed messages.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinemessagesmissed
      - alert: TrunklineDeadLettersExpired
        expr: |
          group by (subject) (label_replace(label_replace(
            increase(trunkline_dead_letters_expired_total[1h]) > 0
            or (trunkline_dead_letters_expired_total > 0 unless trunkline_dead_letters_expired_total offset 1h),
            "subject", "$1", "messaging_destination_name", "(.+)"), "subject", "$1", "messaging_consumer_group_name", "(.+)"))
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Dead letters of {{ $labels.subject }} have expired unresolved.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinedeadlettersexpired
      - alert: TrunklineConsoleMissing
        expr: label_replace(group(max_over_time(trunkline_console_up[1d])) unless group(trunkline_console_up), "subject", "console", "", "")
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The metrics of the console are missing, so a stopped service raises no alert.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklineconsolemissing
      # A backlog that is shrinking alerts only after an hour. One check that fails does not restart the wait.
      - alert: TrunklineFallingBehind
        expr: |
          last_over_time(trunkline:backlog[2m]) and max_over_time(trunkline:behind[2m]) == 1
          and (deriv(trunkline:backlog[5m]) >= 0 or (avg_over_time(trunkline:behind[50m]) > 0.95 and trunkline:behind offset 50m))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.subject }} is behind by {{ $value | humanize }} messages, and is not catching up.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinefallingbehind
      # Only a console knows whether they are still open.
      - alert: TrunklineDeadLetters
        expr: |
          group by (subject) (label_join(trunkline_console_open_dead_letters > 0, "subject", "", "messaging_consumer_group_name"))
          or group by (subject) (label_replace(label_replace(
            increase(trunkline_messages_dead_lettered_total[1h]) > 0
            or (trunkline_messages_dead_lettered_total > 0 unless trunkline_messages_dead_lettered_total offset 1h),
            "subject", "$1", "messaging_destination_name", "(.+)"), "subject", "$1", "messaging_consumer_group_name", "(.+)"))
            unless on () trunkline_console_up
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.subject }} has dead letters to redrive or discard.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinedeadletters
      # A check that keeps failing now and then restarts the waits of other alerts, so it counts too.
      - alert: TrunklineCheckFailed
        expr: max by (subject) (max_over_time(trunkline_problem{kind="check-failed"}[10m]))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The console cannot check "{{ $labels.subject }}", so it may miss problems.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinecheckfailed
      # A call that has had neither a request nor a responder for a day is probably retired.
      - alert: TrunklineProblem
        expr: |
          max by (subject, kind) (
            trunkline_problem{kind=~"handler-failing|call-failing", severity="warning"}
            or trunkline_problem{kind=~"group-kinds-differ|offline-partitions|under-replicated-partitions"}
            or (trunkline_problem{kind="call-without-responders", severity="warning"}
              and on (subject) label_replace(max_over_time(trunkline_console_group_members[1d]) > 0,
                "subject", "$1", "messaging_consumer_group_name", "(.+)[.]responders")))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The console reports {{ $labels.kind }} for {{ $labels.subject }}.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklineproblem
      - alert: TrunklinePaused
        expr: trunkline:paused
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.subject }} is still paused.'
          runbook_url: node_modules/trunkline/docs/reference/alerts.md#trunklinepaused
