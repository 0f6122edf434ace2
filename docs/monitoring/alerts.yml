# Prometheus alert rules for kbroker. They treat each scrape job as one cluster.
groups:
  - name: kbroker
    rules:
      - alert: KbrokerNodeDown
        expr: up == 0 and on (job) last_over_time(kbroker_build_info[1d])
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: Check the process, its log, and the login of http.listener.

      - alert: KbrokerClusterDown
        expr: max by (job) (up) == 0 and on (job) last_over_time(kbroker_build_info[1d])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus can scrape no node of {{ $labels.job }}."
          description: Check the nodes and the network. No other alert can fire in this state.

      - alert: KbrokerNodeNotReady
        expr: kbroker_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready."
          description: The node's /readyz gives the reason.

      - alert: KbrokerNoActiveController
        expr: sum by (job) (kbroker_active_controller) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no active controller."
          description: Failed leaders are not replaced. Start a majority of the controllers.

      - alert: KbrokerSchemaRegistryProblem
        expr: kbroker_schema_registry_problems > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The schema registry of {{ $labels.instance }} has a problem."
          description: kbroker health names the cause and the remedy.

      - alert: KbrokerSchemaRequestsFailing
        expr: sum by (job) (rate(kbroker_schema_registry_requests_total{status=~"5.."}[5m])) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The schema registry of {{ $labels.job }} keeps failing requests."
          description: Clients cannot register or find new schemas. Run kbroker health, and check the replicas of _schemas.

      - alert: KbrokerVoterDown
        expr: min by (job, node_id) (kbroker_quorum_member_up{role="voter"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Voter {{ $labels.node_id }} of {{ $labels.job }} is silent."
          description: Start or replace it before you stop another controller.

      - alert: KbrokerSingleVoter
        expr: max by (job) (kbroker_quorum_members{role="voter"}) == 1 and on (job) kbroker_quorum_members{role="observer"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has several controllers, but only one votes."
          description: Set controller.quorum.auto.join.enable=true on the others.

      - alert: KbrokerMetadataLag
        expr: max by (job, node_id) (kbroker_quorum_member_lag) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node_id }} of {{ $labels.job }} is {{ $value }} metadata entries behind."
          description: Check its disk and its network.

      - alert: KbrokerBrokerFenced
        expr: max by (job) (kbroker_cluster_brokers{state="fenced"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} fenced brokers."
          description: Start them, or remove those that are gone for good.

      - alert: KbrokerBrokerImpaired
        # A broker that keeps relapsing is recovering in between, so both states count. Slow disks have their own alert.
        expr: max by (job, broker, cause) (kbroker_broker_impaired{cause!="disk_slow"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.broker }} of {{ $labels.job }} runs, but cannot work: {{ $labels.cause }}."
          description: kbroker health names the disk or the listener. Repair it, and the broker takes its partitions back by itself.

      - alert: KbrokerOfflinePartitions
        expr: max by (job) (kbroker_offline_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader."
          description: They cannot be read or written. Start the brokers that hold their replicas.

      - alert: KbrokerDataLoss
        expr: max by (job) (kbroker_data_loss_last_timestamp_seconds) > time() - 3600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} may have lost acknowledged records within the last hour."
          description: kbroker health names the cause, the partitions and the offsets. Produce those records again.

      - alert: KbrokerCoordinatorCannotLoad
        expr: kbroker_coordinator_partitions{state="failed"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot load {{ $value }} partitions of {{ $labels.topic }}."
          description: Their groups or transactional ids are not served. kbroker health gives the cause and the remedy.

      - alert: KbrokerUnderMinISR
        expr: sum by (job) (kbroker_under_min_isr_partitions) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} refuse writes with acks=all."
          description: Bring the missing replicas back. kbroker topic describe lists them.

      - alert: KbrokerUnderReplicated
        expr: sum by (job) (kbroker_under_replicated_partitions) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have replicas out of sync."
          description: Look for a broker that is down, slow or out of disk space.

      - alert: KbrokerFollowerFallingBehind
        expr: sum by (job, broker) (kbroker_follower_lag_offsets) > 10000 and sum by (job, broker) (deriv(kbroker_follower_lag_offsets[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The replicas on broker {{ $labels.broker }} of {{ $labels.job }} are falling behind."
          description: Check its disk and its network. During a reassignment, raise the throttle.

      - alert: KbrokerSlowSync
        expr: sum by (job, instance, dir) (rate(kbroker_log_sync_seconds_count[10m])) > 0.1 and histogram_quantile(0.5, sum by (job, instance, dir, le) (rate(kbroker_log_sync_seconds_bucket[10m]))) > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Most syncs of {{ $labels.dir }} on {{ $labels.instance }} take more than 5 seconds."
          description: The disk is overloaded or failing. Check it, or move partitions away.

      - alert: KbrokerLogDirOffline
        expr: kbroker_log_dir_offline == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} has failed on {{ $labels.instance }}."
          description: Repair or replace the disk, then restart the node.

      - alert: KbrokerDamageNotRepaired
        expr: kbroker_damaged_ranges > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged records that are {{ $labels.state }}."
          description: kbroker health names the offsets and the remedy.

      - alert: KbrokerDamageFound
        expr: kbroker_damage_found_total > 0 unless kbroker_damage_found_total == kbroker_damage_found_total offset 1d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged files in the last day."
          description: Its log names them. Check its disks, and run kbroker scrub.

      - alert: KbrokerDiskAlmostFull
        expr: kbroker_log_dir_free_bytes / kbroker_log_dir_capacity_bytes < 0.05 or kbroker_log_dir_full == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is full or has less than 5% free."
          description: A full disk refuses records. Add space, lower retention or move partitions.

      - alert: KbrokerDiskFillingUp
        expr: kbroker_log_dir_free_bytes / kbroker_log_dir_capacity_bytes < 0.3 and predict_linear(kbroker_log_dir_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} will be full within a day."
          description: Add space, lower retention or move partitions.

      - alert: KbrokerTierStoreDown
        expr: kbroker_tier_store_up == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use tiered storage."
          description: Old records cannot be read, and the disks fill. kbroker health gives the cause.

      - alert: KbrokerTierUploadsStalled
        expr: kbroker_tier_upload_stalled_seconds > 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A partition on {{ $labels.instance }} has waited for an upload for 30 minutes."
          description: Its disks fill. kbroker tier describe gives the reason.

      - alert: KbrokerTierUploadsFallingBehind
        expr: min_over_time(kbroker_tier_upload_lag_bytes[15m]) > 10e9 and deriv(kbroker_tier_upload_lag_bytes[30m]) > 1e6
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.topic }} grows faster than {{ $labels.instance }} uploads it."
          description: Unless remote.copy.lag.ms asks for that, check the network and remote.log.manager.copy.max.bytes.per.second.

      - alert: KbrokerTierPartitionsFailing
        expr: kbroker_tier_failing_partitions > 0 unless kbroker_tier_store_up == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot keep the tier of {{ $value }} partitions up to date."
          description: kbroker health gives the cause and the remedy.

      - alert: KbrokerTierObjectsDamaged
        expr: kbroker_tier_damaged_objects > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found {{ $value }} damaged or missing objects that it cannot replace."
          description: kbroker tier check --verify lists them, and the brokers that still have the records.

      - alert: KbrokerTierBackupFailing
        expr: kbroker_tier_backup_lag_seconds > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot save metadata or committed offsets in tiered storage."
          description: A restore would bring back an older state. Read the node's log.

      - alert: KbrokerConsumerLagGrowing
        expr: max by (job, group, topic) (kbroker_consumer_lag) > 10000 and max by (job, group, topic) (deriv(kbroker_consumer_lag[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is falling behind on {{ $labels.topic }}."
          description: kbroker group describe shows its members and partitions. Delete the group if it is abandoned.

      # The first part finds a partition in which records wait while its commit stands still. Without a commit, only new records count,
      # because a group may have begun at the end. The second part leaves out a group that has only browsed. It wants one that has members,
      # or that in the last day has committed for a while, or had read everything and is now far behind. The alert lasts until the group moves.
      - alert: KbrokerConsumerStalled
        expr: >-
          max by (job, group, topic) (kbroker_consumer_lag)
          and on (job, group, topic) (
            min by (job, group, topic, partition) (min_over_time(kbroker_consumer_partition_lag[10m])) > 0
            and max by (job, group, topic, partition) (changes(kbroker_consumer_committed_offset[10m])) == 0
            or min by (job, group, topic, partition) (min_over_time(kbroker_consumer_partition_lag[10m]))
            > min by (job, group, topic, partition) (min_over_time(kbroker_consumer_partition_lag[1d:5m]))
            unless on (job, group, topic, partition) kbroker_consumer_committed_offset
          )
          and on (job, group, topic) (
            kbroker_consumer_subscribed == 1
            or on (job, group, topic)
            changes(sum by (job, group, topic) (max by (job, group, topic, partition) (kbroker_consumer_committed_offset))[1d:5m]) >= 4
            or on (job, group, topic)
            kbroker_consumer_lag > 10000 and on (job, group, topic) min_over_time(kbroker_consumer_lag[1d]) == 0
            or on (job, group, topic)
            ALERTS{alertname="KbrokerConsumerStalled", alertstate="firing"}
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has stopped committing in {{ $labels.topic }}, and has a lag of {{ $value | humanize }}."
          description: Start or restart its consumers; kbroker group describe shows the partitions. Delete the group if it is abandoned.

      - alert: KbrokerServerErrors
        expr: sum by (job, instance, error) (rate(kbroker_request_errors_total{error=~"UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR|CORRUPT_MESSAGE"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps answering {{ $labels.error }}."
          description: Read the node's log.

      - alert: KbrokerLimitAlmostReached
        expr: kbroker_limit_used{kind="state"} / (kbroker_limit_max > 0) >= 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of {{ $labels.property }}."
          description: kbroker health says what happens at the limit, and how to make room.

      - alert: KbrokerGroupCoordinatorAlmostFull
        expr: kbroker_group_state_bytes{kind="used"} / ignoring (kind) kbroker_group_state_bytes{kind="limit"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The group coordinator on {{ $labels.instance }} will soon refuse new groups."
          description: Delete unused groups, or raise group.coordinator.max.bytes.

      - alert: KbrokerHangingTransaction
        expr: kbroker_partitions_with_late_transactions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A transaction blocks read_committed consumers on {{ $labels.instance }}."
          description: Find it with kafka-transactions.sh find-hanging, and abort it.

      - alert: KbrokerCompactionFailing
        expr: kbroker_compaction_uncleanable_partitions > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot compact {{ $value }} logs."
          description: They grow until the cause is gone. Read the node's log.

      - alert: KbrokerBackgroundWorkOverdue
        expr: kbroker_background_wait_seconds > 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than 30 minutes behind with {{ $labels.work }}."
          description: >-
            {{ range printf "kbroker_background_busiest_topic_percent{job=%q, instance=%q, work=%q}" $labels.job $labels.instance $labels.work | query -}}
            Topic {{ .Labels.topic }} takes {{ .Value }}% of the time.
            {{ end }}kbroker health names the topic that waits, and the remedy.

      - alert: KbrokerErasureOverdue
        expr: max by (job, topic) (kbroker_compaction_erasure_overdue_seconds) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Deleted values of {{ $labels.topic }} may have outlived max.compaction.lag.ms."
          description: kbroker compaction describe names the copy that is in the way, and the remedy.

      - alert: KbrokerTombstonesHeldBack
        expr: sum by (job, broker) (kbroker_compaction_waits_for_broker) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.broker }} of {{ $labels.job }} holds back the removal of tombstones and markers."
          description: They slow down reads from the start and failovers of coordinators. The broker is down, out of sync or not compacting; kbroker health says which, and what to do.

      - alert: KbrokerGroupMissedTombstones
        expr: sum by (job, group, topic) (kbroker_consumer_stale_partitions) > 0
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} has missed tombstones in {{ $value }} partitions of {{ $labels.topic }}, and has read on."
          description: It may keep keys that were deleted. Rebuild its copy of the topic; kbroker group describe gives the steps.

      # Only a warning, because the broker infers the copy from the client's id or its earlier reads. Browsing a topic does not count.
      - alert: KbrokerClientMissedTombstones
        expr: max by (job, topic) (kbroker_compaction_stale_clients) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A client has resumed below removed tombstones of {{ $labels.topic }}."
          description: It may keep keys that were deleted. kbroker compaction describe gives its id, its host and the remedy.

      - alert: KbrokerGroupHoldsTombstones
        expr: max by (job, group, topic) (kbroker_consumer_tombstone_hold_seconds) > 24 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has held back the removal of tombstones of {{ $labels.topic }} for more than a day."
          description: Start it, or delete its offsets if it is abandoned. They do not expire.

      - alert: KbrokerTombstoneRemovalBlocked
        expr: sum by (job, instance) (kbroker_compaction_waits_for_groups{reason="unreachable"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot remove the tombstones of {{ $value }} partitions."
          description: A group coordinator or the controller does not answer. kbroker compaction describe says which.

      - alert: KbrokerClockNotTrusted
        expr: kbroker_clock_trusted == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} doubts its clock."
          description: Its tombstones and offsets do not expire, and retention may be late. kbroker health says how far the clock is off. Correct it, and run NTP.

      - alert: KbrokerDiskSlow
        expr: kbroker_log_dir_slow > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.dir }} on {{ $labels.instance }} is slow even for small writes."
          description: Check the disk and its limits on I/O. kbroker health says whether the broker resigns its leaderships.

      - alert: KbrokerRecordsSetAside
        expr: kbroker_log_dir_truncated_bytes > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has set aside committed records in {{ $labels.dir }}."
          description: The files may be their only copy. kbroker health names them. Read them before you remove them.

      - alert: KbrokerCertificateExpiring
        expr: kbroker_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate that listener {{ $labels.listener }} on {{ $labels.instance }} needs expires within 14 days."
          description: Renew it. It may be that of an authority; kbroker health names it.

      - alert: KbrokerMirrorTopicStopped
        expr: max by (job, mirror, state) (kbroker_mirror_topics{state=~"diverged|unsupported"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Mirror {{ $labels.mirror }} has stopped {{ $value }} topics as {{ $labels.state }}."
          description: They keep their records, but get no new ones. kbroker health gives the cause and the remedy.

      - alert: KbrokerMirrorBlocked
        expr: sum by (job, mirror, cause) (kbroker_mirror_waiting_partitions{cause=~"damage|no-room"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Mirror {{ $labels.mirror }} cannot copy {{ $value }} partitions ({{ $labels.cause }})."
          description: The source has a damaged batch, or may have lost records. kbroker health gives the remedy.

      - alert: KbrokerMirrorLateWrite
        expr: max by (job, mirror) (kbroker_mirror_late_write_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The source of mirror {{ $labels.mirror }} has records that the promoted topics lack."
          description: Move the producers that still write there. kbroker health names the offsets, which kbroker copy can fetch.

      - alert: KbrokerMirrorSourceUnreachable
        expr: >-
          max by (job, mirror) (kbroker_mirror_source_up) == 0
          and max by (job, mirror) (kbroker_mirror_topics{state="following"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} cannot read its source."
          description: kbroker mirror describe shows the error. If the source is lost, run kbroker mirror failover.

      - alert: KbrokerMirrorWaiting
        expr: >-
          sum by (job, mirror, cause) (kbroker_mirror_waiting_partitions{cause=~"source|missing-topic|permission|local"}) > 0
          and on (job, mirror) max by (job, mirror) (kbroker_mirror_source_up) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} has {{ $value }} partitions that wait ({{ $labels.cause }})."
          description: kbroker mirror describe says what each of them waits for.

      - alert: KbrokerMirrorBehind
        expr: >-
          max by (job, mirror) (kbroker_mirror_lag_seconds) > 300
          unless (sum by (job, mirror) (kbroker_mirror_first_copy_partitions) > 0
          and sum by (job, mirror) (rate(kbroker_mirror_copied_bytes_total[5m])) > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind its source."
          description: A failover would lose that much. kbroker mirror describe shows open transactions and the limits on speed.

      - alert: KbrokerMirrorGroupOffsetsOld
        expr: max by (job, mirror) (kbroker_mirror_group_offsets_age_seconds) > 900
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The group offsets of mirror {{ $labels.mirror }} are {{ $value | humanizeDuration }} old."
          description: After a failover, consumers would repeat that much work. kbroker health gives the cause.

      - alert: KbrokerMirrorTopicSkipped
        expr: max by (job, mirror) (kbroker_mirror_topics{state="skipped"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} cannot create or change {{ $value }} topics."
          description: kbroker mirror describe gives the reasons. Remove them, or add the topics to topics.exclude.

      - alert: KbrokerMirrorRecordsNotCopied
        expr: >-
          sum by (job, mirror) (increase(kbroker_mirror_uncopied_offsets_total[1h]) > 0
          or (kbroker_mirror_uncopied_offsets_total > 0 unless kbroker_mirror_uncopied_offsets_total offset 1h))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The source of mirror {{ $labels.mirror }} has removed records before they were copied."
          description: kbroker health names the offsets. Give the source a retention that outlasts the mirror's outages.
