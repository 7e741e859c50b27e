# SPDX-License-Identifier: Apache-2.0
# When the rules of src/doc/operations/alerts.yml fire: `promtool test rules` reads this.
rule_files: [../../src/doc/operations/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'muster_members_unreachable{job="m", instance="a"}'
        values: '0 0 1 1 1 1 1 1 1 1'
      - series: 'muster_converged{job="m", instance="a"}'
        values: '1 1 0 0 0 0 0 0 0 0'
      - series: 'muster_members{job="m", instance="a", status="Up"}'
        values: '3x10'
      - series: 'muster_members{job="m", instance="b", status="Up"}'
        values: '3 3 2 2 2 3 3 3 3 3'
      - series: 'muster_transport_tells_dropped_total{job="m", instance="a", reason="closing"}'
        values: '0x10'
      - series: 'muster_management_tls_certificate_expiry_timestamp_seconds{job="m", instance="a"}'
        values: '600000x80'
    alert_rule_test:
      - {eval_time: 50m, alertname: MusterCertificateExpires}
      - eval_time: 61m
        alertname: MusterCertificateExpires
        exp_alerts: [{exp_labels: {severity: warning, job: m, instance: a}, exp_annotations: {summary: a certificate of a expires in 6 days}}]
      - {eval_time: 1m, alertname: MusterMemberUnreachable}
      - eval_time: 4m
        alertname: MusterMemberUnreachable
        exp_alerts: [{exp_labels: {severity: warning, job: m}, exp_annotations: {summary: 1 members are unreachable and have not been removed}}]
      - {eval_time: 6m, alertname: MusterNotConverged}
      - eval_time: 8m
        alertname: MusterNotConverged
        exp_alerts: [{exp_labels: {severity: warning, job: m}, exp_annotations: {summary: not everybody has seen the same state for five minutes}}]
      - eval_time: 4m
        alertname: MusterSplit
        exp_alerts: [{exp_labels: {severity: critical, job: m}, exp_annotations: {summary: the nodes of one deployment are not in one cluster}}]
      - {eval_time: 6m, alertname: MusterSplit}
      - {eval_time: 10m, alertname: MusterTellsDropped}
  - name: a node in no cluster says what helps, and is neither a split nor a lack of convergence
    interval: 1m
    input_series:
      - {series: 'muster_own_status{job="m", instance="a", status="Removed"}', values: '0 0 1x10'}
      - {series: 'muster_converged{job="m", instance="a"}', values: '1 1 0x10'}
      - {series: 'muster_members{job="m", instance="a", status="Up"}', values: '2 2 0x10'}
      - {series: 'muster_join_wait_info{job="m", instance="a", cause="starting"}', values: '_ _ 1 stale'}
      - series: 'muster_join_wait_info{job="m", instance="a", cause="nodes", waits_for="c:1", advice="start it"}'
        values: '_ _ _ 1x9'
      - {series: 'muster_own_status{job="m", instance="member", status="Removed"}', values: '0x12'}
      - {series: 'muster_converged{job="m", instance="member"}', values: '1x12'}
      - {series: 'muster_members{job="m", instance="member", status="Up"}', values: '2x12'}
      - {series: 'muster_own_status{job="m", instance="older", status="Removed"}', values: '0 0 1x10'}
    alert_rule_test:
      - {eval_time: 2m, alertname: MusterNoCluster}
      - eval_time: 3m
        alertname: MusterNoCluster
        exp_alerts:
          - exp_labels: {severity: critical, job: m, instance: a}
            exp_annotations:
              summary: a is in no cluster
              description: "Cause: nodes. It waits for c:1. Advice: start it. Run `muster why` on it."
          - exp_labels: {severity: critical, job: m, instance: older}
            exp_annotations: {summary: older is in no cluster, description: "Run `muster why` on it."}
      - {eval_time: 10m, alertname: MusterNotConverged}
      - {eval_time: 10m, alertname: MusterSplit}
  - name: a node that keeps rejoining raises an alert, and one that has rejoined twice does not
    interval: 1m
    input_series:
      - {series: 'muster_node_restarts_total{job="m", instance="a"}', values: '0x30 1x5 2x5 3x50'}
      - {series: 'muster_node_restarts_total{job="m", instance="b"}', values: '0x30 1x5 2x56'}
    alert_rule_test:
      - eval_time: 45m
        alertname: MusterNodeRejoining
        exp_alerts:
          - exp_labels: {severity: warning, job: m, instance: a}
            exp_annotations: {summary: a was downed and has started again 3 times in 30 minutes}
      - {eval_time: 80m, alertname: MusterNodeRejoining}
  - name: equal halves are a split, and one leader in each of two data centers is none
    interval: 1m
    input_series:
      - {series: 'muster_cluster_identity{job="identities", instance="a"}', values: '7x5'}
      - {series: 'muster_cluster_identity{job="identities", instance="b"}', values: '8x5'}
      - {series: 'muster_cluster_split{job="alarm", instance="a"}', values: '1x5'}
      - {series: 'muster_cluster_identity{job="leaders", instance="a"}', values: '7x5'}
      - {series: 'muster_is_leader{job="leaders", instance="a"}', values: '1x5'}
      - {series: 'muster_data_center_info{job="leaders", instance="a", data_center="x"}', values: '1x5'}
      - {series: 'muster_cluster_identity{job="leaders", instance="b"}', values: '7x5'}
      - {series: 'muster_is_leader{job="leaders", instance="b"}', values: '1x5'}
      - {series: 'muster_data_center_info{job="leaders", instance="b", data_center="x"}', values: '1x5'}
      - {series: 'muster_cluster_identity{job="healthy", instance="a"}', values: '7x5'}
      - {series: 'muster_is_leader{job="healthy", instance="a"}', values: '1x5'}
      - {series: 'muster_data_center_info{job="healthy", instance="a", data_center="x"}', values: '1x5'}
      - {series: 'muster_cluster_identity{job="healthy", instance="b"}', values: '7x5'}
      - {series: 'muster_is_leader{job="healthy", instance="b"}', values: '1x5'}
      - {series: 'muster_data_center_info{job="healthy", instance="b", data_center="y"}', values: '1x5'}
    alert_rule_test:
      - eval_time: 3m
        alertname: MusterSplit
        exp_alerts:
          - {exp_labels: {severity: critical, job: alarm}, exp_annotations: {summary: the nodes of one deployment are not in one cluster}}
          - {exp_labels: {severity: critical, job: identities}, exp_annotations: {summary: the nodes of one deployment are not in one cluster}}
          - {exp_labels: {severity: critical, job: leaders}, exp_annotations: {summary: the nodes of one deployment are not in one cluster}}
  - name: expiry is a Unix time, and files that stay refused raise an alert
    interval: 1m
    input_series:
      - {series: 'muster_transport_tls_certificate_expiry_timestamp_seconds{job="m", instance="a"}', values: '600000x80'}
      - {series: 'muster_management_tls_certificate_expiry_timestamp_seconds{job="m", instance="b"}', values: '700000x80'}
      - {series: 'muster_node_credentials_stale{job="m", instance="a"}', values: '1x10'}
      - {series: 'muster_node_credentials_stale{job="m", instance="b"}', values: '1 1 0x8'}
    alert_rule_test:
      - eval_time: 61m
        alertname: MusterCertificateExpires
        exp_alerts: [{exp_labels: {severity: warning, job: m, instance: a}, exp_annotations: {summary: a certificate of a expires in 6 days}}]
      - eval_time: 6m
        alertname: MusterCredentialsStale
        exp_alerts: [{exp_labels: {severity: warning, job: m, instance: a}, exp_annotations: {summary: a refuses its changed credential files}}]
  - name: a lease or discovery that stays broken raises one alert, and a short outage none
    interval: 1m
    input_series:
      - {series: 'muster_node_lease_works{job="m", instance="broken"}', values: '1 0x9'}
      - {series: 'muster_node_lease_works{job="m", instance="brief"}', values: '1 1 1 0 0 1x5'}
      - {series: 'muster_node_discovery_failing{job="m", instance="broken"}', values: '1x10'}
      - {series: 'muster_node_discovery_nodes{job="m", instance="broken"}', values: '0x10'}
      - {series: 'muster_node_discovery_failing{job="m", instance="brief"}', values: '0 0 0 0 1 1 1 0x3'}
      - {series: 'muster_node_discovery_nodes{job="m", instance="brief"}', values: '0 0 3x8'}
      - {series: 'muster_node_discovery_failing{job="m", instance="empty"}', values: '0x10'}
      - {series: 'muster_node_discovery_nodes{job="m", instance="empty"}', values: '0x10'}
    alert_rule_test:
      - {eval_time: 2m, alertname: MusterLeaseUnavailable}
      - eval_time: 4m
        alertname: MusterLeaseUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: m, instance: broken}
            exp_annotations: {summary: "broken cannot use its lease, so its side would not survive a partition"}
      - {eval_time: 4m, alertname: MusterDiscoveryFailing}
      - eval_time: 6m
        alertname: MusterDiscoveryFailing
        exp_alerts: [{exp_labels: {severity: warning, job: m, instance: broken}, exp_annotations: {summary: the discovery lookups of broken fail}}]
      - {eval_time: 4m, alertname: MusterDiscoveryEmpty}
      - eval_time: 6m
        alertname: MusterDiscoveryEmpty
        exp_alerts: [{exp_labels: {severity: warning, job: m, instance: empty}, exp_annotations: {summary: discovery lists no node for empty}}]
  - name: the first loss of shards raises an alert as a later one does, and it ends
    interval: 1m
    input_series:
      - {series: 'muster_sharding_shards_lost_total{job="m", instance="a"}', values: '_x4 32x24 64x10'}
    alert_rule_test:
      - {eval_time: 3m, alertname: MusterShardsLost}
      - eval_time: 6m
        alertname: MusterShardsLost
        exp_alerts: [{exp_labels: {severity: warning, job: m}, exp_annotations: {summary: shards began without their state on 1 nodes}}]
      - {eval_time: 20m, alertname: MusterShardsLost}
      - eval_time: 32m
        alertname: MusterShardsLost
        exp_alerts: [{exp_labels: {severity: warning, job: m}, exp_annotations: {summary: shards began without their state on 1 nodes}}]
  - interval: 1m
    input_series:
      - {series: 'muster_store_commit_seconds_count{instance="a", store="s"}', values: 0+100x10}
      - {series: 'muster_store_connected{instance="a", store="s"}', values: 1x5 0x5}
      - {series: 'muster_store_commit_seconds_sum{instance="a", store="s"}', values: 0+1x5 35+30x4}
      - {series: 'muster_store_failures_total{instance="a", store="s"}', values: 0 1x4 2+1x4}
      - {series: 'muster_type_slow_turns_total{instance="a", type="t"}', values: 0 1x4 2+1x4}
      - {series: 'muster_type_failures_total{instance="a", type="t"}', values: 0 1x4 2+1x4}
      - {series: 'muster_type_failed_asks_total{instance="a", type="t"}', values: 0 1x4 2+1x4}
      - {series: 'muster_recipient_failed_asks_total{instance="a", recipient="b:1/jobs"}', values: _ 1x4 2+1x4}
      - {series: 'muster_type_refusals_total{instance="a", type="t"}', values: 0 1x4 2+1x4}
      - {series: 'muster_node_backlog_overflow_total{instance="b"}', values: _ 1x4 2+1x4}
      - {series: 'muster_type_failing_reminders{instance="a", type="t"}', values: 0x5 1x5}
      - {series: 'muster_type_late_reminders_total{instance="a", type="t"}', values: 0 1x4 2+1x4}
    alert_rule_test:
      - {eval_time: 3m, alertname: MusterStoreUnavailable}
      - eval_time: 9m
        alertname: MusterStoreUnavailable
        exp_alerts: [{exp_labels: {severity: critical, instance: a, store: s}, exp_annotations: {summary: a cannot use s}}]
      - {eval_time: 3m, alertname: MusterStoreSlow}
      - eval_time: 9m
        alertname: MusterStoreSlow
        exp_alerts: [{exp_labels: {severity: warning, instance: a, store: s}, exp_annotations: {summary: the commits of a to s take over 100 ms}}]
      - {eval_time: 3m, alertname: MusterStoreFailing}
      - eval_time: 9m
        alertname: MusterStoreFailing
        exp_alerts: [{exp_labels: {severity: warning, instance: a, store: s}, exp_annotations: {summary: transactions of a fail on s}}]
      - {eval_time: 3m, alertname: MusterSlowKey}
      - eval_time: 9m
        alertname: MusterSlowKey
        exp_alerts: [{exp_labels: {severity: warning, instance: a, type: t}, exp_annotations: {summary: t has a slow key on a}}]
      - {eval_time: 3m, alertname: MusterTurnsFailing}
      - eval_time: 9m
        alertname: MusterTurnsFailing
        exp_alerts: [{exp_labels: {severity: warning, instance: a, type: t}, exp_annotations: {summary: turns of t fail on a}}]
      - {eval_time: 3m, alertname: MusterAsksFailing}
      - eval_time: 9m
        alertname: MusterAsksFailing
        exp_alerts:
          - {exp_labels: {severity: warning, instance: a, type: t}, exp_annotations: {summary: asks of a to t fail}}
          - {exp_labels: {severity: warning, instance: a, recipient: "b:1/jobs"}, exp_annotations: {summary: "asks of a to b:1/jobs fail"}}
      - {eval_time: 3m, alertname: MusterOverloaded}
      - eval_time: 9m
        alertname: MusterOverloaded
        exp_alerts:
          - {exp_labels: {severity: warning, instance: a, type: t}, exp_annotations: {summary: a refuses messages to t}}
          - {exp_labels: {severity: warning, instance: b}, exp_annotations: {summary: b refuses messages to a full queue or a paused recipient}}
      - {eval_time: 3m, alertname: MusterRemindersFailing}
      - eval_time: 9m
        alertname: MusterRemindersFailing
        exp_alerts: [{exp_labels: {severity: warning, instance: a, type: t}, exp_annotations: {summary: reminders or sends of t keep failing on a}}]
      - {eval_time: 3m, alertname: MusterRemindersLate}
      - eval_time: 9m
        alertname: MusterRemindersLate
        exp_alerts: [{exp_labels: {severity: warning, instance: a, type: t}, exp_annotations: {summary: reminders of t are late on a}}]
  - name: one rewind raises an alert at once, also before the first scrape, and it lasts an hour
    interval: 1m
    input_series:
      - {series: 'muster_sharding_store_rewound_total{job="old", instance="a"}', values: '0x70 1x70'}
      - {series: 'muster_sharding_store_rewound_total{job="new", instance="a"}', values: '_x71 1x70'}
    alert_rule_test:
      - {eval_time: 70m, alertname: MusterStoreRewound}
      - eval_time: 72m
        alertname: MusterStoreRewound
        exp_alerts:
          - {exp_labels: {severity: critical, job: old}, exp_annotations: {summary: the database has lost commits that it had acknowledged}}
          - {exp_labels: {severity: critical, job: new}, exp_annotations: {summary: the database has lost commits that it had acknowledged}}
      - {eval_time: 135m, alertname: MusterStoreRewound}
  - name: stranded messages raise an alert only if they stay, and an incompatible state at once
    interval: 1m
    input_series:
      - {series: 'muster_sharding_stored_stranded_total{job="renamed", instance="a"}', values: '0+1x30'}
      - {series: 'muster_sharding_stored_stranded_total{job="restarted", instance="a"}', values: '0 1x30'}
      - {series: 'muster_sharding_state_incompatible_total{job="m", instance="a"}', values: '0 0 2x30'}
    alert_rule_test:
      - {eval_time: 9m, alertname: MusterMessagesStranded}
      - eval_time: 20m
        alertname: MusterMessagesStranded
        exp_alerts: [{exp_labels: {severity: warning, job: renamed}, exp_annotations: {summary: reminders or sends are due for a type that no member hosts}}]
      - {eval_time: 1m, alertname: MusterStateIncompatible}
      - eval_time: 3m
        alertname: MusterStateIncompatible
        exp_alerts: [{exp_labels: {severity: critical, job: m}, exp_annotations: {summary: stored states do not fit the program on 1 nodes}}]
      - {eval_time: 20m, alertname: MusterStateIncompatible}
  - name: lost fields and slowed senders raise an alert at once, large states only if they last
    interval: 1m
    input_series:
      - {series: 'muster_sharding_state_fields_lost_total{job="m", instance="a"}', values: '0 0 1x60'}
      - {series: 'muster_sharding_sends_slowed_total{job="m", instance="a"}', values: '0 0 1x60'}
      - {series: 'muster_sharding_state_oversized_total{job="m", instance="a"}', values: '0+1x60'}
      - {series: 'muster_sharding_state_oversized_total{job="once", instance="a"}', values: '0 1x60'}
    alert_rule_test:
      - eval_time: 3m
        alertname: MusterStateFieldsLost
        exp_alerts: [{exp_labels: {severity: warning, job: m}, exp_annotations: {summary: 1 nodes write states without fields of a newer program}}]
      - eval_time: 3m
        alertname: MusterSendsSlowed
        exp_alerts: [{exp_labels: {severity: warning, job: m}, exp_annotations: {summary: a backlog of sends has slowed their senders on 1 nodes}}]
      - {eval_time: 9m, alertname: MusterStateOversized}
      - {eval_time: 40m, alertname: MusterStateFieldsLost}
      - {eval_time: 40m, alertname: MusterSendsSlowed}
      - eval_time: 40m
        alertname: MusterStateOversized
        exp_alerts: [{exp_labels: {severity: info, job: m}, exp_annotations: {summary: 1 nodes keep writing states of over 100 kB}}]
  - interval: 1m
    input_series:
      - series: 'muster_node_loops_load_percent{job="m", instance="a", loop="0"}'
        values: '97x10'
      - series: 'muster_node_loops_load_percent{job="m", instance="a", loop="node"}'
        values: '10 100 100 10 100 100 10 100 100 10 100'
      - series: 'muster_node_io_loops_stalled{job="m", instance="a"}'
        values: '0 0 1 1 0'
    alert_rule_test:
      - eval_time: 8m
        alertname: MusterLoopFull
        exp_alerts: [{exp_labels: {severity: warning, job: m, instance: a, loop: "0"}, exp_annotations: {summary: event loop 0 of a is full}}]
      - {eval_time: 1m, alertname: MusterIoLoopStalled}
      - eval_time: 3m
        alertname: MusterIoLoopStalled
        exp_alerts: [{exp_labels: {severity: critical, job: m, instance: a}, exp_annotations: {summary: 1 I/O loops of a have stalled}}]
