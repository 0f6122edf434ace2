# For promtool. Each alert must fire exactly once for the job "bad", and not for the job "good".
rule_files: [../../../docs/monitoring/alerts.yml]
tests:
  - name: KbrokerNodeDown
    interval: 1m
    input_series:
      - {series: 'up{job="bad"}', values: 0x90}
      - {series: 'kbroker_build_info{job="bad"}', values: 1 stale}
      - {series: 'up{job="good"}', values: 1x90}
      - {series: 'kbroker_build_info{job="good"}', values: 1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerNodeDown", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerClusterDown
    interval: 1m
    input_series:
      - {series: 'up{job="bad"}', values: 0x90}
      - {series: 'up{job="bad",instance="b"}', values: 0x90}
      - {series: 'kbroker_build_info{job="bad"}', values: 1 stale}
      - {series: 'up{job="good"}', values: 0x90}
      - {series: 'up{job="good",instance="b"}', values: 1x90}
      - {series: 'kbroker_build_info{job="good"}', values: 1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerClusterDown", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerNodeNotReady
    interval: 1m
    input_series:
      - {series: 'kbroker_ready{job="bad"}', values: 0x90}
      - {series: 'kbroker_ready{job="good"}', values: 1x70 0x5}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerNodeNotReady", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerBrokerImpaired
    interval: 1m
    input_series:
      - {series: 'kbroker_broker_impaired{job="bad",broker="1",cause="unreachable",state="active"}', values: 1x72 stale}
      - {series: 'kbroker_broker_impaired{job="bad",broker="1",cause="unreachable",state="recovering"}', values: _x73 1x5}
      - {series: 'kbroker_broker_impaired{job="good",broker="1",cause="disk_hanging",state="active"}', values: _x73 1x5}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerBrokerImpaired", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerNoActiveController
    interval: 1m
    input_series:
      - {series: 'kbroker_active_controller{job="bad"}', values: 0x90}
      - {series: 'kbroker_active_controller{job="bad",instance="b"}', values: 0x90}
      - {series: 'kbroker_active_controller{job="good"}', values: 0x90}
      - {series: 'kbroker_active_controller{job="good",instance="b"}', values: 1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerNoActiveController", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerSchemaRegistryProblem
    interval: 1m
    input_series:
      - {series: 'kbroker_schema_registry_problems{job="bad"}', values: 1x90}
      - {series: 'kbroker_schema_registry_problems{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerSchemaRegistryProblem", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerSchemaRequestsFailing
    interval: 1m
    input_series:
      - {series: 'kbroker_schema_registry_requests_total{job="bad",status="503"}', values: 0+1x90}
      - {series: 'kbroker_schema_registry_requests_total{job="good",status="404"}', values: 0+1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerSchemaRequestsFailing", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerVoterDown
    interval: 1m
    input_series:
      - {series: 'kbroker_quorum_member_up{job="bad",role="voter",node_id="2"}', values: 0x90}
      - {series: 'kbroker_quorum_member_up{job="bad",role="broker",node_id="4"}', values: 0x90}
      - {series: 'kbroker_quorum_member_up{job="good",role="voter",node_id="2"}', values: 1x90}
      - {series: 'kbroker_quorum_member_up{job="good",role="broker",node_id="4"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerVoterDown", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerSingleVoter
    interval: 1m
    input_series:
      - {series: 'kbroker_quorum_members{job="bad",role="voter"}', values: 1x90}
      - {series: 'kbroker_quorum_members{job="bad",role="observer"}', values: 2x90}
      - {series: 'kbroker_quorum_members{job="good",role="voter"}', values: 1x90}
      - {series: 'kbroker_quorum_members{job="good",role="observer"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerSingleVoter", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMetadataLag
    interval: 1m
    input_series:
      - {series: 'kbroker_quorum_member_lag{job="bad",node_id="2"}', values: 5000x90}
      - {series: 'kbroker_quorum_member_lag{job="good",node_id="2"}', values: 3x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMetadataLag", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerBrokerFenced
    interval: 1m
    input_series:
      - {series: 'kbroker_cluster_brokers{job="bad",state="fenced"}', values: 1x90}
      - {series: 'kbroker_cluster_brokers{job="bad",state="live"}', values: 2x90}
      - {series: 'kbroker_cluster_brokers{job="good",state="fenced"}', values: 0x90}
      - {series: 'kbroker_cluster_brokers{job="good",state="live"}', values: 3x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerBrokerFenced", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerOfflinePartitions
    interval: 1m
    input_series:
      - {series: 'kbroker_offline_partitions{job="bad"}', values: 2x90}
      - {series: 'kbroker_offline_partitions{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerOfflinePartitions", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerUnderMinISR
    interval: 1m
    input_series:
      - {series: 'kbroker_under_min_isr_partitions{job="bad"}', values: 2x90}
      - {series: 'kbroker_under_min_isr_partitions{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerUnderMinISR", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerUnderReplicated
    interval: 1m
    input_series:
      - {series: 'kbroker_under_replicated_partitions{job="bad"}', values: 2x90}
      - {series: 'kbroker_under_replicated_partitions{job="good"}', values: 0x70 9x5}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerUnderReplicated", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerDataLoss
    interval: 1m
    input_series:
      - {series: 'kbroker_data_loss_last_timestamp_seconds{job="bad"}', values: 0x69 4200x20}
      - {series: 'kbroker_data_loss_last_timestamp_seconds{job="good"}', values: 60x90}
      - {series: 'kbroker_data_loss_last_timestamp_seconds{job="good",instance="b"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerDataLoss", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerCoordinatorCannotLoad
    interval: 1m
    input_series:
      - {series: 'kbroker_coordinator_partitions{job="bad", state="failed"}', values: 1x90}
      - {series: 'kbroker_coordinator_partitions{job="good", state="failed"}', values: 0x90}
      - {series: 'kbroker_coordinator_partitions{job="good", state="active"}', values: 50x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerCoordinatorCannotLoad", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerLogDirOffline
    interval: 1m
    input_series:
      - {series: 'kbroker_log_dir_offline{job="bad"}', values: 1x90}
      - {series: 'kbroker_log_dir_offline{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerLogDirOffline", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerDamageNotRepaired
    interval: 1m
    input_series:
      - {series: 'kbroker_damaged_ranges{job="bad"}', values: 1x90}
      - {series: 'kbroker_damaged_ranges{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerDamageNotRepaired", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerDamageFound
    interval: 1m
    input_series:
      - {series: 'kbroker_damage_found_total{job="bad"}', values: 1x90}
      - {series: 'kbroker_damage_found_total{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerDamageFound", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerDiskAlmostFull
    interval: 1m
    input_series:
      - {series: 'kbroker_log_dir_free_bytes{job="bad"}', values: 40x90}
      - {series: 'kbroker_log_dir_capacity_bytes{job="bad"}', values: 1000x90}
      - {series: 'kbroker_log_dir_free_bytes{job="good"}', values: 60x90}
      - {series: 'kbroker_log_dir_capacity_bytes{job="good"}', values: 1000x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerDiskAlmostFull", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerDiskFillingUp
    interval: 1m
    input_series:
      - {series: 'kbroker_log_dir_free_bytes{job="bad"}', values: 290-1x90}
      - {series: 'kbroker_log_dir_capacity_bytes{job="bad"}', values: 1000x90}
      - {series: 'kbroker_log_dir_free_bytes{job="good"}', values: 200x90}
      - {series: 'kbroker_log_dir_capacity_bytes{job="good"}', values: 1000x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerDiskFillingUp", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerTierStoreDown
    interval: 1m
    input_series:
      - {series: 'kbroker_tier_store_up{job="bad"}', values: 0x90}
      - {series: 'kbroker_tier_store_up{job="good"}', values: 1x72 0 0 0}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerTierStoreDown", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerTierUploadsStalled
    interval: 1m
    input_series:
      - {series: 'kbroker_tier_upload_stalled_seconds{job="bad"}', values: 0+60x90}
      - {series: 'kbroker_tier_upload_stalled_seconds{job="good"}', values: 0x55 0+60x30}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerTierUploadsStalled", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerTierUploadsFallingBehind
    interval: 1m
    input_series:
      - {series: 'kbroker_tier_upload_lag_bytes{job="bad"}', values: 0+1000000000x90}
      - {series: 'kbroker_tier_upload_lag_bytes{job="good"}', values: 200000000000-1000000000x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerTierUploadsFallingBehind", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerTierPartitionsFailing
    interval: 1m
    input_series:
      - {series: 'kbroker_tier_failing_partitions{job="bad"}', values: 2x90}
      - {series: 'kbroker_tier_failing_partitions{job="good"}', values: 2x90}
      - {series: 'kbroker_tier_store_up{job="bad"}', values: 1x90}
      - {series: 'kbroker_tier_store_up{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerTierPartitionsFailing", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerTierObjectsDamaged
    interval: 1m
    input_series:
      - {series: 'kbroker_tier_damaged_objects{job="bad"}', values: 1x90}
      - {series: 'kbroker_tier_damaged_objects{job="good"}', values: 0x70 1x10}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerTierObjectsDamaged", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerTierBackupFailing
    interval: 1m
    input_series:
      - {series: 'kbroker_tier_backup_lag_seconds{job="bad"}', values: 0+60x90}
      - {series: 'kbroker_tier_backup_lag_seconds{job="good"}', values: 0x70 0+60x10}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerTierBackupFailing", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerConsumerLagGrowing
    interval: 1m
    input_series:
      - {series: 'kbroker_consumer_lag{job="bad",group="g",topic="t"}', values: 0+1000x90}
      - {series: 'kbroker_consumer_lag{job="good",group="g",topic="t"}', values: 900000-1000x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerConsumerLagGrowing", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerConsumerStalled
    interval: 1m
    input_series:
      # It has read everything and has stopped. Later 500,000 records arrive at once.
      - {series: 'kbroker_consumer_lag{job="bad",group="stopped",topic="t"}', values: 0x30 500000x60}
      - {series: 'kbroker_consumer_partition_lag{job="bad",group="stopped",topic="t",partition="0"}', values: 0x30 500000x60}
      - {series: 'kbroker_consumer_committed_offset{job="bad",group="stopped",topic="t",partition="0"}', values: 7x90}
      - {series: 'kbroker_consumer_subscribed{job="bad",group="stopped",topic="t"}', values: 1x2 0x90}
      # Its members hang with a few records left.
      - {series: 'kbroker_consumer_lag{job="bad",group="hung",topic="t"}', values: 5x90}
      - {series: 'kbroker_consumer_partition_lag{job="bad",group="hung",topic="t",partition="0"}', values: 5x90}
      - {series: 'kbroker_consumer_committed_offset{job="bad",group="hung",topic="t",partition="0"}', values: 7x90}
      - {series: 'kbroker_consumer_subscribed{job="bad",group="hung",topic="t"}', values: 1x90}
      # It has worked for half an hour without catching up, and has crashed.
      - {series: 'kbroker_consumer_lag{job="bad",group="crashed",topic="t"}', values: 50x90}
      - {series: 'kbroker_consumer_partition_lag{job="bad",group="crashed",topic="t",partition="0"}', values: 50x90}
      - {series: 'kbroker_consumer_committed_offset{job="bad",group="crashed",topic="t",partition="0"}', values: 0+100x30 3000x60}
      - {series: 'kbroker_consumer_subscribed{job="bad",group="crashed",topic="t"}', values: 1x30 0x60}
      # The records arrive in a partition in which it has no commit.
      - {series: 'kbroker_consumer_lag{job="bad",group="elsewhere",topic="t"}', values: 0x30 50000x60}
      - {series: 'kbroker_consumer_partition_lag{job="bad",group="elsewhere",topic="t",partition="0"}', values: 0x90}
      - {series: 'kbroker_consumer_committed_offset{job="bad",group="elsewhere",topic="t",partition="0"}', values: 7x90}
      - {series: 'kbroker_consumer_subscribed{job="bad",group="elsewhere",topic="t"}', values: 0x90}
      - {series: 'kbroker_consumer_partition_lag{job="bad",group="elsewhere",topic="t",partition="1"}', values: 0x30 50000x60}
      # None of these has stalled. The last one has begun at the end of a partition that gets no new records.
      - {series: 'kbroker_consumer_lag{job="good",group="idle",topic="t"}', values: 0x90}
      - {series: 'kbroker_consumer_partition_lag{job="good",group="idle",topic="t",partition="0"}', values: 0x90}
      - {series: 'kbroker_consumer_committed_offset{job="good",group="idle",topic="t",partition="0"}', values: 7x90}
      - {series: 'kbroker_consumer_subscribed{job="good",group="idle",topic="t"}', values: 1x90}
      - {series: 'kbroker_consumer_lag{job="good",group="busy",topic="t"}', values: 900x90}
      - {series: 'kbroker_consumer_partition_lag{job="good",group="busy",topic="t",partition="0"}', values: 900x90}
      - {series: 'kbroker_consumer_committed_offset{job="good",group="busy",topic="t",partition="0"}', values: 0+100x90}
      - {series: 'kbroker_consumer_subscribed{job="good",group="busy",topic="t"}', values: 1x90}
      - {series: 'kbroker_consumer_lag{job="good",group="browsed",topic="t"}', values: 500000+100x90}
      - {series: 'kbroker_consumer_partition_lag{job="good",group="browsed",topic="t",partition="0"}', values: 500000+100x90}
      - {series: 'kbroker_consumer_committed_offset{job="good",group="browsed",topic="t",partition="0"}', values: 5x90}
      - {series: 'kbroker_consumer_subscribed{job="good",group="browsed",topic="t"}', values: 1 0x90}
      - {series: 'kbroker_consumer_lag{job="good",group="peeked",topic="t"}', values: 0x5 1+1x85}
      - {series: 'kbroker_consumer_partition_lag{job="good",group="peeked",topic="t",partition="0"}', values: 0x5 1+1x85}
      - {series: 'kbroker_consumer_committed_offset{job="good",group="peeked",topic="t",partition="0"}', values: 5x90}
      - {series: 'kbroker_consumer_subscribed{job="good",group="peeked",topic="t"}', values: 1 0x90}
      - {series: 'kbroker_consumer_lag{job="good",group="restarted",topic="t"}', values: 0x30 20000x8 0x52}
      - {series: 'kbroker_consumer_partition_lag{job="good",group="restarted",topic="t",partition="0"}', values: 0x30 20000x8 0x52}
      - {series: 'kbroker_consumer_committed_offset{job="good",group="restarted",topic="t",partition="0"}', values: 7x39 20007x51}
      - {series: 'kbroker_consumer_subscribed{job="good",group="restarted",topic="t"}', values: 1x30 0x8 1x52}
      - {series: 'kbroker_consumer_lag{job="good",group="latest",topic="t"}', values: 800x90}
      - {series: 'kbroker_consumer_partition_lag{job="good",group="latest",topic="t",partition="0"}', values: 0x90}
      - {series: 'kbroker_consumer_committed_offset{job="good",group="latest",topic="t",partition="0"}', values: 7x90}
      - {series: 'kbroker_consumer_subscribed{job="good",group="latest",topic="t"}', values: 1x90}
      - {series: 'kbroker_consumer_partition_lag{job="good",group="latest",topic="t",partition="1"}', values: 800x90}
    promql_expr_test:
      - expr: count by (job, group) (ALERTS{alertname="KbrokerConsumerStalled", alertstate="firing"})
        eval_time: 75m
        exp_samples:
          - {labels: '{job="bad",group="stopped"}', value: 1}
          - {labels: '{job="bad",group="hung"}', value: 1}
          - {labels: '{job="bad",group="crashed"}', value: 1}
          - {labels: '{job="bad",group="elsewhere"}', value: 1}
      - expr: count_over_time(ALERTS{alertname="KbrokerConsumerStalled", alertstate="firing", job="good"}[90m])
        eval_time: 90m
        exp_samples: []

  - name: KbrokerConsumerStalled lasts for more than a day
    interval: 1m
    input_series:
      - {series: 'kbroker_consumer_lag{job="bad",group="stopped",topic="t"}', values: 0x30 500000x1600}
      - {series: 'kbroker_consumer_partition_lag{job="bad",group="stopped",topic="t",partition="0"}', values: 0x30 500000x1600}
      - {series: 'kbroker_consumer_committed_offset{job="bad",group="stopped",topic="t",partition="0"}', values: 7x1630}
      - {series: 'kbroker_consumer_subscribed{job="bad",group="stopped",topic="t"}', values: 1x2 0x1630}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerConsumerStalled", alertstate="firing"})
        eval_time: 25h
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerServerErrors
    interval: 1m
    input_series:
      - {series: 'kbroker_request_errors_total{job="bad",error="KAFKA_STORAGE_ERROR"}', values: 0+5x90}
      - {series: 'kbroker_request_errors_total{job="bad",error="NOT_COORDINATOR"}', values: 0+5x90}
      - {series: 'kbroker_request_errors_total{job="good",error="KAFKA_STORAGE_ERROR"}', values: 5x90}
      - {series: 'kbroker_request_errors_total{job="good",error="NOT_COORDINATOR"}', values: 0+5x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerServerErrors", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerLimitAlmostReached
    interval: 1m
    input_series:
      - {series: 'kbroker_limit_used{job="bad",property="a",kind="state"}', values: 80x90}
      - {series: 'kbroker_limit_max{job="bad",property="a",kind="state"}', values: 100x90}
      - {series: 'kbroker_limit_used{job="good",property="a",kind="state"}', values: 79x90}
      - {series: 'kbroker_limit_max{job="good",property="a",kind="state"}', values: 100x90}
      - {series: 'kbroker_limit_used{job="good",property="b",kind="cache"}', values: 100x90}
      - {series: 'kbroker_limit_max{job="good",property="b",kind="cache"}', values: 100x90}
      - {series: 'kbroker_limit_used{job="good",property="c",kind="state"}', values: 1x90}
      - {series: 'kbroker_limit_max{job="good",property="c",kind="state"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerLimitAlmostReached", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerGroupCoordinatorAlmostFull
    interval: 1m
    input_series:
      - {series: 'kbroker_group_state_bytes{job="bad",kind="used"}', values: 95x90}
      - {series: 'kbroker_group_state_bytes{job="bad",kind="limit"}', values: 100x90}
      - {series: 'kbroker_group_state_bytes{job="good",kind="used"}', values: 50x90}
      - {series: 'kbroker_group_state_bytes{job="good",kind="limit"}', values: 100x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerGroupCoordinatorAlmostFull", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerHangingTransaction
    interval: 1m
    input_series:
      - {series: 'kbroker_partitions_with_late_transactions{job="bad"}', values: 1x90}
      - {series: 'kbroker_partitions_with_late_transactions{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerHangingTransaction", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerCompactionFailing
    interval: 1m
    input_series:
      - {series: 'kbroker_compaction_uncleanable_partitions{job="bad"}', values: 1x90}
      - {series: 'kbroker_compaction_uncleanable_partitions{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerCompactionFailing", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerErasureOverdue
    interval: 1m
    input_series:
      - {series: 'kbroker_compaction_erasure_overdue_seconds{job="bad", topic="t"}', values: 0+60x90}
      - {series: 'kbroker_compaction_erasure_overdue_seconds{job="good", topic="t"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerErasureOverdue", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerTombstonesHeldBack
    interval: 1m
    input_series:
      - {series: 'kbroker_compaction_waits_for_broker{job="bad",broker="3"}', values: 1x400}
      - {series: 'kbroker_compaction_waits_for_broker{job="good",broker="3"}', values: 1x100 stale _x100 1x200}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerTombstonesHeldBack", alertstate="firing"})
        eval_time: 390m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerGroupMissedTombstones
    interval: 1m
    input_series:
      - {series: 'kbroker_consumer_stale_partitions{job="bad",group="g",topic="t"}', values: _x73 1x17}
      - {series: 'kbroker_consumer_stale_partitions{job="good",group="rebuilt",topic="t"}', values: 1x70 stale}
      - {series: 'kbroker_consumer_missed_tombstones_partitions{job="good",group="abandoned",topic="t"}', values: 1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerGroupMissedTombstones", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerClientMissedTombstones
    interval: 1m
    input_series:
      - {series: 'kbroker_compaction_stale_clients{job="bad",topic="t"}', values: _x70 1x20}
      - {series: 'kbroker_compaction_stale_clients{job="good",topic="t"}', values: 1x70 stale}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerClientMissedTombstones", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerBackgroundWorkOverdue
    interval: 1m
    input_series:
      - {series: 'kbroker_background_wait_seconds{job="bad",instance="a",work="compaction"}', values: 0+60x80}
      - {series: 'kbroker_background_busiest_topic_percent{job="bad",instance="a",work="compaction",topic="t"}', values: 90x80}
      - {series: 'kbroker_background_wait_seconds{job="good",instance="a",work="compaction"}', values: 600x80}
    alert_rule_test:
      - alertname: "KbrokerBackgroundWorkOverdue"
        eval_time: 75m
        exp_alerts:
          - exp_labels: {job: bad, instance: a, work: compaction, severity: warning}
            exp_annotations:
              summary: a is more than 30 minutes behind with compaction.
              description: Topic t takes 90% of the time. kbroker health names the topic that waits, and the remedy.

  - name: KbrokerGroupHoldsTombstones
    interval: 1m
    input_series:
      - {series: 'kbroker_consumer_tombstone_hold_seconds{job="bad",group="g",topic="t"}', values: 85000+60x90}
      - {series: 'kbroker_consumer_tombstone_hold_seconds{job="good",group="g",topic="t"}', values: 0+60x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerGroupHoldsTombstones", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerTombstoneRemovalBlocked
    interval: 1m
    input_series:
      - {series: 'kbroker_compaction_waits_for_groups{job="bad",reason="unreachable"}', values: 1x90}
      - {series: 'kbroker_compaction_waits_for_groups{job="good",reason="unreachable"}', values: 0x60 1x30}
      - {series: 'kbroker_compaction_waits_for_groups{job="good",reason="group"}', values: 1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerTombstoneRemovalBlocked", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'kbroker_tls_certificate_expiry_timestamp_seconds{job="bad"}', values: 1000000x90}
      - {series: 'kbroker_tls_certificate_expiry_timestamp_seconds{job="good"}', values: 2000000x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerCertificateExpiring", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerFollowerFallingBehind
    interval: 1m
    input_series:
      - {series: 'kbroker_follower_lag_offsets{job="bad",broker="3"}', values: 0+1000x90}
      - {series: 'kbroker_follower_lag_offsets{job="good",broker="3"}', values: 900000-1000x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerFollowerFallingBehind", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerSlowSync
    interval: 1m
    input_series:
      - {series: 'kbroker_log_sync_seconds_bucket{job="bad",le="5"}', values: 0+1x90}
      - {series: 'kbroker_log_sync_seconds_bucket{job="bad",le="10"}', values: 0+10x90}
      - {series: 'kbroker_log_sync_seconds_bucket{job="bad",le="+Inf"}', values: 0+10x90}
      - {series: 'kbroker_log_sync_seconds_count{job="bad"}', values: 0+10x90}
      - {series: 'kbroker_log_sync_seconds_bucket{job="good",le="5"}', values: 0+9x90}
      - {series: 'kbroker_log_sync_seconds_bucket{job="good",le="10"}', values: 0+10x90}
      - {series: 'kbroker_log_sync_seconds_bucket{job="good",le="+Inf"}', values: 0+10x90}
      - {series: 'kbroker_log_sync_seconds_count{job="good"}', values: 0+10x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerSlowSync", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerClockNotTrusted
    interval: 1m
    input_series:
      - {series: 'kbroker_clock_trusted{job="bad"}', values: 0x90}
      - {series: 'kbroker_clock_trusted{job="good"}', values: 1x70 0x5}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerClockNotTrusted", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerDiskSlow
    interval: 1m
    input_series:
      - {series: 'kbroker_log_dir_slow{job="bad"}', values: 1x90}
      - {series: 'kbroker_log_dir_slow{job="good"}', values: 0x73 1x2}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerDiskSlow", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerRecordsSetAside
    interval: 1m
    input_series:
      - {series: 'kbroker_log_dir_truncated_bytes{job="bad"}', values: 100x90}
      - {series: 'kbroker_log_dir_truncated_bytes{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerRecordsSetAside", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMirrorTopicStopped
    interval: 1m
    input_series:
      - {series: 'kbroker_mirror_topics{job="bad",state="diverged"}', values: 1x90}
      - {series: 'kbroker_mirror_topics{job="good",state="paused"}', values: 1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMirrorTopicStopped", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMirrorBlocked
    interval: 1m
    input_series:
      - {series: 'kbroker_mirror_waiting_partitions{job="bad",cause="damage"}', values: 1x90}
      - {series: 'kbroker_mirror_waiting_partitions{job="good",cause="turn"}', values: 1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMirrorBlocked", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMirrorLateWrite
    interval: 1m
    input_series:
      - {series: 'kbroker_mirror_late_write_partitions{job="bad"}', values: 1x90}
      - {series: 'kbroker_mirror_late_write_partitions{job="good"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMirrorLateWrite", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMirrorSourceUnreachable
    interval: 1m
    input_series:
      - {series: 'kbroker_mirror_source_up{job="bad"}', values: 0x90}
      - {series: 'kbroker_mirror_topics{job="bad",state="following"}', values: 1x90}
      - {series: 'kbroker_mirror_source_up{job="good"}', values: 1x72 0x2}
      - {series: 'kbroker_mirror_topics{job="good",state="following"}', values: 1x90}
      - {series: 'kbroker_mirror_source_up{job="promoted"}', values: 0x90}
      - {series: 'kbroker_mirror_topics{job="promoted",state="following"}', values: 0x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMirrorSourceUnreachable", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMirrorWaiting
    interval: 1m
    input_series:
      - {series: 'kbroker_mirror_waiting_partitions{job="bad",cause="permission"}', values: 1x90}
      - {series: 'kbroker_mirror_source_up{job="bad"}', values: 1x90}
      - {series: 'kbroker_mirror_waiting_partitions{job="good",cause="source"}', values: 0x70 1x4}
      - {series: 'kbroker_mirror_source_up{job="good"}', values: 1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMirrorWaiting", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMirrorBehind
    interval: 1m
    input_series:
      - {series: 'kbroker_mirror_lag_seconds{job="bad"}', values: 0+60x90}
      - {series: 'kbroker_mirror_first_copy_partitions{job="bad"}', values: 0x90}
      - {series: 'kbroker_mirror_copied_bytes_total{job="bad"}', values: 0+100x90}
      - {series: 'kbroker_mirror_lag_seconds{job="good"}', values: 1x90}
      - {series: 'kbroker_mirror_lag_seconds{job="first"}', values: 0+60x90}
      - {series: 'kbroker_mirror_first_copy_partitions{job="first"}', values: 3x90}
      - {series: 'kbroker_mirror_copied_bytes_total{job="first"}', values: 0+100x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMirrorBehind", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMirrorGroupOffsetsOld
    interval: 1m
    input_series:
      - {series: 'kbroker_mirror_group_offsets_age_seconds{job="bad"}', values: 0+60x90}
      - {series: 'kbroker_mirror_group_offsets_age_seconds{job="good"}', values: 300x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMirrorGroupOffsetsOld", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMirrorTopicSkipped
    interval: 1m
    input_series:
      - {series: 'kbroker_mirror_topics{job="bad",state="skipped"}', values: 1x90}
      - {series: 'kbroker_mirror_topics{job="good",state="following"}', values: 1x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMirrorTopicSkipped", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 1}]

  - name: KbrokerMirrorRecordsNotCopied
    interval: 1m
    input_series:
      - {series: 'kbroker_mirror_uncopied_offsets_total{job="bad",mirror="running"}', values: 0x60 50x30}
      - {series: 'kbroker_mirror_uncopied_offsets_total{job="bad",mirror="restarted"}', values: _x60 50x30}
      - {series: 'kbroker_mirror_uncopied_offsets_total{job="good"}', values: 50x90}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="KbrokerMirrorRecordsNotCopied", alertstate="firing"})
        eval_time: 75m
        exp_samples: [{labels: '{job="bad"}', value: 2}]
