# Prometheus alerting rules. They expect a job named kmsd that scrapes /metrics on every node.
# "critical" means that requests are failing, or will fail after one more failure.
groups:
  - name: kmsd
    rules:
      - alert: KmsdNodeDown
        expr: up{job="kmsd"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: "Check journalctl -u kmsd for the reason, and start the node. If its host is permanently lost, remove the member and add a new node."
      - alert: KmsdNoNodeFound
        # One cluster hides the absence of another. Copy this rule for each, with its labels in both selectors.
        expr: absent(up{job="kmsd"}) unless on () kmsd_build_info
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus finds no kmsd node, so no other alert can fire"
          description: "Check that the nodes or pods still exist, and that Prometheus lists them as targets of the job kmsd."
      - alert: KmsdNodeNotReady
        expr: kmsd_cluster_ready == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is not ready to serve requests"
          description: "Run kmsd status on the node to see why."
      - alert: KmsdNoFailureTolerated
        expr: kmsd_cluster_failure_tolerance == 0
        for: 5m # longer than a restart
        labels: { severity: critical }
        annotations:
          summary: "The cluster will lose quorum if another node fails"
          description: "Run kmsd members to see which node is missing. This alert always fires for a cluster of one or two nodes."
      - alert: KmsdNonVoterWithoutLease
        expr: kmsd_cluster_non_voter == 1 and kmsd_cluster_lease_seconds == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no lease, so it may lack acknowledged writes if the voters are lost"
          description: "Check the link between the sites. This alert always fires with lease.mode=off."
      - alert: KmsdStaleReads
        expr: kmsd_cluster_stale_reads_seconds > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is cut off, and serves stale reads for another {{ $value | humanizeDuration }}"
          description: "It does not learn of revocations. Restore its contact with a quorum, or run kmsd stale-reads stop on it."
      - alert: KmsdCallsFail
        expr: sum by (instance) (rate(kmsd_http_requests_total{code=~"KMSInternalException|ServiceUnavailableException|InternalFailure|ServiceUnavailable|InternalServiceError|InternalServerError|DependencyTimeoutException|KeyUnavailableException"}[5m])) / sum by (instance) (rate(kmsd_http_requests_total[5m])) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail with server errors"
          description: "Run kmsd status on the node, and check its log for errors."
      - alert: KmsdWritesFail
        expr: sum(rate(kmsd_cluster_proposals_total{result=~"unavailable|unknown"}[5m])) / sum(rate(kmsd_cluster_proposals_total[5m])) > 0.1
        for: 6m # the failures of one election do not count that long
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the cluster's writes fail"
          description: "Reads may still work. Run kmsd doctor, and check the disks and the links between the nodes."
      - alert: KmsdRaftStalled
        expr: max_over_time(kmsd_raft_stalled_seconds[2m]) > 5
        for: 3m # longer than one stall that a change of leader has ended
        labels: { severity: critical }
        annotations:
          summary: "Replication on {{ $labels.instance }} is not making progress"
          description: "Run kmsd status on the node to see why, and check its disk and its links to the other nodes."
      - alert: KmsdSealFailing
        expr: kmsd_seal_failing == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "A seal of {{ $labels.instance }} does not work, so the node may be unable to start again"
          description: "Do not restart the node. Run kmsd doctor on it, then repair the seal or replace it with kmsd seal change."
      - alert: KmsdOverloaded
        expr: rate(kmsd_admission_refused_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is rejecting requests because its {{ $labels.pool }} pool is full"
          description: "Balance the load across the nodes, set rate limits for accounts (see kmsd_throttled_total), or add CPUs."
      - alert: KmsdAuditLogFailed
        expr: kmsd_audit_unhealthy == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log and is rejecting requests"
          description: "Free space on the audit log's volume, or repair it. The node recovers automatically."
      - alert: KmsdAuditRecordsLost
        expr: increase(kmsd_audit_lost_records_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has copies of audit records that are missing from another node's log"
          description: "Either a power failure lost the last second of that log, or someone tampered with it. The FindLostAuditRecords event identifies the node and the records, which are preserved."
      - alert: KmsdAuditCopiesLate
        expr: kmsd_audit_copies_late_seconds > 600
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not receiving another node's audit records"
          description: "Check whether the other node is down. If not, check this node's log: copying stops when less than 11% and less than 11 GiB of the volume are free, for example."
      - alert: KmsdAuditTargetLags
        expr: kmsd_audit_target_lag_seconds > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the audit target {{ $labels.target }} is {{ $value | humanizeDuration }} behind"
          description: "Run kmsd status on the node to see why. When the target recovers, it receives all records that are still in the node's log."
      - alert: KmsdAuditTargetFails
        expr: increase(kmsd_audit_target_failures_total[3m]) > 0
        for: 5m # a single failure does not last that long
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps failing to send audit records to the target {{ $labels.target }}"
          description: "Run kmsd status on the node to see why. A syslog server that closes every connection may be rejecting the node's certificate, or may be a proxy without a backend."
      - alert: KmsdDiskLow
        expr: kmsd_volume_free_bytes / kmsd_volume_size_bytes < 0.1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: only {{ $value | humanizePercentage }} of the {{ $labels.volume }} volume is free"
          description: "Free disk space. Below 5% or 2 GiB, whichever is less, the node leaves its work to healthy nodes."
      - alert: KmsdDiskFullSoon
        expr: kmsd_volume_full_in_seconds < 30 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the {{ $labels.volume }} volume will be full in {{ $value | humanizeDuration }}"
          description: "Enlarge the volume, or reduce audit log retention (audit.keep)."
      - alert: KmsdSnapshotsFail
        expr: kmsd_cluster_snapshots_failing_seconds > 600
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write snapshots, so its Raft log is growing"
          description: "Run kmsd status on the node to see why. The usual cause is low disk space."
      - alert: KmsdHistoryForked
        expr: kmsd_cluster_foreign_copies > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows of a copy of the state that may have keys and revocations that the cluster lacks"
          description: "Wipe and delete nothing yet. Run kmsd doctor on the node, and follow its next step."
      - alert: KmsdDestroyedSecretsRemain
        expr: kmsd_cluster_destroyed_secrets_on_disk_seconds > 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not erased secrets that were destroyed more than a day ago"
          description: "Check the node's log to see what prevents it from erasing them."
      - alert: KmsdRootKeyWaits
        expr: kmsd_cluster_root_key_rotation_seconds > 86400
        labels: { severity: warning }
        annotations:
          summary: "Root key rotation has been running for more than a day"
          description: "Run kmsd status to see which nodes it is waiting for, then check their logs."
      - alert: KmsdBackupOld
        expr: abs(time() - kmsd_cluster_last_backup_timestamp_seconds) > 2 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The last backup is more than two days old, or is dated in the future"
          description: "Run kmsd status on the leader, and check any job that runs kmsd backup."
      - alert: KmsdBackupRecipientAdded
        # A node omits the metric until it is ready, so starting or joining changes nothing.
        expr: max(changes(kmsd_cluster_backup_recipient_added_index[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Backups have a new recipient, whose identity can decrypt every key"
          description: "kmsd status lists the recipients. Unless you ran kmsd backup recipients or kmsd rotate-recovery, treat an operator's credential as stolen. This alert ends after an hour."
      - alert: KmsdKeysNotBackedUp
        expr: kmsd_cluster_unbacked_key_materials > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $value }} key materials that have no backup outside the nodes"
          description: "They would be lost with the nodes' disks. Set backup.dir to external storage. If it is already set, run kmsd status on the leader to see why backups fail."
      - alert: KmsdUsedKeyDeletionScheduled
        expr: max(kmsd_deadline_scheduled_timestamp_seconds{kind="key_deletion"} > 0) > time() - 3600
        labels: { severity: warning }
        annotations:
          summary: "A key that has been used was scheduled for deletion"
          description: "kmsd status names it. To keep it, its account runs kmsd key undelete and kmsd key enable. This alert ends after an hour."
      - alert: KmsdUsedKeyDeletionNear
        expr: min(kmsd_deadline_due_timestamp_seconds{kind="key_deletion"} > 0) < time() + 3 * 86400
        labels: { severity: warning }
        annotations:
          summary: "A key that has been used will be destroyed within three days"
          description: "kmsd status names it. To keep it, its account runs kmsd key undelete and kmsd key enable."
      - alert: KmsdUsedSecretDeletionNear
        expr: min(kmsd_deadline_due_timestamp_seconds{kind="secret_deletion"} > 0) < time() + 3 * 86400
        labels: { severity: warning }
        annotations:
          summary: "A secret that has been read will be destroyed within three days"
          description: "kmsd status names it. To keep it, its account runs kmsd secret undelete."
      - alert: KmsdKeyMaterialExpires
        expr: min(kmsd_deadline_due_timestamp_seconds{kind="material_expiry"} > 0) < time() + 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: "Imported key material expires within 30 days"
          description: "kmsd status names the key. Its account must import the same material again, with a later expiration date."
      - alert: KmsdKeyMaterialExpiryNear
        expr: min(kmsd_deadline_due_timestamp_seconds{kind="material_expiry"} > 0) < time() + 3 * 86400
        labels: { severity: critical }
        annotations:
          summary: "Imported key material expires within three days"
          description: "kmsd status names the key. Its account must import the same material again, with a later expiration date."
      - alert: KmsdParameterExpiryNear
        expr: min(kmsd_deadline_due_timestamp_seconds{kind="parameter_expiry"} > 0) < time() + 3 * 86400
        labels: { severity: warning }
        annotations:
          summary: "A parameter expires within three days"
          description: "kmsd status names it. To keep it, its account overwrites it with other policies."
      - alert: KmsdDeletedKeyCalled
        expr: sum(increase(kmsd_deadline_refused_calls_total{kind="key_deletion"}[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "Calls fail because their key is pending deletion"
          description: "kmsd status names it. To keep it, its account runs kmsd key undelete and kmsd key enable."
      - alert: KmsdKeyWithoutMaterialCalled
        expr: sum(increase(kmsd_deadline_refused_calls_total{kind="material_missing"}[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "Calls fail because their key's imported material has expired or was deleted"
          description: "kmsd status names the key. To use it, its account imports the same material again."
      - alert: KmsdDeletedSecretCalled
        expr: sum(increase(kmsd_deadline_refused_calls_total{kind="secret_deletion"}[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Reads fail because their secret is scheduled for deletion"
          description: "kmsd status names it. To keep it, its account runs kmsd secret undelete."
      - alert: KmsdRotationOverdue
        # KmsdSecretRotationFailing covers those that have failed.
        expr: max(sum by (job, instance) (kmsd_deadlines{kind=~"key_rotation|secret_rotation"}) - sum by (job, instance) (kmsd_cluster_failing_secret_rotations)) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The rotation of a key or secret is more than a day late"
          description: "kmsd status names it. Run kmsd resume if rotation is suspended. Otherwise check the leader's log, and the audit event RotationFailed."
      - alert: KmsdSecretRotationFailing
        expr: max(kmsd_cluster_failing_secret_rotations) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The rotation of {{ $value }} secrets is failing"
          description: "Search the audit log for RotationFailed and TestRotationFailed, which name the secret and the reason. The cause may be in a tenant's account."
      - alert: KmsdKeyQuotaNearlyFull
        expr: max(kmsd_cluster_keys_per_region / kmsd_cluster_keys_per_region_limit) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "An account has {{ $value | humanizePercentage }} of the keys that it may have in a Region"
          description: "At 100%, its CreateKey fails. kmsd status names the account, which may be a tenant's. Check the nodes' memory, and run kmsd config set quota.keys-per-region=NUMBER. A deleted key counts until it is destroyed."
      - alert: KmsdValuesNotBackedUp
        # Values may be written all the time, so the last backup must also be old.
        expr: kmsd_cluster_unbacked_values > 0 and time() - kmsd_cluster_last_backup_timestamp_seconds > 1800
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports {{ $value }} values of secrets and parameters that are in no backup"
          description: "They would be lost with the nodes' disks. Set backup.dir to external storage. If it is already set, run kmsd status on the leader to see why backups fail."
      - alert: KmsdClockWrong
        expr: abs(kmsd_cluster_clock_offset_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the other nodes by {{ $value | humanizeDuration }}"
          description: "Check the host's time synchronization (NTP). At an offset of 60 seconds, the node stops being ready."
      - alert: KmsdClockJump
        expr: kmsd_cluster_clock_jump_seconds > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clocks have jumped by {{ $value | humanizeDuration }}, so deletion, expiration and rotation are paused"
          description: "Correct the clocks. If they are right, for example after the cluster was switched off, run kmsd resume."
      - alert: KmsdTimeAhead
        expr: kmsd_cluster_time_ahead_seconds > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster has dates that are {{ $value | humanizeDuration }} ahead of the clocks"
          description: "Correct the clocks. If they are right, run kmsd repair-time."
      - alert: KmsdFailure
        expr: kmsd_warnings_by_kind{level="failed"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reports the failure {{ $labels.kind }}"
          description: "Run kmsd doctor on the node, and follow its next step."
      - alert: KmsdWarning
        expr: kmsd_warnings > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} warnings"
          description: "Run kmsd status on the node to see them."
      - alert: KmsdReleasesDiffer
        expr: count(count by (version) (kmsd_build_info)) > 1
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "The nodes have been running different releases for a day"
          description: "Run kmsd members to see which nodes still need the upgrade."
      - alert: KmsdCustodyDiffers
        expr: count(count by (custody) (kmsd_api_custody_info)) > 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Only some nodes have api.custody: socket, so an administrator's access key can copy every key"
          description: "Run kmsd doctor to see which nodes have api.custody: network."
      - alert: KmsdNodeCertificateEnds
        expr: 0 < kmsd_cluster_certificate_expiry_timestamp_seconds < time() + 5 * 86400
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: "The cluster port certificate of {{ $labels.instance }} expires within five days"
          description: "Automatic renewal, which is due at least six days before expiry, has failed. Check the node's log."
      - alert: KmsdKMIPClientCertificateEnds
        expr: 0 < kmsd_kmip_client_certificate_expiry_timestamp_seconds < time() + 30 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the certificate of a KMIP client expires within 30 days"
          description: "The client then gets no keys, and a database does not start. kmsd status names it. Its account runs kmsd kmip client renew."
      - alert: KmsdCertificateEnds
        # The node decides: two weeks before the end, or later for a short-lived certificate.
        expr: kmsd_warnings_by_kind{kind="api-certificate"} > 0
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: "The API certificate of {{ $labels.instance }} expires soon"
          description: "Renew the files of tls.cert and tls.key. If kmsd issued the certificate, automatic renewal has failed: check the node's log."
