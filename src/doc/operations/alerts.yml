# SPDX-License-Identifier: Apache-2.0
# Alert rules for Prometheus; guide/failures.md says what to do at each. `promtool check rules` reads them.
groups:
  - name: muster
    rules:
      - alert: MusterNoCluster
        # The advice is looked up, because a change of it must not restart the minute.
        expr: max by (job, instance) (muster_own_status{status="Removed"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is in no cluster"
          description: >-
            {{ with printf "muster_join_wait_info{job=%q,instance=%q}" $labels.job $labels.instance | query -}}
            {{ with first . }}Cause: {{ .Labels.cause }}.
            {{- with .Labels.waits_for }} It waits for {{ . }}.{{ end }}
            {{- with .Labels.advice }} Advice: {{ . }}.{{ end }}{{ end }}
            {{ end }}Run `muster why` on it.
      - alert: MusterNodeRejoining
        expr: round(increase(muster_node_restarts_total[30m])) >= 3
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} was downed and has started again {{ $value }} times in 30 minutes"}
      - alert: MusterMemberUnreachable
        expr: max by (job) (muster_members_unreachable) > 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} members are unreachable and have not been removed"}
      - alert: MusterNotConverged
        expr: min by (job) (muster_converged unless on (job, instance) muster_own_status{status="Removed"} == 1) == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "not everybody has seen the same state for five minutes"}
      - alert: MusterSplit
        expr: >-
          count by (job) (count_values by (job) ("identity", muster_cluster_identity)) > 1
          or max by (job) (sum by (job, data_center)
            (muster_is_leader * on (job, instance) group_left (data_center) muster_data_center_info)) > 1
          or max by (job) (muster_cluster_split) > 0
          or max by (job) (sum by (job, instance) (muster_members)) != min by (job) (sum by (job, instance) (muster_members) > 0)
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "the nodes of one deployment are not in one cluster"}
      - alert: MusterLoopLate
        expr: histogram_quantile(0.99, rate(muster_node_tick_lateness_seconds_bucket[5m])) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the event loop of {{ $labels.instance }} is late by {{ $value }} s"}
      - alert: MusterLoopFull
        expr: avg_over_time(muster_node_loops_load_percent[5m]) > 90
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "event loop {{ $labels.loop }} of {{ $labels.instance }} is full"}
      - alert: MusterIoLoopStalled
        expr: muster_node_io_loops_stalled > 0
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} I/O loops of {{ $labels.instance }} have stalled"}
      - alert: MusterTellsDropped
        expr: sum by (job, instance, reason) (rate(muster_transport_tells_dropped_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} drops tells: {{ $labels.reason }}"}
      - alert: MusterBacklog
        expr: muster_node_backlog_queues > 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} mailboxes, topics, shards or lanes of {{ $labels.instance }} stay full"}
      - alert: MusterWrongTokens
        expr: rate(muster_management_tokens_wrong_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "somebody sends wrong tokens to {{ $labels.instance }}"}
      - alert: MusterCertificateExpires
        expr: >-
          floor((muster_transport_tls_certificate_expiry_timestamp_seconds - time()) / 86400) < 7
          or floor((muster_management_tls_certificate_expiry_timestamp_seconds - time()) / 86400) < 7
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "a certificate of {{ $labels.instance }} expires in {{ $value }} days"}
      - alert: MusterCredentialsStale
        expr: muster_node_credentials_stale > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} refuses its changed credential files"}
      - alert: MusterLeaseUnavailable
        expr: muster_node_lease_works == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot use its lease, so its side would not survive a partition"}
      - alert: MusterDiscoveryFailing
        expr: muster_node_discovery_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the discovery lookups of {{ $labels.instance }} fail"}
      - alert: MusterDiscoveryEmpty
        expr: muster_node_discovery_nodes == 0 and muster_node_discovery_failing == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "discovery lists no node for {{ $labels.instance }}"}
      - alert: MusterShardsLost
        # The counter appears with the first loss, which increase() alone would miss.
        expr: >-
          count by (job) (increase(muster_sharding_shards_lost_total[10m]) > 0
            or (muster_sharding_shards_lost_total > 0 unless muster_sharding_shards_lost_total offset 10m))
        labels: {severity: warning}
        annotations: {summary: "shards began without their state on {{ $value }} nodes"}
      - alert: MusterStoreUnavailable
        expr: muster_store_connected == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot use {{ $labels.store }}"}
      - alert: MusterStoreSlow
        expr: rate(muster_store_commit_seconds_sum[2m]) / rate(muster_store_commit_seconds_count[2m]) > 0.1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "the commits of {{ $labels.instance }} to {{ $labels.store }} take over 100 ms"}
      - alert: MusterStoreFailing
        expr: rate(muster_store_failures_total[2m]) > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "transactions of {{ $labels.instance }} fail on {{ $labels.store }}"}
      - alert: MusterSlowKey
        expr: rate(muster_type_slow_turns_total[2m]) > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.type }} has a slow key on {{ $labels.instance }}"}
      - alert: MusterTurnsFailing
        expr: rate(muster_type_failures_total[2m]) > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "turns of {{ $labels.type }} fail on {{ $labels.instance }}"}
      - alert: MusterAsksFailing
        expr: rate(muster_type_failed_asks_total[2m]) > 0 or rate(muster_recipient_failed_asks_total[2m]) > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "asks of {{ $labels.instance }} to {{ or $labels.recipient $labels.type }} fail"}
      - alert: MusterOverloaded
        expr: rate(muster_type_refusals_total[2m]) > 0 or rate(muster_node_backlog_overflow_total[2m]) > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: '{{ $labels.instance }} refuses messages to {{ or $labels.type "a full queue or a paused recipient" }}'}
      - alert: MusterRemindersFailing
        expr: muster_type_failing_reminders > 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "reminders or sends of {{ $labels.type }} keep failing on {{ $labels.instance }}"}
      - alert: MusterRemindersLate
        expr: rate(muster_type_late_reminders_total[2m]) > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "reminders of {{ $labels.type }} are late on {{ $labels.instance }}"}
      - alert: MusterStoreRewound
        # The second term catches an event before a node's first scrape, which increase() would miss.
        expr: >-
          count by (job) (increase(muster_sharding_store_rewound_total[1h]) > 0
            or (muster_sharding_store_rewound_total > 0 unless muster_sharding_store_rewound_total offset 1h))
        labels: {severity: critical}
        annotations: {summary: "the database has lost commits that it had acknowledged"}
      - alert: MusterMessagesStranded
        expr: >-
          count by (job) (increase(muster_sharding_stored_stranded_total[10m]) > 0
            or (muster_sharding_stored_stranded_total > 0 unless muster_sharding_stored_stranded_total offset 10m))
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "reminders or sends are due for a type that no member hosts"}
      - alert: MusterStateIncompatible
        expr: >-
          count by (job) (increase(muster_sharding_state_incompatible_total[10m]) > 0
            or (muster_sharding_state_incompatible_total > 0 unless muster_sharding_state_incompatible_total offset 10m))
        labels: {severity: critical}
        annotations: {summary: "stored states do not fit the program on {{ $value }} nodes"}
      - alert: MusterStateFieldsLost
        expr: count by (job) (increase(muster_sharding_state_fields_lost_total[10m]) > 0)
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} nodes write states without fields of a newer program"}
      - alert: MusterStateOversized
        expr: count by (job) (increase(muster_sharding_state_oversized_total[10m]) > 0)
        for: 30m
        labels: {severity: info}
        annotations: {summary: "{{ $value }} nodes keep writing states of over 100 kB"}
      - alert: MusterSendsSlowed
        # It counts when a slowdown begins, so one event may stand for a long one.
        expr: count by (job) (increase(muster_sharding_sends_slowed_total[30m]) > 0)
        labels: {severity: warning}
        annotations: {summary: "a backlog of sends has slowed their senders on {{ $value }} nodes"}
