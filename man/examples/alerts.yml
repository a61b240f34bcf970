# Alert rules for Prometheus. They expect the job that scrapes the nodes to be named cmq, or after the Helm
# chart's headless Service. The labels namespace and job tell clusters apart.
groups:
  - name: cmq
    rules:
      - alert: CmqNoLeader
        expr: sum by (namespace, job) (cmq_leader) == 0 or sum by (namespace, job) (up{job=~"cmq|.*cmq.*-peers"}) == 0
          or (absent(cmq_leader) unless on () up{job=~"cmq|.*cmq.*-peers"} == 0)
        for: 10s
        labels: {severity: page}
        annotations:
          summary: There is no leader, so nothing can be sent or received. See cmq cluster status.
      - alert: CmqNodeDown
        expr: up{job=~"cmq|.*cmq.*-peers"} == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} is not responding. Another failure may stop the cluster."
      - alert: CmqNodeMissing
        expr: count by (namespace, job) (up{job=~"cmq|.*cmq.*-peers"}) < max by (namespace, job) (cmq_nodes)
        for: 5m
        annotations:
          summary: A node is not among the scrape targets; its pod may be pending. See cmq cluster status.
      - alert: CmqLinkBroken
        # The other end must report links, too. A node that is down, or that runs 0.5.0, does not.
        expr: cmq_link_seconds{state="down"} and on (namespace, job, to)
          label_replace(count by (namespace, job, from) (cmq_link_seconds), "to", "$1", "from", "(.+)")
        for: 2m
        annotations:
          summary: Node {{ $labels.from }} cannot connect to node {{ $labels.to }}, although both run. See cmq doctor.
      - alert: CmqCopyMissing
        expr: max by (namespace, job) (cmq_copies_in_sync) < count by (namespace, job) (up{job=~"cmq|.*cmq.*-peers"})
          unless on (namespace, job) cmq_spares
        for: 5m
        annotations:
          summary: At least one replica is not in sync.
      - alert: CmqShardDown
        expr: cmq_shard_serving == 0 or (max by (namespace, job) (cmq_shard) > 1 unless on (namespace, job) cmq_spares)
        for: 30s
        labels: {severity: page}
        annotations:
          summary: A shard is not serving, so its queues are unavailable. See cmq cluster status.
      - alert: CmqShardShort
        expr: sum by (namespace, job) (cmq_findings{finding="shard-short"}) > 0
        for: 15m
        annotations:
          summary: A shard lacks a replica, and there is no spare. See cmq doctor.
      - alert: CmqShardFull
        expr: sum by (namespace, job) (cmq_findings{finding="shard-full"}) > 0
        for: 15m
        annotations:
          summary: A shard is filling its disks, and has not split. See cmq doctor.
      - alert: CmqOutboxBacklog
        expr: sum by (namespace, job) (cmq_findings{finding="outbox-backlog"}) > 0
        for: 15m
        annotations:
          summary: Messages are waiting for queues in other shards. See cmq doctor.
      - alert: CmqReplicaDiffers
        expr: sum by (namespace, job) (cmq_findings{finding="replica-differs"}) > 0
        annotations:
          summary: A replica's state differs from the others'. See cmq doctor.
      - alert: CmqDiskLow
        expr: sum by (namespace, job) (cmq_findings{finding="disk-full"}) > 0
          or max by (namespace, job) (cmq_log_waits) == 1
        labels: {severity: page}
        annotations:
          summary: A node is refusing messages for lack of disk space. See cmq doctor.
      - alert: CmqFilesMissing
        expr: sum by (namespace, job) (cmq_findings{finding="files-missing"}) > 0
        labels: {severity: page}
        annotations:
          summary: A node has lost files, and may hold the last copy of messages. Do not stop it; see cmq doctor.
      - alert: CmqClusterChanged
        expr: sum by (namespace, job) (cmq_findings{finding="cluster-changed"}) > 0
        annotations:
          summary: A node started on other data than before; its volume may not be mounted. See cmq doctor.
      - alert: CmqDiskFills
        expr: predict_linear(cmq_disk_free_bytes[6h], 86400) < 0
        for: 30m
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day.
      - alert: CmqQueueNotServed
        expr: sum by (namespace, job) (cmq_findings{finding=~"no-consumer|consumers-behind"}) > 0
        for: 15m
        annotations:
          summary: Messages are waiting for consumers. See cmq doctor.
      - alert: CmqDeadLetters
        expr: sum by (namespace, job) (cmq_findings{finding="dead-letters"}) > 0
        annotations:
          summary: A dead-letter queue holds messages. See cmq doctor.
      - alert: CmqMessagesExpire
        expr: sum by (namespace, job) (cmq_findings{finding="messages-expire"}) > 0
        for: 5m
        annotations:
          summary: Messages will soon expire unless somebody acts. See cmq doctor.
      - alert: CmqMessagesDropped
        expr: sum by (namespace, job) (cmq_findings{finding="messages-dropped"}) > 0
        annotations:
          summary: Messages were dropped in the last hour. See cmq doctor.
      - alert: CmqNoProgress
        expr: sum by (namespace, job) (cmq_findings{finding="no-progress"}) > 0
        for: 15m
        annotations:
          summary: A message has been in flight, retried or undecided for too long. See cmq doctor.
      - alert: CmqRoomEnds
        expr: sum by (namespace, job, finding) (cmq_findings{finding=~"backlog-fills|many-tickets"}) > 0
        for: 15m
        annotations:
          summary: Half of the room for a backlog or for tickets is used ({{ $labels.finding }}). See cmq doctor.
      - alert: CmqRequestsRefused
        expr: sum by (namespace, job) (cmq_findings{finding="requests-refused"}) > 0
        annotations:
          summary: Requests were refused in the last hour, so a client may be locked out. See cmq doctor.
      - alert: CmqClockOff
        expr: abs(cmq_clock_error_seconds) > 1
        for: 5m
        annotations:
          summary: The clock of {{ $labels.instance }} is wrong, so clients may be refused.
      - alert: CmqCertificateEnds
        expr: sum by (namespace, job) (cmq_findings{finding="certificate-ends"}) > 0
        annotations:
          summary: A node's certificate expires within a week. See cmq doctor.
      - alert: CmqCaEnds
        expr: min by (namespace, job) (cmq_certificate_expires_seconds{certificate="ca"}) < 90 * 86400
        annotations:
          summary: The cluster's CA expires within 90 days. Replace it with cmq cluster rotate.
      - alert: CmqBackupOld
        # This one and the next need cmq backup --metrics-file.
        expr: time() - cmq_backup_timestamp_seconds > 26 * 3600
        annotations:
          summary: The last backup in {{ $labels.directory }} is more than 26 hours old.
      - alert: CmqBackupLags
        expr: time() - cmq_backup_follow_timestamp_seconds > 120
        for: 5m
        annotations:
          summary: The copy in {{ $labels.directory }} is more than two minutes behind. See the log of cmq backup --follow.
      - alert: CmqFinding
        # All findings that have no alert of their own.
        expr: sum by (namespace, job, finding) (cmq_findings{severity!="suggestion",
          finding!~"node-down|shard-down|shard-recovering|shard-short|shard-full|outbox-backlog|replica-differs",
          finding!~"disk-full|files-missing|cluster-changed|no-consumer|consumers-behind|dead-letters",
          finding!~"messages-expire|messages-dropped|no-progress|backlog-fills|many-tickets|requests-refused",
          finding!~"certificate-ends"}) > 0
        for: 10m
        annotations:
          summary: The broker reports {{ $labels.finding }}. See cmq doctor.
