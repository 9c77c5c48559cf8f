# Tests for "promtool test rules": each alert fires only for the affected node, and only after its
# pending period. Most tests have too few series to count as a node, so they ignore KmsdNoNodeFound.
rule_files: [kmsd.rules.yaml]
evaluation_interval: 1m
tests:
  - name: KmsdNodeDown
    interval: 1m
    input_series:
      - { series: 'up{job="kmsd", instance="kms1"}', values: 1x10 }
      - { series: 'up{job="kmsd", instance="kms2"}', values: 1 0x10 }
      - { series: 'up{job="other", instance="web"}', values: 0x10 }
    promql_expr_test:
      - { eval_time: 2m, expr: &firing 'group by (alertname, instance) (ALERTS{alertstate="firing", alertname!="KmsdNoNodeFound"})' }
      - { eval_time: 3m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdNodeDown", instance="kms2"}', value: 1 }] }
  - name: KmsdNoNodeFound after the targets vanish, until one returns
    interval: 1m
    input_series:
      - { series: 'up{job="kmsd", instance="kms1"}', values: 1 stale _x8 1 }
      - { series: 'kmsd_build_info{job="kmsd", instance="kms1"}', values: 1 stale _x8 1 }
      - { series: 'up{job="other", instance="web"}', values: 1x10 }
    promql_expr_test:
      - { eval_time: 5m, expr: &all 'group by (alertname, severity) (ALERTS{alertstate="firing"})' }
      - { eval_time: 6m, expr: *all, exp_samples: [{ labels: '{alertname="KmsdNoNodeFound", severity="critical"}', value: 1 }] }
      - { eval_time: 10m, expr: *all }
  - name: KmsdNoNodeFound with another job name, only once those nodes are gone
    interval: 1m
    input_series:
      - { series: 'up{job="kubernetes-pods", instance="kms1"}', values: 1x9 0x10 }
      - { series: 'kmsd_build_info{job="kubernetes-pods", instance="kms1"}', values: 1x9 stale }
    promql_expr_test:
      - { eval_time: 9m, expr: *all }
      - { eval_time: 15m, expr: *all, exp_samples: [{ labels: '{alertname="KmsdNoNodeFound", severity="critical"}', value: 1 }] }
  - name: KmsdNoNodeFound leaves unreachable targets to KmsdNodeDown
    interval: 1m
    input_series:
      - { series: 'up{job="kmsd", instance="kms1"}', values: 0x10 }
    promql_expr_test:
      - { eval_time: 10m, expr: *all, exp_samples: [{ labels: '{alertname="KmsdNodeDown", severity="critical"}', value: 1 }] }
  - name: KmsdNodeNotReady
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_ready{instance="kms1"}', values: 1x10 }
      - { series: 'kmsd_cluster_ready{instance="kms2"}', values: 1 0x10 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdNodeNotReady", instance="kms2"}', value: 1 }] }
  - name: KmsdNoFailureTolerated
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_failure_tolerance{instance="kms1"}', values: -1x10 }
      - { series: 'kmsd_cluster_failure_tolerance{instance="kms2"}', values: 1 0x10 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdNoFailureTolerated", instance="kms2"}', value: 1 }] }
  - name: KmsdNonVoterWithoutLease
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_non_voter{instance="kms1"}', values: 0x10 }
      - { series: 'kmsd_cluster_lease_seconds{instance="kms1"}', values: 0x10 }
      - { series: 'kmsd_cluster_non_voter{instance="kms2"}', values: 1x10 }
      - { series: 'kmsd_cluster_lease_seconds{instance="kms2"}', values: 1 0x10 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdNonVoterWithoutLease", instance="kms2"}', value: 1 }] }
  - name: KmsdStaleReads
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_stale_reads_seconds{instance="kms1"}', values: 0x10 }
      - { series: 'kmsd_cluster_stale_reads_seconds{instance="kms2"}', values: 0 3600-60x10 }
    promql_expr_test:
      - { eval_time: 0m, expr: *firing }
      - { eval_time: 1m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdStaleReads", instance="kms2"}', value: 1 }] }
  - name: KmsdCallsFail
    interval: 1m
    input_series:
      - { series: 'kmsd_http_requests_total{instance="kms1", operation="Decrypt", code="OK"}', values: 0+990x20 }
      - { series: 'kmsd_http_requests_total{instance="kms1", operation="Decrypt", code="KMSInternalException"}', values: 0+9x20 }
      - { series: 'kmsd_http_requests_total{instance="kms1", operation="Decrypt", code="AccessDeniedException"}', values: 0+99x20 }
      - { series: 'kmsd_http_requests_total{instance="kms2", operation="Decrypt", code="OK"}', values: 0+900x20 }
      - { series: 'kmsd_http_requests_total{instance="kms2", operation="Decrypt", code="ServiceUnavailableException"}', values: 0+100x20 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdCallsFail", instance="kms2"}', value: 1 }] }
  - name: KmsdOverloaded
    interval: 1m
    input_series:
      - { series: 'kmsd_admission_refused_total{instance="kms1", pool="read"}', values: 5x20 }
      - { series: 'kmsd_admission_refused_total{instance="kms2", pool="read"}', values: 0+60x20 }
    promql_expr_test:
      - { eval_time: 10m, expr: *firing }
      - { eval_time: 11m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdOverloaded", instance="kms2"}', value: 1 }] }
  - name: KmsdAuditLogFailed
    interval: 1m
    input_series:
      - { series: 'kmsd_audit_unhealthy{instance="kms1"}', values: 0x10 }
      - { series: 'kmsd_audit_unhealthy{instance="kms2"}', values: 0 1x10 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdAuditLogFailed", instance="kms2"}', value: 1 }] }
  - name: KmsdAuditRecordsLost
    interval: 1m
    input_series:
      - { series: 'kmsd_audit_lost_records_total{instance="kms1"}', values: 7x10 }
      - { series: 'kmsd_audit_lost_records_total{instance="kms2"}', values: 0 0 41x10 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdAuditRecordsLost", instance="kms2"}', value: 1 }] }
  - name: KmsdAuditCopiesLate
    interval: 1m
    input_series:
      - { series: 'kmsd_audit_copies_late_seconds{instance="kms1"}', values: 10x90 }
      - { series: 'kmsd_audit_copies_late_seconds{instance="kms2"}', values: 0+60x90 }
    promql_expr_test:
      - { eval_time: 70m, expr: *firing }
      - { eval_time: 71m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdAuditCopiesLate", instance="kms2"}', value: 1 }] }
  - name: KmsdAuditTargetLags
    interval: 1m
    input_series:
      - { series: 'kmsd_audit_target_lag_seconds{instance="kms1", target="bucket"}', values: 0+60x5 0+60x5 0+60x5 0+60x5 }
      - { series: 'kmsd_audit_target_lag_seconds{instance="kms2", target="syslog"}', values: 0 901+60x20 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdAuditTargetLags", instance="kms2"}', value: 1 }] }
  - name: KmsdAuditTargetFails
    interval: 1m
    input_series:
      - { series: 'kmsd_audit_target_failures_total{instance="kms1", target="syslog"}', values: 0 3x20 }
      - { series: 'kmsd_audit_target_failures_total{instance="kms2", target="syslog"}', values: 0+6x20 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdAuditTargetFails", instance="kms2"}', value: 1 }] }
  - name: KmsdDiskLow
    interval: 1m
    input_series:
      - { series: 'kmsd_volume_size_bytes{instance="kms1", volume="data"}', values: 1000x10 }
      - { series: 'kmsd_volume_size_bytes{instance="kms2", volume="data"}', values: 1000x10 }
      - { series: 'kmsd_volume_free_bytes{instance="kms1", volume="data"}', values: 100x10 }
      - { series: 'kmsd_volume_free_bytes{instance="kms2", volume="data"}', values: 100 99x10 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdDiskLow", instance="kms2"}', value: 1 }] }
  - name: KmsdDiskFullSoon
    interval: 1m
    input_series:
      - { series: 'kmsd_volume_full_in_seconds{instance="kms1", volume="audit"}', values: 9999999x70 }
      - { series: 'kmsd_volume_full_in_seconds{instance="kms2", volume="audit"}', values: 2592000 2591999x70 }
    promql_expr_test:
      - { eval_time: 60m, expr: *firing }
      - { eval_time: 61m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdDiskFullSoon", instance="kms2"}', value: 1 }] }
  - name: KmsdSnapshotsFail
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_snapshots_failing_seconds{instance="kms1"}', values: 0x20 }
      - { series: 'kmsd_cluster_snapshots_failing_seconds{instance="kms2"}', values: 0+60x20 }
    promql_expr_test:
      - { eval_time: 10m, expr: *firing }
      - { eval_time: 11m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdSnapshotsFail", instance="kms2"}', value: 1 }] }
  - name: KmsdHistoryForked
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_foreign_copies{instance="kms1"}', values: 0 1 0 0 }
      - { series: 'kmsd_cluster_foreign_copies{instance="kms2"}', values: 0 1 1 1 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdHistoryForked", instance="kms2"}', value: 1 }] }
  - name: KmsdDestroyedSecretsRemain
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_destroyed_secrets_on_disk_seconds{instance="kms1"}', values: 3600x2 }
      - { series: 'kmsd_cluster_destroyed_secrets_on_disk_seconds{instance="kms2"}', values: 86400 86401 }
    promql_expr_test:
      - { eval_time: 0m, expr: *firing }
      - { eval_time: 1m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdDestroyedSecretsRemain", instance="kms2"}', value: 1 }] }
  - name: KmsdRootKeyWaits
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_root_key_rotation_seconds{instance="kms1"}', values: 0x2 }
      - { series: 'kmsd_cluster_root_key_rotation_seconds{instance="kms2"}', values: 86400 86401 }
    promql_expr_test:
      - { eval_time: 0m, expr: *firing }
      - { eval_time: 1m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdRootKeyWaits", instance="kms2"}', value: 1 }] }
  - name: KmsdBackupOld
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_last_backup_timestamp_seconds{instance="kms1"}', values: 0x70 }
      - { series: 'kmsd_cluster_last_backup_timestamp_seconds{instance="kms2"}', values: -172740x70 }
    promql_expr_test:
      - { eval_time: 61m, expr: *firing }
      - { eval_time: 62m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdBackupOld", instance="kms2"}', value: 1 }] }
  - name: KmsdBackupRecipientAdded, also after the nodes are gone
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_backup_recipient_added_index{instance="kms1"}', values: 0x4 70 stale }
      - { series: 'kmsd_cluster_backup_recipient_added_index{instance="kms2"}', values: 0x4 stale }
    promql_expr_test:
      - { eval_time: 4m, expr: *firing }
      - { eval_time: 5m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdBackupRecipientAdded"}', value: 1 }] }
      - { eval_time: 60m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdBackupRecipientAdded"}', value: 1 }] }
      - { eval_time: 66m, expr: *firing }
  - name: KmsdBackupRecipientAdded, if the change is between a restart and the next scrape
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_backup_recipient_added_index{instance="kms1"}', values: 70x4 stale _x4 90x5 }
    promql_expr_test:
      - { eval_time: 9m, expr: *firing }
      - { eval_time: 10m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdBackupRecipientAdded"}', value: 1 }] }
  - name: KmsdBackupRecipientAdded, but not for a restart of all nodes or for a new node
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_backup_recipient_added_index{instance="kms1"}', values: 70x4 stale _x4 70x20 }
      - { series: 'kmsd_cluster_backup_recipient_added_index{instance="kms2"}', values: 70x4 stale _x9 70x15 }
      - { series: 'kmsd_cluster_backup_recipient_added_index{instance="kms3"}', values: _x20 70x10 }
    promql_expr_test:
      - { eval_time: 30m, expr: 'count_over_time(ALERTS{alertname!="KmsdNoNodeFound"}[30m])' }
  - name: KmsdCustodyDiffers, once a node has joined with network custody
    interval: 1m
    input_series:
      - { series: 'kmsd_api_custody_info{instance="kms1",custody="socket"}', values: 1x100 }
      - { series: 'kmsd_api_custody_info{instance="kms2",custody="socket"}', values: 1x100 }
      - { series: 'kmsd_api_custody_info{instance="kms3",custody="network"}', values: _x40 1x60 }
    promql_expr_test:
      - { eval_time: 69m, expr: *firing }
      - { eval_time: 70m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdCustodyDiffers"}', value: 1 }] }
  - name: KmsdKeysNotBackedUp
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_unbacked_key_materials{instance="kms1"}', values: 3x5 0x40 }
      - { series: 'kmsd_cluster_unbacked_key_materials{instance="kms2"}', values: 0 1x40 }
    promql_expr_test:
      - { eval_time: 30m, expr: *firing }
      - { eval_time: 31m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdKeysNotBackedUp", instance="kms2"}', value: 1 }] }
  - name: KmsdSecretRotationFailing
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_failing_secret_rotations{instance="kms1"}', values: 0 2x40 }
    promql_expr_test:
      - { eval_time: 30m, expr: *firing }
      - { eval_time: 31m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdSecretRotationFailing"}', value: 1 }] }
  - name: KmsdValuesNotBackedUp
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_unbacked_values{instance="kms1"}', values: 3x70 }
      - { series: 'kmsd_cluster_last_backup_timestamp_seconds{instance="kms1"}', values: 0+60x70 }
      - { series: 'kmsd_cluster_unbacked_values{instance="kms2"}', values: 1x70 }
      - { series: 'kmsd_cluster_last_backup_timestamp_seconds{instance="kms2"}', values: 0x70 }
    promql_expr_test:
      - { eval_time: 60m, expr: *firing }
      - { eval_time: 61m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdValuesNotBackedUp", instance="kms2"}', value: 1 }] }
  - name: KmsdClockWrong
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_clock_offset_seconds{instance="kms1"}', values: 1x10 }
      - { series: 'kmsd_cluster_clock_offset_seconds{instance="kms2"}', values: 0 -1.5x10 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdClockWrong", instance="kms2"}', value: 1 }] }
  - name: KmsdClockJump
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_clock_jump_seconds{instance="kms1"}', values: 0 90000x10 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdClockJump", instance="kms1"}', value: 1 }] }
  - name: KmsdTimeAhead
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_time_ahead_seconds{instance="kms1"}', values: 300 90000x10 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdTimeAhead", instance="kms1"}', value: 1 }] }
  - name: KmsdFailure
    interval: 1m
    input_series:
      - { series: 'kmsd_warnings_by_kind{instance="kms1", kind="paused", level="warning"}', values: 1x3 }
      - { series: 'kmsd_warnings_by_kind{instance="kms2", kind="paused", level="warning"}', values: 1x3 }
      - { series: 'kmsd_warnings_by_kind{instance="kms2", kind="two-clusters", level="failed"}', values: 0 1 1 1 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdFailure", instance="kms2"}', value: 1 }] }
  - name: KmsdKeyQuotaNearlyFull from 80%, once for the cluster, until the quota is raised
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_keys_per_region{instance="kms1"}', values: 79999x9 80000x20 }
      - { series: 'kmsd_cluster_keys_per_region{instance="kms2"}', values: 79999x9 80000x20 }
      - { series: 'kmsd_cluster_keys_per_region_limit{instance="kms1"}', values: 100000x19 200000x10 }
      - { series: 'kmsd_cluster_keys_per_region_limit{instance="kms2"}', values: 100000x19 200000x10 }
    promql_expr_test:
      - { eval_time: 14m, expr: *firing }
      - { eval_time: 15m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdKeyQuotaNearlyFull"}', value: 1 }] }
      - { eval_time: 20m, expr: *firing }
  - name: KmsdWarning
    interval: 1m
    input_series:
      - { series: 'kmsd_warnings{instance="kms1"}', values: 0x70 }
      - { series: 'kmsd_warnings{instance="kms2"}', values: 0 1x70 }
    promql_expr_test:
      - { eval_time: 60m, expr: *firing }
      - { eval_time: 61m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdWarning", instance="kms2"}', value: 1 }] }
  - name: KmsdReleasesDiffer
    interval: 1m
    input_series:
      - { series: 'kmsd_build_info{instance="kms1", version="v1"}', values: 1x1600 }
      - { series: 'kmsd_build_info{instance="kms2", version="v1"}', values: 1x10 _x1600 }
      - { series: 'kmsd_build_info{instance="kms2", version="v2"}', values: _x10 1x1600 }
    promql_expr_test:
      - { eval_time: 24h, expr: *firing }
      - { eval_time: 24h11m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdReleasesDiffer"}', value: 1 }] }
  - name: KmsdNodeCertificateEnds
    interval: 1m
    input_series:
      - { series: 'kmsd_cluster_certificate_expiry_timestamp_seconds{instance="kms1"}', values: 0x70 }
      - { series: 'kmsd_cluster_certificate_expiry_timestamp_seconds{instance="kms2"}', values: 432060x70 }
    promql_expr_test:
      - { eval_time: 61m, expr: *firing }
      - { eval_time: 62m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdNodeCertificateEnds", instance="kms2"}', value: 1 }] }
  - name: KmsdKMIPClientCertificateEnds
    interval: 1m
    input_series:
      - { series: 'kmsd_kmip_client_certificate_expiry_timestamp_seconds{instance="kms1"}', values: 0x70 }
      - { series: 'kmsd_kmip_client_certificate_expiry_timestamp_seconds{instance="kms2"}', values: 2592060x70 }
    promql_expr_test:
      - { eval_time: 61m, expr: *firing }
      - { eval_time: 62m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdKMIPClientCertificateEnds", instance="kms2"}', value: 1 }] }
  - name: KmsdCertificateEnds
    interval: 1m
    input_series:
      # kms1 has a short-lived certificate with three days left, and kms3 an intermediate that ends first.
      - { series: 'kmsd_api_certificate_expiry_timestamp_seconds{instance="kms1"}', values: 259200x70 }
      - { series: 'kmsd_warnings_by_kind{instance="kms2", kind="api-certificate", level="warning"}', values: _ _ 1x70 }
      - { series: 'kmsd_warnings_by_kind{instance="kms3", kind="certificate-chain", level="warning"}', values: 1x70 }
    promql_expr_test:
      - { eval_time: 61m, expr: *firing }
      - { eval_time: 62m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdCertificateEnds", instance="kms2"}', value: 1 }] }
  - name: KmsdCallsFail with InternalServiceError
    interval: 1m
    input_series:
      - { series: 'kmsd_http_requests_total{instance="kms1", code="InternalServiceError"}', values: 0+10x20 }
    promql_expr_test:
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdCallsFail", instance="kms1"}', value: 1 }] }
  - name: KmsdCallsFail with InternalServerError
    interval: 1m
    input_series:
      - { series: 'kmsd_http_requests_total{instance="kms1", code="InternalServerError"}', values: 0+10x20 }
    promql_expr_test:
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdCallsFail", instance="kms1"}', value: 1 }] }
  - name: KmsdWritesFail
    interval: 1m
    input_series:
      - { series: 'kmsd_http_requests_total{instance="kms1", code="OK"}', values: 0+90000x40 }
      - { series: 'kmsd_cluster_proposals_total{instance="kms1", result="applied"}', values: 0+1x20 20x20 }
      - { series: 'kmsd_cluster_proposals_total{instance="kms1", result="unknown"}', values: 0 9x19 10+1x20 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 7m, expr: *firing }
      - { eval_time: 20m, expr: *firing }
      - { eval_time: 30m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdWritesFail"}', value: 1 }] }
  - name: KmsdRaftStalled
    interval: 1m
    input_series:
      - { series: 'kmsd_raft_stalled_seconds{instance="kms1"}', values: 0 15 0x10 }
      - { series: 'kmsd_raft_stalled_seconds{instance="kms2"}', values: 0 15 0 15 0 15 0 }
    promql_expr_test:
      - { eval_time: 3m, expr: *firing }
      - { eval_time: 4m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdRaftStalled", instance="kms2"}', value: 1 }] }
  - name: KmsdSealFailing
    interval: 1m
    input_series:
      - { series: 'kmsd_seal_failing{instance="kms1"}', values: 0 1 0x10 }
      - { series: 'kmsd_seal_failing{instance="kms2"}', values: 0 1x10 }
    promql_expr_test:
      - { eval_time: 5m, expr: *firing }
      - { eval_time: 6m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdSealFailing", instance="kms2"}', value: 1 }] }
  - name: KmsdUsedKeyDeletionScheduled
    interval: 1m
    input_series:
      - { series: 'kmsd_deadline_scheduled_timestamp_seconds{instance="kms1", kind="key_deletion"}', values: 0 60x70 }
    promql_expr_test:
      - { eval_time: 0m, expr: *firing }
      - { eval_time: 1m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdUsedKeyDeletionScheduled"}', value: 1 }] }
      - { eval_time: 62m, expr: *firing }
  - name: KmsdUsedKeyDeletionNear
    interval: 1m
    input_series:
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms1", kind="key_deletion"}', values: 0x10 }
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms2", kind="key_deletion"}', values: 259290x3 0 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdUsedKeyDeletionNear"}', value: 1 }] }
      - { eval_time: 4m, expr: *firing }
  - name: KmsdUsedSecretDeletionNear
    interval: 1m
    input_series:
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms1", kind="secret_deletion"}', values: 0x10 }
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms2", kind="secret_deletion"}', values: 259290x3 0 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdUsedSecretDeletionNear"}', value: 1 }] }
      - { eval_time: 4m, expr: *firing }
  - name: KmsdKeyMaterialExpires
    interval: 1m
    input_series:
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms1", kind="material_expiry"}', values: 0x10 }
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms2", kind="material_expiry"}', values: 2592090x3 0 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdKeyMaterialExpires"}', value: 1 }] }
      - { eval_time: 4m, expr: *firing }
  - name: KmsdKeyMaterialExpiryNear
    interval: 1m
    input_series:
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms1", kind="material_expiry"}', values: 0x10 }
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms2", kind="material_expiry"}', values: 259290x3 0 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdKeyMaterialExpires"}', value: 1 }] }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdKeyMaterialExpiryNear"}', value: 1 }, { labels: '{alertname="KmsdKeyMaterialExpires"}', value: 1 }] }
      - { eval_time: 4m, expr: *firing }
  - name: KmsdParameterExpiryNear
    interval: 1m
    input_series:
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms1", kind="parameter_expiry"}', values: 0x10 }
      - { series: 'kmsd_deadline_due_timestamp_seconds{instance="kms2", kind="parameter_expiry"}', values: 259290x3 0 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdParameterExpiryNear"}', value: 1 }] }
      - { eval_time: 4m, expr: *firing }
  - name: KmsdDeletedKeyCalled
    interval: 1m
    input_series:
      - { series: 'kmsd_deadline_refused_calls_total{instance="kms1", kind="key_deletion"}', values: 0 0 1x20 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdDeletedKeyCalled"}', value: 1 }] }
      - { eval_time: 18m, expr: *firing }
  - name: KmsdKeyWithoutMaterialCalled
    interval: 1m
    input_series:
      - { series: 'kmsd_deadline_refused_calls_total{instance="kms1", kind="material_missing"}', values: 0 0 1x20 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdKeyWithoutMaterialCalled"}', value: 1 }] }
      - { eval_time: 18m, expr: *firing }
  - name: KmsdDeletedSecretCalled
    interval: 1m
    input_series:
      - { series: 'kmsd_deadline_refused_calls_total{instance="kms1", kind="secret_deletion"}', values: 0 0 1x20 }
    promql_expr_test:
      - { eval_time: 1m, expr: *firing }
      - { eval_time: 2m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdDeletedSecretCalled"}', value: 1 }] }
      - { eval_time: 18m, expr: *firing }
  - name: KmsdRotationOverdue
    interval: 1m
    input_series:
      - { series: 'kmsd_deadlines{instance="kms1", kind="key_rotation"}', values: 0 1x40 }
      - { series: 'kmsd_deadlines{instance="kms1", kind="secret_rotation"}', values: 1x5 0x35 }
      - { series: 'kmsd_cluster_failing_secret_rotations{instance="kms1"}', values: 1x5 0x35 }
    promql_expr_test:
      - { eval_time: 30m, expr: *firing }
      - { eval_time: 31m, expr: *firing, exp_samples: [{ labels: '{alertname="KmsdRotationOverdue"}', value: 1 }] }
