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
          summary: "master {{ $labels.instance }} does not answer"
          description: "Nothing can be created, renamed or opened for the first time while no master leads; files that are open go on."

      # One that starts looks at all its chunks before it answers.
      - alert: AppendfsProcessDown
        expr: up{job="appendfs"} == 0 unless on(instance) last_over_time(appendfs_master_leads[1w])
        for: 10m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Of three chunkservers one may be away."

      - alert: AppendfsNoLeader
        expr: max by (cluster) (appendfs_master_leads) == 0
        for: 10s
        labels:
          severity: page
        annotations:
          summary: "no master leads"
          description: "Names wait; files that are open go on until a chunk is full. A majority of the masters must run and reach each other: `appendfs admin masters` says who is away."

      - alert: AppendfsMasterAway
        expr: appendfs_member_up == 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "master {{ $labels.address }} is away"
          description: "Of three masters two must run. Start it again, or put another one in its place: `appendfs-master --join`, then `appendfs admin masters remove {{ $labels.address }}`."

      - alert: AppendfsMasterBehind
        expr: appendfs_member_behind_changes > 1000 and appendfs_member_up == 1
        for: 10s
        labels:
          severity: warn
        annotations:
          summary: "master {{ $labels.address }} is {{ $value }} changes behind"
          description: "It has just started, or its disk, processor or network is too slow to keep up: it could not take over at once."

      - alert: AppendfsLeaderChanges
        expr: max by (cluster) (appendfs_master_leader_changes) >= 3
        labels:
          severity: warn
        annotations:
          summary: "masters took over from each other {{ $value }} times in an hour"
          description: "If nobody has restarted them, the disk or the processor of one is too busy, or the network between them loses packets."

      - alert: AppendfsMasterDiskSlow
        expr: appendfs_member_sync_seconds > 0.1 and appendfs_member_up == 1
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "syncs of the log of master {{ $labels.address }} take {{ $value | humanizeDuration }}"
          description: "Each change of a name waits for the second fastest of three masters. Give the metadata a disk of its own."

      - alert: AppendfsMasterDiskFull
        expr: appendfs_member_disk_full == 1 and appendfs_member_up == 1
        for: 1m
        labels:
          severity: warn
        annotations:
          summary: "the disk of master {{ $labels.address }} is full"
          description: "Make room there. It cannot lead, and ends once its log has no room either."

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
          summary: "master {{ $labels.address }} has other metadata than the other masters"
          description: "It copies theirs anew. Look for bad memory in that machine; if it happens again, report it as a fault of AppendFS."

      - alert: AppendfsClusterCritical
        expr: appendfs_cluster_health{health="critical"} == 1
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "the cluster's health is critical"
          description: "Fewer than two chunkservers can be reached and have room, chunks have too few live replicas, or the master was rolled back: appends or reads fail. `appendfs admin status` says which."

      - alert: AppendfsReplicasQuarantined
        expr: appendfs_cluster_quarantined_bytes > 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "chunkservers hold data that the metadata does not know"
          description: "It is deleted when the setting quarantine-keep has passed. Check before then that no file is missing: `appendfs admin events --kind replicas-quarantined`."

      - alert: AppendfsClusterDegraded
        expr: appendfs_cluster_health{health="degraded"} == 1
        for: 1h
        labels:
          severity: warn
        annotations:
          summary: "the cluster has been degraded for an hour"
          description: "`appendfs admin status` says why. What has no alert of its own is among it, such as an old key that was shown again, or a certificate that is about to end."

      - alert: AppendfsServerLost
        expr: appendfs_server_up == 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "chunkserver {{ $labels.server }} ({{ $labels.address }}) is away"
          description: "Its replicas are made anew on the others. Bring it back, or find it another host: what it holds is checked when it returns."

      - alert: AppendfsServerUnreachable
        expr: appendfs_server_reached == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "the master cannot reach chunkserver {{ $labels.server }} ({{ $labels.address }})"
          description: "Its heartbeats come, but it gets no chunks; with two such servers nothing can be appended to. On the master's machine its name must resolve and its port be open."

      - alert: AppendfsUnderReplicated
        expr: appendfs_cluster_under_replicated_chunks > 0
        for: 30m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} chunks have had fewer than three good replicas for half an hour"
          description: "Repair does not get on: look for too few servers, full disks, or a disk that is slow."

      - alert: AppendfsChunksAtRisk
        expr: appendfs_cluster_at_risk_chunks > 0
        for: 10m
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} chunks have had one good replica for ten minutes"
          description: "The next lost disk may lose data. Bring servers back that are away, and touch no other."

      - alert: AppendfsChunksLost
        expr: appendfs_cluster_lost_chunks > 0 and appendfs_cluster_safe_mode == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} chunks have no good replica on a live server"
          description: "They cannot be read until a server that has them is back. `appendfs admin fsck` names the servers, and the files to remove if these are gone for good."

      - alert: AppendfsRecoveryStuck
        expr: appendfs_cluster_stuck_recoveries > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} files cannot be appended to"
          description: "Two of the three servers of their last chunks do not answer. Bring one back; if that is impossible see `appendfs admin force-seal`."

      - alert: AppendfsDamagedReplicas
        expr: appendfs_cluster_damaged_replicas > 0
        for: 15m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} replicas are damaged"
          description: "They are replaced from good ones. If it comes again, suspect the disk that `appendfs admin servers` names."

      - alert: AppendfsScrubFoundDamage
        expr: increase(appendfs_scrub_damaged_replicas_total[1d]) > 0
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.directory }} of {{ $labels.instance }} had damaged replicas"
          description: "They are replaced from good ones. A disk that damages more than a few in a year is about to fail: replace it."

      - alert: AppendfsScrubLate
        expr: >-
          time() - appendfs_scrub_checked_timestamp_seconds > on(instance) group_left() 2 * appendfs_scrub_period_seconds
          and on(instance) appendfs_scrub_period_seconds > 0
        for: 1h
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.directory }} of {{ $labels.instance }} has not been read as a whole for {{ $value | humanizeDuration }}"
          description: "Damage on it may stay unseen. The disk is too slow or too busy for its period: `appendfs admin scrub` shows how far it is, --scrub-rate and --scrub-period set the pace."

      - alert: AppendfsDiskFailed
        expr: appendfs_disk_failed == 1
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} has given up {{ $labels.directory }}"
          description: "A write, a sync or a read failed. Its chunks are made anew elsewhere; replace the disk and start the server with an empty directory in its place."

      - alert: AppendfsDiskSlow
        expr: >-
          histogram_quantile(0.99, rate(appendfs_store_commit_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warn
        annotations:
          summary: "one in a hundred syncs of {{ $labels.instance }} takes longer than {{ $value | humanizeDuration }}"
          description: "Appends wait for the faster two of three replicas, so that one slow disk costs little; two cost everybody."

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
          description: "A chunkserver does not get to the end of its report, and nothing is repaired or deleted until it does: `appendfs admin safe-mode` names it."

      - alert: AppendfsSpoolFull
        expr: appendfs_mount_spooled_bytes > 0.8 * appendfs_mount_spool_limit_bytes
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "the spool of {{ $labels.instance }} is nearly full, with {{ $value | humanize1024 }}B"
          description: "Once it is full, what logs on that host waits. Bring the cluster back: `appendfs admin status`. If it is well, it has no room, or a quota is used up."

      - alert: AppendfsSpoolRefused
        expr: appendfs_mount_spool_refused_files > 0
        for: 30s
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} has spooled records that could not be appended to their files"
          description: "The files were removed or sealed while the records were spooled. The only copy is in refused/ in that host's spool directory: append it where it belongs, then remove it."

      - alert: AppendfsSpoolStuck
        expr: appendfs_mount_spooled_seconds > 3600
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} has not got rid of what it wrote {{ $value | humanizeDuration }} ago"
          description: "It waits on that host's disk only: the cluster is away, has no room, or a quota is used up."
