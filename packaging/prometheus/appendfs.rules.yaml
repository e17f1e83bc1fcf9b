# Alerts for Prometheus. The scrape job is called "appendfs" and has the HTTP ports of
# every master (9401) and of every chunkserver (9411) as its targets.
groups:
  - name: appendfs
    rules:
      # Only masters have the metric.
      - alert: AppendfsProcessDown
        expr: up{job="appendfs"} == 0 and on(instance) last_over_time(appendfs_master_leads[1w])
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "master {{ $labels.instance }} is not responding"
          description: "Without a leader, metadata operations (create, rename, open) block. Open files keep working."

      # A starting chunkserver scans all its chunks before it responds.
      - alert: AppendfsProcessDown
        expr: up{job="appendfs"} == 0 unless on(instance) last_over_time(appendfs_master_leads[1w])
        for: 10m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: "A chunk stays available while two of its three chunkservers are running."

      - alert: AppendfsNoLeader
        expr: max by (cluster) (appendfs_master_leads) == 0
        for: 10s
        labels:
          severity: page
        annotations:
          summary: "the masters have no leader"
          description: "Metadata operations block. Open files stay writable until their current chunk fills. A quorum (majority) of the masters must be running and able to reach each other: `appendfs admin masters` shows which are down."

      - alert: AppendfsMasterAway
        expr: appendfs_member_up == 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "master {{ $labels.address }} is down"
          description: "A quorum needs two of three masters. Restart this master, or replace it: `appendfs-master --join`, then `appendfs admin masters remove {{ $labels.address }}`."

      - alert: AppendfsMasterBehind
        expr: appendfs_member_behind_changes > 1000 and appendfs_member_up == 1
        for: 10s
        labels:
          severity: warn
        annotations:
          summary: "master {{ $labels.address }} is {{ $value }} changes behind"
          description: "The master has just started, or its disk, CPU or network is too slow to keep up. A failover to it would be delayed."

      - alert: AppendfsLeaderChanges
        expr: max by (cluster) (appendfs_master_leader_changes) >= 3
        labels:
          severity: warn
        annotations:
          summary: "the leader changed {{ $value }} times in an hour"
          description: "Unless the masters were restarted, one has an overloaded disk or CPU, or the network between them is losing packets."

      - alert: AppendfsMasterDiskSlow
        expr: appendfs_member_sync_seconds > 0.1 and appendfs_member_up == 1
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "log syncs on master {{ $labels.address }} take {{ $value | humanizeDuration }}"
          description: "Every metadata change waits for the second fastest of three masters. Put the metadata on a dedicated disk."

      - alert: AppendfsMasterDiskFull
        expr: appendfs_member_disk_full == 1 and appendfs_member_up == 1
        for: 1m
        labels:
          severity: warn
        annotations:
          summary: "the disk of master {{ $labels.address }} is full"
          description: "Free some space. Until then the master cannot become the leader, and it exits if its log cannot be written."

      - alert: AppendfsMasterRolledBack
        expr: appendfs_member_rolled_back == 1
        labels:
          severity: warn
        annotations:
          summary: "master {{ $labels.address }} is refused because its data directory is an old copy"
          description: "It does not vote or count for a quorum. Start it with its newest data directory, or with an empty directory and --join."

      - alert: AppendfsMasterTablesDiffer
        expr: appendfs_member_tables_differ == 1
        labels:
          severity: warn
        annotations:
          summary: "the metadata of master {{ $labels.address }} differs from that of the other masters"
          description: "The master copies the metadata from the others. Check its machine for bad memory. If this recurs, report it as an AppendFS bug."

      - alert: AppendfsClusterCritical
        expr: appendfs_cluster_health{health="critical"} == 1
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "the cluster's health is critical"
          description: "Appends or reads fail: fewer than two chunkservers are reachable and have free space, chunks have too few live replicas, or the master was rolled back. `appendfs admin status` shows the cause."

      - alert: AppendfsReplicasQuarantined
        expr: appendfs_cluster_quarantined_bytes > 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "chunkservers have quarantined replicas that are not in the metadata"
          description: "They are deleted after the period of the setting quarantine-keep. Check before then that no file is missing: `appendfs admin events --kind replicas-quarantined`. A few bytes are normal after a chunkserver has crashed."

      - alert: AppendfsArchiveBehind
        expr: appendfs_archive_behind == 1
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "metadata or file data is not being copied to the bucket"
          description: "`appendfs archive status` shows the cause, and the age of the newest backup."

      - alert: AppendfsExpiryBlocked
        expr: appendfs_expiry_blocked_rules > 0
        for: 30m
        labels:
          severity: warn
        annotations:
          summary: "a directory stays above the size limit of its expiry rule"
          description: "Its remaining files are open or retained. `appendfs expire` shows the directory."

      - alert: AppendfsExpiryPaused
        expr: appendfs_expiry_paused_rules > 0
        for: 30m
        labels:
          severity: warn
        annotations:
          summary: "expiry waits for an operator after a restore or a clock jump"
          description: "Check the rules with `appendfs expire` and the leader's clock, then run `appendfs expire --resume`."

      - alert: AppendfsRotationStopped
        expr: appendfs_rotation_blocked_logs + appendfs_rotation_paused_rules > 0
        for: 30m
        labels:
          severity: warn
        annotations:
          summary: "logs are due for rotation, and keep growing"
          description: "`appendfs rotate` shows the directory, the cause and the remedy."

      - alert: AppendfsClusterDegraded
        expr: appendfs_cluster_health{health="degraded"} == 1
        for: 1h
        labels:
          severity: warn
        annotations:
          summary: "the cluster has been degraded for an hour"
          description: "`appendfs admin status` shows the cause. This also covers problems without an alert of their own, such as the use of a retired key or a certificate that is about to expire."

      - alert: AppendfsServerLost
        expr: appendfs_server_up == 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "chunkserver {{ $labels.server }} ({{ $labels.address }}) is down"
          description: "Its chunks are re-replicated to other chunkservers. Restart it, or move it to another host. Its replicas are checked when it returns."

      - alert: AppendfsServerUnreachable
        expr: appendfs_server_reached == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "the master cannot reach chunkserver {{ $labels.server }} ({{ $labels.address }})"
          description: "Its heartbeats arrive, but it gets no new chunks. With two such servers, appends can fail. Check from the master's machine that its host name resolves and its port is open."

      - alert: AppendfsServerSlow
        expr: appendfs_server_slow == 1
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "chunkserver {{ $labels.server }} ({{ $labels.address }}) is much slower than the others"
          description: "It is not used as a primary, so appends continue at their usual speed unless another server fails. Check its machine for swapping, CPU limits and packet loss."

      - alert: AppendfsCompressionBehind
        expr: appendfs_compression_backlog_bytes > 10 * 2^30 and appendfs_compression_backlog_bytes > 1.05 * (appendfs_compression_backlog_bytes offset 1h)
        for: 2h
        labels:
          severity: warn
        annotations:
          summary: "the compression backlog of {{ $labels.instance }} keeps growing, and is {{ $value | humanize1024 }}B"
          description: "Data arrives faster than this chunkserver can compress it, so its disks fill sooner. Lower the zstd level with `appendfs compress`, or add cores or chunkservers."

      - alert: AppendfsUnderReplicated
        expr: appendfs_cluster_under_replicated_chunks > 0
        for: 30m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} chunks have had fewer than three good replicas for half an hour"
          description: "Re-replication is not making progress. Check for too few chunkservers, full disks or a slow disk."

      - alert: AppendfsChunksAtRisk
        expr: appendfs_cluster_at_risk_chunks > 0
        for: 10m
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} chunks have had one good replica for ten minutes"
          description: "One more disk failure may lose data. Restart the chunkservers that are down, and do not stop any other."

      - alert: AppendfsChunksLost
        expr: appendfs_cluster_lost_chunks > 0 and appendfs_cluster_safe_mode == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} chunks have no good replica on a live server"
          description: "They cannot be read until a server that has them is back. `appendfs admin fsck` lists the servers, and the files to remove if those servers are permanently lost."

      - alert: AppendfsRecoveryStuck
        expr: appendfs_cluster_stuck_recoveries > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} files cannot be appended to"
          description: "Two of the three servers of their last chunks are not responding. Restart one of them. If that is impossible, see `appendfs admin force-seal`."

      - alert: AppendfsDamagedReplicas
        expr: appendfs_cluster_damaged_replicas > 0
        for: 15m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} replicas are damaged"
          description: "They are re-replicated from good replicas. If this recurs, suspect the disk; `appendfs admin servers` lists the disks."

      - alert: AppendfsScrubFoundDamage
        expr: increase(appendfs_scrub_damaged_replicas_total[1d]) > 0
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.directory }} of {{ $labels.instance }} had damaged replicas"
          description: "They are re-replicated from good replicas. A disk that damages more than a few in a year is about to fail: replace it."

      - alert: AppendfsScrubLate
        expr: >-
          time() - appendfs_scrub_checked_timestamp_seconds > on(instance) group_left() 2 * appendfs_scrub_period_seconds
          and on(instance) appendfs_scrub_period_seconds > 0
        for: 1h
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.directory }} of {{ $labels.instance }} has not been fully scrubbed for {{ $value | humanizeDuration }}"
          description: "Corruption may go undetected. The disk is too slow or too busy to finish within the scrub period. `appendfs admin scrub` shows the progress; --scrub-rate and --scrub-period set the speed."

      - alert: AppendfsDiskFailed
        expr: appendfs_disk_failed == 1
        labels:
          severity: warn
        annotations:
          summary: "disk {{ $labels.directory }} of {{ $labels.instance }} has failed"
          description: "A write, a sync or a read failed. Its chunks are re-replicated elsewhere. Replace the disk and start the server with an empty directory in its place."

      - alert: AppendfsDiskSlow
        expr: >-
          histogram_quantile(0.99, rate(appendfs_store_commit_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warn
        annotations:
          summary: "the 99th percentile sync latency of {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: "Appends wait for the faster two of three replicas, so one slow disk has little effect, but two slow down appends."

      - alert: AppendfsUsableSpaceLow
        expr: appendfs_cluster_usable_available_bytes < 0.1 * appendfs_cluster_usable_capacity_bytes
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "the cluster has {{ $value | humanize1024 }}B of usable space left"
          description: "Remove old logs or add disks or servers. `appendfs admin disks` shows which disks lack bytes or inodes. Below 5 % the trash is purged early."

      - alert: AppendfsSpaceLow
        expr: appendfs_disk_available_bytes < 0.1 * appendfs_disk_capacity_bytes and appendfs_disk_failed == 0
        for: 15m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.directory }} of {{ $labels.instance }} has {{ $value | humanize1024 }}B left"
          description: "Remove old logs or add disks or servers. A full disk takes no new chunks."

      - alert: AppendfsSafeMode
        expr: appendfs_cluster_safe_mode == 1
        for: 10m
        labels:
          severity: warn
        annotations:
          summary: "the master has been in safe mode for ten minutes"
          description: "A chunkserver has not finished its chunk report, and nothing is repaired or deleted until it does. `appendfs admin safe-mode` shows which one."

      - alert: AppendfsHostsSilent
        expr: appendfs_spools{state="silent"} > 0
        for: 10m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} spools have stopped reporting, and their lines may be missing"
          description: "The hosts include {{ range printf `appendfs_spools_host_bytes{state='silent',instance=%q}` $labels.instance | query }}{{ .Labels.host }}, {{ end }}and `appendfs admin sessions --undelivered` lists all. If they are gone, run `appendfs admin sessions dismiss --all`."

      - alert: AppendfsHostsStuck
        expr: appendfs_spools{state="stuck"} > 0
        for: 10m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} spools cannot deliver their lines"
          description: "The hosts include {{ range printf `appendfs_spools_host_bytes{state='stuck',instance=%q}` $labels.instance | query }}{{ .Labels.host }}, {{ end }}and `appendfs admin sessions --undelivered` lists all. `appendfs mount-stats` on a host shows the cause."

      - alert: AppendfsSpoolFull
        expr: appendfs_mount_spooled_bytes > 0.8 * appendfs_mount_spool_limit_bytes
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "the spool of {{ $labels.instance }} is nearly full, with {{ $value | humanize1024 }}B"
          description: "Once the spool is full, writers on that host block. Check the cluster with `appendfs admin status`. If it is healthy, it is out of space or a quota is exceeded."

      - alert: AppendfsSpoolRefused
        expr: appendfs_mount_spool_refused_files > 0
        for: 30s
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} has spooled records that could not be appended to their files"
          description: "The files were removed or sealed while the records were spooled. They are in refused/ in that host's spool directory: append them where they belong, except those that a rotated or restored file already has, then remove them."

      - alert: AppendfsSpoolStuck
        expr: appendfs_mount_spooled_seconds > 3600
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} still has records that were spooled {{ $value | humanizeDuration }} ago"
          description: "The only copy is on that host's disk. The cluster is down or out of space, or a quota is exceeded."
