# The sentences of docs/concepts/guarantees.md, in order, with the tests that fail if they do not hold.
# sentences.ts describes the fields, and test/unit/guarantees.test.ts checks that the list is current.
# npm run sim -- --mutants --name guarantee: injects each mutant, and checks that its test fails.

- sentence: 'A group stops for a month | Its offsets expire | It resumes'
  tests:
    - file: integration/client/group/offset-expiry
      title: 'by default, offsets outlast a stop of two months, also those of an empty or unsubscribed topic'
      mutant:
        - 'log/coordinators/core/group/settings.ts'
        - '=== -1 ? Infinity'
        - '=== -1 ? 604_800_000'
    - file: integration/client/group/unread-tombstones
      title: 'a group that stops for a month gets its tombstones from any replica, and then they expire'
      mutant:
        - 'log/storage/maintenance/cleaner.ts'
        - 'if (nextOffset(batch, 0) <= this.#unreadFrom) return thinned'
        - 'return thinned'

- sentence: 'Records have old timestamps | Deleted within minutes | Kept a full retention period'
  tests:
    - file: integration/log/partitions/append-times
      title: 'restored records stay for one retention period from the restore'
      mutant:
        - 'log/partitions/log-retention.ts'
        - 'hosted.appendTimes.segments()'
        - 'hosted.log.segments()'

- sentence: 'A group is new (SDK) | Starts at the end | Starts at the earliest record'
  tests:
    - file: integration/client/group/unread-records
      title: '%s starts at the earliest record, stops at deleted records, and resumes after the reset that the error names'
      mutant:
        - 'config/client-defaults.ts'
        - "from: 'earliest',\n  group"
        - "from: 'latest',\n  group"

- sentence: 'Unread records were deleted (SDK) | Skipped | The consumer stops'
  tests:
    - file: integration/client/group/unread-records
      title: '%s starts at the earliest record, stops at deleted records, and resumes after the reset that the error names'
      mutant:
        - 'client/core/offset-reset.ts'
        - "isGone && policy === 'fail'"
        - 'false'

- sentence: "A handler's write fails (SDK) | The input is committed | It is read again"
  tests:
    - file: integration/client/group/handler-writes
      title: '%s: a failed write is reported, and its record is read again'
      mutant:
        - 'client/handler/pending-writes.ts'
        - 'if (!this.isUnsettled) return undefined'
        - 'return undefined'

- sentence: 'A job fails its last attempt (SDK) | Discarded | Kept until retried or deleted'
  tests:
    - file: integration/features/queues/client/kept-jobs
      title: 'those of %s outlast retention until they are deleted'
      mutant:
        - 'client/handler/retry-policy.ts'
        - "finalAction: 'dead-letter',"
        - "finalAction: 'skip',"
    - file: integration/features/queues/client/kept-jobs
      title: 'those of %s outlast retention until they are deleted'
      mutant:
        - 'features/queues/broker/share/dead-letter-retention.ts'
        - "return known.clearedTo\n"
        - "return Infinity\n"

- sentence: 'A queue reaches retention.bytes | Old jobs are deleted | New jobs are rejected'
  tests:
    - file: integration/app/doctor/duties
      title: 'is reported: $name'
      case: near-size-limit
      mutant:
        - features/queues/broker/share/job-retention.ts
        - limitBytes >= 0 &&
        - false &&
    - file: integration/features/queues/client/kept-jobs
      title: lowering the limit deletes no job, and other topics keep accepting writes
      mutant:
        - log/partitions/core/retention-plan.ts
        - ' || next > spareFrom'
        - ''

- sentence: 'A compacted topic gains partitions | Tombstones miss values | Rejected unless forced'
  tests:
    - file: e2e/deletion-guards
      title: 'no path adds partitions to a compacted topic with records, unless it is forced'
      mutant:
        - 'log/broker/handlers/admin/keyed-state.ts'
        - 'if (reasons.size === 0) return addPartitions(request)'
        - 'if (reasons.size >= 0) return addPartitions(request)'

- sentence: 'JSON keys differ in field order (SDK) | Two keys | One key'
  tests:
    - file: integration/client/json-keys
      title: 'separate clients write equal %s keys as the same bytes'
      mutant:
        - 'client/producer/encode-record.ts'
        - 'if (sortsJsonKeys === true)'
        - 'if (false)'

- sentence: A Streams function throws | Records count twice | Exactly once
  tests:
    - file: integration/features/streams/default-guarantee
      title: an exception in a backlog makes no record count twice
      mutant:
        - config/client-defaults.ts
        - "guarantee: 'exactly-once',"
        - "guarantee: 'at-least-once',"

- sentence: 'A Streams record is late | Dropped | Kept in a topic'
  tests:
    - file: integration/features/streams/dropped-records
      title: 'a dropped record is kept once, with its bytes, headers, origin and reason'
      mutant:
        - 'config/client-defaults.ts'
        - "droppedRecords: 'keep',"
        - "droppedRecords: 'discard',"

- sentence: 'An acknowledged record is synced to disk on every in-sync replica, and on at least min.insync.replicas replicas, under these conditions:'
  tests:
    - file: integration/node/durability
      title: by default, an acknowledged record is on every disk, although disk %i is slow
      mutant: acks=all is acknowledged before the high watermark has passed the append
    - file: integration/node/durability
      title: by default, an acknowledged record is on every disk, although disk %i is slow
      mutant: a journal group is acknowledged before it is durable
    - file: integration/log/broker/produce
      title: below min.insync.replicas, acks=all is rejected and acks=1 is appended but not committed
      mutant:
        - log/broker/handlers/produce-append.ts
        - acks !== 'all' || leader.hasEnoughInSync()
        - 'true'
    - file: crash/crash-cycles
      title: no acknowledged record is lost or changed by six ${power}
    - file: unit/host/system/durable-writes
      title: on macOS, each durable write ends with a sync
      mutant:
        - host/system/files/system-file-store.ts
        - hasDurableOpen = process.platform === 'linux'
        - hasDurableOpen = true
    - file: unit/host/leveldb/level-stores
      title: on %s, two synced batches add %d full syncs
      mutant:
        - host/leveldb/level-stores.ts
        - process.platform === 'darwin'
        - 'false'

- sentence: acks=all | Yes, in the SDK | With acks 0 or 1, a leader failover can lose the record.
  tests:
    - file: integration/node/durability
      title: by default, an acknowledged record is on every disk, although disk %i is slow
      mutant:
        - config/client-defaults.ts
        - "acks: 'all'"
        - 'acks: 1'
    - file: integration/log/replication/replication
      title: a partitioned leader truncates its uncommitted records when it returns

- sentence: flush=ack | Yes | With flush=interval, a sync starts within log.flush.interval.ms (1 s).
  tests:
    - file: integration/node/durability
      title: by default, an acknowledged record is on every disk, although disk %i is slow
      mutant:
        - config/settings/log-settings.ts
        - "'ack',\n    ['ack'"
        - "'interval',\n    ['ack'"
    - file: integration/node/durability
      title: with %j, a record is on every disk after a second
      mutant:
        - log/storage/journal/interval-flush.ts
        - 'ms: settings.flushIntervalMs'
        - 'ms: 2 * settings.flushIntervalMs'

- sentence: A power loss on all replicas can lose acknowledged records.
  tests:
    - file: integration/node/durability
      title: with %j, an acknowledgement does not wait for a sync
      mutant:
        - log/partitions/hosted-partition.ts
        - 'flush: config.flush,'
        - "flush: 'ack',"

- sentence: Kafka's flush.messages with any value but 1 means flush=interval.
  tests:
    - file: integration/node/durability
      title: with %j, an acknowledgement does not wait for a sync
      mutant:
        - config/kafka-names.ts
        - Number(value) === 1 ?
        - Number(value) <= 2 ?

- sentence: min.insync.replicas of 2 or more | 2 for a replication factor of 3 or more, otherwise 1 | With 1, the loss of one disk can lose acknowledged records.
  tests:
    - file: unit/cluster/controller/core/topics
      title: min ISR defaults to 2 for three or more replicas, otherwise 1, and never exceeds the replica count
      mutant:
        - config/effective-config.ts
        - 'topic.replicaCount >= 3 ? 2 : 1'
        - '1'

- sentence: The record then survives as long as any replica has an intact copy, until retention, compaction or a deletion removes it.
  tests:
    - file: integration/log/broker/storage/corrupt-ranges
      title: a replica that returns with the only intact copy repairs the leader, and the follower that was sent a hole
      mutant:
        - 'log/repair/repair-attempt.ts'
        - 'if (supplied.length === 0) continue'
        - 'if (supplied.length >= 0) continue'
    - file: integration/node/disk-loss
      title: an unclean election by ${trigger} does not pick a replaced disk while the survivor is down
      mutant:
        - 'cluster/controller/core/election/unclean.ts'
        - 'isBestWiped: best?.isWiped === true,'
        - 'isBestWiped: false,'
    - file: integration/node/disk-rollback
      title: after a power loss of all nodes, the cluster recovers without node %i
    - file: sim/cluster-seeds
      title: cluster seeds lose no record, preserve order and converge after healing

- sentence: An unclean leader election can lose it if the elected replica lacks it, whether an operator forces one or unclean.leader.election.enable (default false) allows it.
  tests:
    - file: integration/node/disk-rollback
      title: waits after a crash, names the replica, and continues on request
      mutant:
        - config/settings/replication-settings.ts
        - "false,\n    'Whether a replica outside the ISR"
        - "true,\n    'Whether a replica outside the ISR"
    - file: integration/node/disk-rollback
      title: does not wait with unclean.leader.election.enable
    - file: integration/node/disk-loss
      title: a forced election discards the log of an offline replica

- sentence: The controller also makes one automatically if each of the last in-sync replicas may have lost unsynced records or failed a write.
  tests:
    - file: unit/cluster/controller/core/unclean-election
      title: the election at risk, if the log of a leader that resigned %s
      mutant:
        - cluster/controller/core/election/unclean.ts
        - "registered === undefined && report.doubt === 'stale' ? undefined : report"
        - 'registered === undefined ? undefined : report'

- sentence: sluice doctor --no-loss reports settings that permit loss.
  tests:
    - file: unit/app/doctor/check-no-loss
      title: '%s fails exactly one check, which says what to change'
      mutant:
        - app/doctor/check-no-loss.ts
        - uncleanElection, flush,
        - uncleanElection,

- sentence: A write that was not acknowledged may or may not be stored.
  tests:
    - file: integration/client/delivery
      title: a send whose %s is lost has an unknown outcome, and sending it again stores %j
      mutant:
        - client/producer/produce-failure.ts
        - "batch.mayHaveHappened ? 'unknown' : lastOutcome"
        - "'refused'"

- sentence: 'With flush=ack, a failed file operation loses no acknowledged record, even if it hits every replica.'
  tests:
    - file: integration/log/replication/replication
      title: a failed write ends leadership and reports an unknown outcome
    - file: integration/log/broker/storage/directories
      title: a failed directory takes only its own partitions offline, and their leadership moves
      mutant:
        - log/storage/log-directory.ts
        - "failure?.code === 'poisoned') return 'offline'"
        - "failure?.code === 'poisoned') return 'online'"
    - file: sim/storage-file-errors
      title: after $code on $on and a $ending, every log is complete and clean
      mutant: recovery discards the acknowledged groups above the commit mark
    - file: sim/storage-file-errors
      title: what recovery keeps after a sync in $part/ failed with $code survives a power loss
      mutant:
        - 'log/storage/recovery/recovery.ts'
        - 'for (const group of unproven)'
        - 'for (const group of [])'
    - file: crash/kth-fault
      title: storage survives a %s fault at the k-th operation on real files and LevelDB

- sentence: With flush=interval, a failed sync can lose the same records as a power loss.
  tests:
    - file: sim/storage-file-errors
      title: if the pages of a sync that failed with %s are evicted, a flush=interval log reports its loss
      mutant:
        - log/storage/recovery/recovery.ts
        - '(isOtherBoot || lacksIntervalGroups(context))'
        - 'isOtherBoot'

- sentence: 'A copy of a log directory never has wrong records, but can lack any or be rejected if its node was running.'
  tests:
    - file: unit/app/corrupt-directory
      title: a copy of a closed directory has the records of that time, at another path
      mutant:
        - log/storage/log-directory.ts
        - await this.#shutdownWrite(async () => this.#incarnation.checkpointAll())
        - ''
    - file: crash/crash-cycles
      title: logs stay correct through failed calls, wrong clocks and earlier copies
    - file: crash/crash-cycles
      title: logs stay correct through failed calls, wrong clocks and earlier copies
    - file: unit/app/corrupt-directory
      title: swapped segment files are detected, and neither log serves the records of the other
      mutant:
        - log/storage/log/run.ts
        - if (headersCrc !== run.headersCrc ||
        - return true; if (
    - file: unit/app/corrupt-journal
      title: a stale copy of the journal is detected, and every log is reported unclean
    - file: integration/log/storage/recovery/hot-copy
      title: the journal of a running node is void in a copy that has the marker of a stopped one

- sentence: A node whose log directories are restored from an older copy costs no record that another in-sync replica has, because elections wait rather than trust that node alone.
  tests:
    - file: integration/node/disk-rollback
      title: nothing is lost if the nodes start in the order %s
      mutant:
        - 'cluster/controller/core/election/election.ts'
        - '.filter(election.isVerified)'
        - ''

- sentence: "For a restored metadata directory, this needs controller.quorum.restart.wait.ms=-1 or that the other controllers return in time: the quorum's wait is limited by default."
  tests:
    - file: integration/node/disk-rollback
      title: nothing is lost if the nodes start in the order %s
      case: '/metadata'
      mutant:
        - 'cluster/raft/core/rollback-guard.ts'
        - 'soundCount < majorityCount'
        - 'false'
    - file: integration/node/disk-rollback
      title: loses nothing while the quorum waits
    - file: integration/node/disk-rollback
      title: with a wait of %s ms, a voter that was cut off does not elect a leader with a restored one

- sentence: If it ends too early, or if several disks are restored, an intact node keeps what it knew to be committed and raises an alarm.
  tests:
    - file: integration/node/disk-rollback
      title: a follower keeps committed records that its leader lacks, also after a restart, until broker %i is chosen
      mutant:
        - 'log/replication/diverged-replicas.ts'
        - 'from >= upTo'
        - 'true'
    - file: integration/node/disk-rollback
      title: stops the intact node after the wait, instead of %s

- sentence: A Streams state directory that returns to an older copy is caught up or replaced.
  tests:
    - file: integration/features/streams/sdk/stale-state-directory
      title: 'the $copy copy is caught up or replaced: $role, $guarantee'
      case: torn
      mutant:
        - features/streams/client/state/disk-state.ts
        - first === 0 && entries.length === 2
        - 'true'

- sentence: On two or more hosts, one node's wrong clock makes nothing expire or become due more than 2 minutes early.
  tests:
    - file: integration/node/wrong-clock
      title: nothing ends early or stays when a node starts a month ahead %s
      mutant: a node that starts with a wrong clock uses it
    - file: integration/node/wrong-clock
      title: two nodes that start %i ms apart keep serving and end nothing early, until a third decides
    - file: unit/cluster/raft/cluster-clock
      title: 'a clock that swings adds at most 2 minutes to an age: %j'
      mutant:
        - cluster/clock/core/clock-poll.ts
        - skewMsMax = 60_000
        - skewMsMax = 65_000

- sentence: The exception is what a host whose clock is behind accepts while it runs alone.
  noPromise: It states a limit.

- sentence: A store that has lost a table, a tiered topic or a series of restore points is not taken for a new one.
  tests:
    - file: integration/features/tiered-storage/tiered/missing-store
      title: an %s store is reported by %s nodes, and nothing is lost when the real one returns
      case: series
      mutant:
        - features/tiered-storage/broker/backup/backup-manager.ts
        - nextSequence(head.points) > taken
        - 'true'
    - file: integration/features/tiered-storage/tiered/missing-store
      title: an %s store is reported by %s nodes, and nothing is lost when the real one returns
      case: table
      mutant:
        - features/tables/broker/owned-table.ts
        - return this.#create(policy, mark)
        - return this.#create(policy, undefined)
    - file: integration/features/tiered-storage/tiered/leaders
      title: nothing is reset or swept in a store that lacks %s

- sentence: It is refilled from the cluster where that is possible, and otherwise the feature fails until an operator decides.
  tests:
    - file: integration/features/tiered-storage/tiered/missing-store
      title: an older table is filled again if the topic has its records, and keeps the files that had become garbage
      mutant:
        - features/tables/broker/owned-table.ts
        - found !== undefined && found === this.#owned
        - this.#owned !== undefined
    - file: integration/features/tiered-storage/tiered/missing-store
      title: an operator can accept an %s store

- sentence: The cluster rejects requests that would delete a protected topic or its records, or shorten its retention.
  tests:
    - file: integration/client/admin/deletion-protection
      title: a protected topic cannot be deleted, truncated or given a shorter retention
      mutant:
        - cluster/controller/core/topics/delete-and-grow.ts
        - rejectIfProtected(name, view.image.configs.get(topicResource(name)))
        - undefined
    - file: integration/client/admin/deletion-protection
      title: a protected topic cannot be deleted, truncated or given a shorter retention
      mutant:
        - log/broker/handlers/admin/delete-records.ts
        - rejectIfProtected(hosted.topicName, overrides,
        - rejectIfProtected(hosted.topicName, {},
    - file: integration/client/admin/deletion-protection
      title: a protected topic cannot be deleted, truncated or given a shorter retention
      mutant:
        - cluster/controller/core/config/alter.ts
        - '!affectsRetention(edit)'
        - 'true'
    - file: e2e/deletion-guards
      title: no path deletes a protected topic or its records, or lifts the protection by omitting it

- sentence: An admin read or a dry run of the SDK, the CLI or the HTTP API creates no topic, however long it takes.
  tests:
    - file: integration/client/admin/reads-create-nothing
      title: no read or dry run of %s changes the metadata
      mutant:
        - client/core/topic-uses.ts
        - return produce > 0 ||
        - return true ||
    - file: e2e/reads-create-nothing
      title: no command or endpoint that reads creates the topic, group or coordinator that it asks about

- sentence: A record that retention, compaction, DeleteRecords or a topic deletion removed leaves every file of every running replica within log.erasure.delay.ms, or the broker reports that erasure is overdue.
  tests:
    - file: integration/log/broker/storage/erasure
      title: removed records leave every file of every replica within log.erasure.delay.ms
      mutant:
        - log/broker/replicas/erasure-manager.ts
        - '? startMs + intervalMs :'
        - '? startMs + 3 * intervalMs :'
    - file: integration/app/doctor/duties
      title: 'is reported: $name'
      case: erasure
      mutant:
        - cluster/health/core/duty-report.ts
        - ageMs > delayMs
        - 'false'
    - file: e2e/erasure
      title: the command erases on every replica, keeps the other records, and names a broker that is down

- sentence: All consumers see the records of a partition in the same order.
  tests:
    - file: integration/log/replication/replication
      title: a partitioned leader truncates its uncommitted records when it returns
      mutant: the leader serves a follower whose last epoch diverges from its own history
    - file: integration/client/delivery
      title: each key keeps its partition and its order, without duplicates, through retries and the loss of node %i
    - file: sim/cluster-seeds
      title: cluster seeds lose no record, preserve order and converge after healing

- sentence: An idempotent producer's records keep their send order within a partition, and its internal retries create no duplicates.
  tests:
    - file: integration/client/delivery
      title: each key keeps its partition and its order, without duplicates, through retries and the loss of node %i
      mutant: a duplicate batch is appended again
    - file: integration/client/delivery
      title: each key keeps its partition and its order, without duplicates, through retries and the loss of node %i
      mutant:
        - 'log/partitions/core/producers/producer-state.ts'
        - '?? outOfOrder(append, next)'
        - "?? { type: 'accept' }"

- sentence: Records with the same key go to the same partition while the partition count is unchanged.
  tests:
    - file: integration/client/delivery
      title: each key keeps its partition and its order, without duplicates, through retries and the loss of node %i
      mutant:
        - client/producer/encode-record.ts
        - partitionOfKey(key, partitionCount)
        - undefined

- sentence: There is no order across partitions.
  noPromise: It states a limit.

- sentence: "If an application sends a record again after an error with outcome: 'unknown', the record may be stored twice."
  tests:
    - file: integration/client/delivery
      title: a send whose %s is lost has an unknown outcome, and sending it again stores %j
      mutant:
        - client/producer/produce-failure.ts
        - "batch.mayHaveHappened ? 'unknown' : lastOutcome"
        - "'refused'"

- sentence: "A partition recognizes a producer's retries for producer.id.expiration.ms, or under memory pressure for at least five minutes."
  tests:
    - file: integration/log/broker/idempotence
      title: a new leader detects duplicates of the previous leader’s appends
      mutant:
        - 'log/partitions/hosted-partition.ts'
        - "    this.appendTimes.appended(endBefore, times)\n    this.producers.appended(batches)"
        - "    this.appendTimes.appended(endBefore, times)\n    const headers = batches.headers.map((header) => ({ ...header, producerId: -1 }))\n    this.producers.appended({ ...batches, headers })"
    - file: integration/log/broker/idempotence
      title: after a ${mode}, producer state is rebuilt from the snapshot and the log
    - file: integration/log/broker/idempotence
      title: a flood of producers is throttled, other clients keep writing, and every acknowledged batch is deduplicated after a failover
      mutant:
        - log/partitions/core/producers/producer-eviction.ts
        - if (usedCount < countMax / 2) continue
        - continue
    - file: integration/features/tiered-storage/tiered/leaders
      title: a new replica copies only local records, and knows the producers of remote records when it leads
      mutant:
        - features/tiered-storage/broker/tiered/tier-maintenance.ts
        - if (!producers.mayBeIncomplete()) return
        - return
    - file: integration/features/tiered-storage/tiered/leaders
      title: 'a new leader that cannot load its producers from the store does not append a retry again'
      mutant:
        - 'features/tiered-storage/broker/tiered/tiered-partition.ts'
        - 'if (!producers.awaitsMerge()) return false'
        - 'return false'

- sentence: Writes to a partition resume after a leader failure if a majority of the controllers is running, an in-sync or eligible leader replica is alive, and, for acks=all, at least min.insync.replicas replicas are in sync.
  tests:
    - file: integration/client/delivery
      title: no leader is elected without a controller majority, and writes resume with one
      mutant:
        - cluster/controller/core/cluster/fencing.ts
        - broker?.epoch === brokerEpoch && !broker.isFenced
        - 'false'
    - file: integration/node/disk-rollback
      title: has a leader again after a controlled shutdown
    - file: sim/cluster-seeds
      title: cluster seeds lose no record, preserve order and converge after healing

- sentence: With the defaults, a three-node cluster tolerates the loss of one node.
  tests:
    - file: integration/client/delivery
      title: each key keeps its partition and its order, without duplicates, through retries and the loss of node %i
      mutant:
        - config/effective-config.ts
        - '>= 3 ? 2 : 1'
        - '>= 3 ? 3 : 1'

- sentence: Without a controller majority no leader is elected; see Recover a lost quorum.
  tests:
    - file: integration/client/delivery
      title: no leader is elected without a controller majority, and writes resume with one
    - file: property/raft
      title: the high watermark is the greatest offset synced by a majority, once it covers a record of the current epoch
      mutant: the high watermark treats half of the voters as a majority
    - file: sim/raft-seeds
      title: '60 seeds of the Raft core violate no quorum invariant'

- sentence: If no in-sync replica is left and the eligible ones have crashed, two of them, or all replicas, must be running.
  tests:
    - file: integration/node/disk-rollback
      title: of three brokers whose sessions expire together, any two recover without broker %i
      mutant:
        - cluster/controller/core/election/election.ts
        - members.length > 1
        - members.length > 2
    - file: integration/node/disk-rollback
      title: waits after a crash, names the replica, and continues on request
      mutant:
        - cluster/controller/core/election/election.ts
        - members.length > 1
        - members.length > 0

- sentence: 'One broker that is much slower than its peers, or whose disk is full, is demoted.'
  tests:
    - file: integration/log/broker/demotion
      title: 'a slow follower delays each write unless it is above the threshold: %j'
      mutant:
        - cluster/controller/core/demotion/policy.ts
        - countHosts(image.brokers.values()) > 1
        - 'false'
    - file: sim/degraded
      title: 'writes and commits keep their bounds with $degradation (controller: $isController)'
      case: low-disk
      mutant:
        - cluster/controller/core/demotion/diagnosis.ts
        - report.fullDirectory !== undefined && hasPeerWithSpace
        - 'false'
    - file: e2e/degraded-broker
      title: a broker with a hung disk is demoted and named, and an operator can do the same

- sentence: Writes and offset commits then resume within 15 s, and their p99 is back under twice the healthy one within 30 s.
  tests:
    - file: sim/degraded
      title: 'writes and commits keep their bounds with $degradation (controller: $isController)'
      case: slow-disk
      mutant:
        - cluster/controller/core/demotion/policy.ts
        - countHosts(image.brokers.values()) > 1
        - 'false'
    - file: sim/degraded
      title: without demotion, a hung disk violates the first bound, and a slow disk the second

- sentence: 'A broker stays if it is below the thresholds, or if no healthier one can replace it.'
  tests:
    - file: integration/log/broker/demotion
      title: 'a slow follower delays each write unless it is above the threshold: %j'
      mutant:
        - cluster/controller/core/demotion/policy.ts
        - dynamicSetting(image, nodeConfig, 'broker.demotion.latency.ms')
        - '10'
    - file: integration/log/broker/demotion
      title: a demoted broker keeps only what no other replica can take, and rejoins when another broker fails
      mutant:
        - cluster/controller/core/demotion/demote.ts
        - memberCount >= membersToReplace(severity, minIsr)
        - memberCount >= 1
    - file: integration/log/broker/second-demotion
      title: a broker that is %s replaces one with %s

- sentence: 'Without transactions, delivery is at least once: the SDK commits an offset only when all earlier records of the partition are done.'
  tests:
    - file: integration/client/group/group-run
      title: commits do not pass a record that is still being handled
      mutant:
        - 'client/group/group-partition.ts'
        - 'return this.unfinished ?? this.reader.resumeOffset()'
        - 'return this.reader.resumeOffset()'
    - file: sim/groups
      title: consumer groups read every record and never share a partition, despite member churn and faults

- sentence: A delayed commit of an SDK consumer never undoes its later commit, also after a coordinator failover.
  tests:
    - file: integration/log/coordinators/late-requests
      title: after a coordinator failover, a late commit does not undo $what
      mutant:
        - 'log/coordinators/core/group/offsets.ts'
        - 'commitNumber < source.commitNumber'
        - 'commitNumber < 0'

- sentence: 'Other commits apply in the order of arrival.'
  tests:
    - file: unit/log/coordinators/core/forward-only-commits
      title: a late forward-only commit succeeds without effect, while a plain commit may rewind
      mutant:
        - log/coordinators/core/group/offsets.ts
        - request.onlyForward === true && isBehind
        - isBehind

- sentence: A member that fails loses its partitions without revoking them.
  tests:
    - file: integration/client/group/member-liveness
      title: a member that is cut off loses its partitions without revoking them
      mutant:
        - client/group/group-session.ts
        - this.#emit('lost',
        - this.#emit('revoked',

- sentence: 'Offsets expire only if offsets.retention.minutes is set.'
  tests:
    - file: integration/client/group/offset-expiry
      title: offsets expire some time after the last member leaves, and never while the group has members
      mutant:
        - log/coordinators/core/group/offset-expiry.ts
        - if (hasStoredMembers(groups, groupId)) return decided([], { expiredCount
        - if (true) return decided([], { expiredCount

- sentence: The records and offsets of a transaction take effect together or not at all.
  tests:
    - file: integration/client/producer/producer-fencing
      title: '$steps, at $at'
      case: "[ 'operator abort' ]"
      mutant:
        - 'log/coordinators/core/group/offsets.ts'
        - 'if (!isCommit || value === undefined) return [tombstone]'
        - 'if (value === undefined) return [tombstone]'
    - file: integration/client/delivery
      title: the records and offsets of a transaction take effect together, and a consumer sees only committed records by default
      mutant: read_committed consumers receive records of aborted transactions
    - file: sim/transactions
      title: under faults, transactions are atomic and a group copies each record exactly once

- sentence: 'Each input record affects the output once if:'
  tests:
    - file: integration/client/producer/transactions
      title: consume-transform-produce processes each record exactly once despite aborts
      mutant: a consumer does not rewind to the records of a failed transaction
    - file: sim/transactions
      title: under faults, transactions are atomic and a group copies each record exactly once

- sentence: the output and the input offsets are in the same transaction;
  tests:
    - file: integration/client/producer/producer-fencing
      title: '$steps, at $at'
      case: "[ 'operator abort' ]"
      mutant:
        - client/group/transactional-offsets.ts
        - member, transaction, partitions
        - member, partitions
    - file: integration/client/producer/transactions
      title: rebalances in the middle of transactions cause no duplicates

- sentence: consumers of the output use read_committed, which is the default of the SDK's consumers;
  tests:
    - file: integration/client/delivery
      title: the records and offsets of a transaction take effect together, and a consumer sees only committed records by default
      mutant:
        - config/client-defaults.ts
        - "isolation: 'committed',\n  outOfRange"
        - "isolation: 'uncommitted',\n  outOfRange"

- sentence: the durability conditions hold for the topics, __transaction_state and __consumer_offsets.
  tests:
    - file: integration/node/durability
      title: by default, an acknowledged $what is on every disk, although disk $slowId is slow
      case: offset commit
      mutant:
        - log/partitions/appender.ts
        - "'committed',\n        deadlineAtMs: Infinity"
        - "'durable', deadlineAtMs: Infinity"
    - file: integration/node/durability
      title: by default, an acknowledged $what is on every disk, although disk $slowId is slow
      case: transactional ID
      mutant:
        - log/partitions/appender.ts
        - "'committed',\n        deadlineAtMs: Infinity"
        - "'durable', deadlineAtMs: Infinity"
    - file: sim/transactions
      title: under faults, transactions are atomic and a group copies each record exactly once

- sentence: Side effects outside Sluice can repeat.
  noPromise: It states a limit.

- sentence: "If no replica can supply a corrupt range that may hold a transaction marker, read_committed consumers get an error from that transaction's start to the range's end."
  tests:
    - file: integration/log/broker/storage/corrupt-markers
      title: a corrupt leader that $who serves the records after the corruption, but no aborted ones
      mutant:
        - 'log/broker/handlers/fetch-reads.ts'
        - 'hosted.producers.firstUndecidedFrom(entry.fetchOffset)'
        - 'undefined'
    - file: integration/log/broker/storage/corrupt-markers
      title: a transaction with a corrupt marker does not block read_committed consumers after it
      mutant:
        - 'log/partitions/core/producers/transactions.ts'
        - 'this.#open.clear()'
        - ''

- sentence: 'A record within its grace period in its own input partition is not late, unless that partition was idle.'
  tests:
    - file: integration/features/streams/watermarks
      title: a record is late only by the time of its own partition
      mutant:
        - features/streams/client/time/thread-time.ts
        - "options.time === 'watermarks' ? app.plan.time : undefined"
        - 'undefined'
    - file: integration/features/streams/watermarks
      title: a burst that reaches idle partitions one after another loses nothing
      mutant:
        - 'features/streams/core/topology/time/source-watermark.ts'
        - 'if (readOffset <= this.#agedOffset) '
        - ''

- sentence: 'Within the limits of time and joins, results do not depend on the partition count, the instances, crashes or the backlog.'
  tests:
    - file: property/streams/batch-equivalence
      title: query %i gives the result of a batch computation
      mutant:
        - 'features/streams/core/topology/time/time-plan.ts'
        - ' + (feeder.time.delayMs ?? 0)'
        - ''
    - file: sim/streams
      title: under faults, windows and joins equal a batch computation over the same input
    - file: property/streams/batch-equivalence
      title: '$shape gives the result of a batch computation, without a warning: seed $seed'
      mutant:
        - 'features/streams/core/topology/time/time-plan.ts'
        - ' + (feeder.time.delayMs ?? 0)'
        - ''

- sentence: Records of an added partition are not late, unless their windows had closed before it was created.
  tests:
    - file: integration/features/streams/added-partitions
      title: the first records of an added partition are not late after %s
      mutant:
        - 'features/streams/client/time/partition-check.ts'
        - 'number <= this.#passedNumber'
        - 'true'

- sentence: Asynchronous operators keep the order of their input, and exactly-once holds for their output.
  tests:
    - file: unit/features/streams/core/topology/async-operators
      title: '%s gives the same records when it awaits'
      mutant:
        - features/streams/core/topology/async/stage-queues.ts
        - else stage.last.next = entry
        - else { entry.next = stage.first; stage.first = entry; this.#size++; return entry }
    - file: integration/features/streams/async-operators
      title: 'each result is written once when a process with calls in progress is $end: $guarantee'
      mutant: a transaction omits the offsets of the records that it processed

- sentence: A new store is filled from earlier records, or the application does not start.
  tests:
    - file: integration/features/streams/topology-changes
      title: a table that is %s is filled, and no output is repeated
      mutant:
        - features/streams/client/changes/task-starter.ts
        - during.fill.step >= steps.length
        - 'true'
    - file: integration/features/streams/topology-changes
      title: a count is not filled from a topic that is compacted or has lost records
      mutant:
        - features/streams/client/changes/offset-changes.ts
        - refused.length === 0
        - 'true'
    - file: property/streams/topology-edits
      title: an edited topology is refused, or gives the result of the whole input

- sentence: Edits inside functions are not detected.
  tests:
    - file: integration/features/streams/topology-changes
      title: an edit inside a function is not detected, and applies to later records
      mutant:
        - features/streams/core/topology/builder/stream.ts
        - "['filter', options, test], this.#plan)"
        - '[`filter${String(test).length}`, options, test], this.#plan)'

- sentence: Once a newer producer instance has initialized a transactional ID, no older instance can commit or get the ID back.
  tests:
    - file: integration/client/producer/producer-fencing
      title: '$steps, at $at'
      case: newer instance
      mutant: a fenced producer takes its transactional ID back
    - file: unit/protocol/kafka/core/producer-fencing
      title: a newer instance fences permanently after $steps

- sentence: A producer recovers from a transaction timeout, an operator's abort and a lost response.
  tests:
    - file: integration/client/producer/producer-fencing
      title: '$steps, at $at'
      case: timeout
      mutant:
        - log/coordinators/core/transaction/transaction-state-machine.ts
        - '!isCurrentInstance(current, known)'
        - '!isSameProducer(current, known)'

- sentence: 'An open producer renews its ID; if the ID expires nevertheless, the producer is fenced, and Streams replaces it.'
  tests:
    - file: integration/client/producer/producer-fencing
      title: '$steps, at $at'
      case: expiry
      mutant:
        - log/coordinators/core/transaction/transaction-state-machine.ts
        - records.length < expiredCountMax
        - 'false'
    - file: integration/client/producer/producer-fencing
      title: '$steps, at $at'
      case: expiry
      mutant:
        - client/producer/transactional-identity.ts
        - outcome.value.hadExpired === true
        - 'false'
    - file: integration/client/producer/producer-fencing
      title: 'a producer in its last epochs is fenced only if its ID has expired: %j'
      mutant:
        - client/producer/transactional-identity.ts
        - hadExpired === true
        - 'false'
    - file: integration/client/producer/producer-fencing
      title: '$steps, at $at'
      case: Streams > [ 'expiry' ]
      mutant:
        - features/streams/client/producer/transactional-writer.ts
        - isFencedByExpiry(failure)
        - 'false'
    - file: integration/client/producer/producer-fencing
      title: with an expiry of $expiryMs ms, an idle producer keeps its ID, and the one that it replaced stays fenced
      mutant:
        - client/producer/transaction.ts
        - if (!this.#isRunning) this.#renewal ??= this.#renew()
        - ''

- sentence: A queue's options hold together, through cancellations, retries, purges, pauses and broker failures.
  tests:
    - file: integration/features/queues/client/option-model
      title: 'every chosen option keeps its promise, seed %i: %s'
      mutant:
        - 'features/queues/client/producer/key-sequencer.ts'
        - 'if (step.inFlightCount > 0) return true'
        - ''

- sentence: 'A combination that cannot hold is rejected.'
  tests:
    - file: integration/features/queues/client/combined-delivery
      title: 'deduplicated records whose order cannot be kept are rejected unless no ordered queue reads them: it %s'
      mutant:
        - features/queues/client/producer/key-sequencer.ts
        - if (isOrdered) throw
        - if (false) throw
    - file: integration/features/queues/client/combined-delivery
      title: adding partitions under ordered jobs is rejected unless forced, and a retried job follows its key
    - file: integration/features/queues/client/combined-delivery
      title: a call without the expected effect says so

- sentence: "Once the SDK has created a queue's group, retention deletes none of its unfinished jobs."
  tests:
    - file: integration/features/queues/client/job-lifecycle
      title: retention.ms spares the jobs of a queue that has had no worker and is %s
      mutant:
        - 'log/partitions/core/retention-plan.ts'
        - ' && segment.next <= spareFrom'
        - ''
    - file: integration/features/queues/client/job-lifecycle
      title: 'jobs and their IDs outlast retention.ms and a restart, and then expire: %j'
    - file: integration/features/queues/client/job-lifecycle
      title: 'a group can let its jobs expire: %j'
    - file: integration/features/queues/client/new-queue-retention
      title: retention.ms spares the jobs of a new queue whose share coordinator fails
      mutant:
        - features/queues/broker/share/share-backlogs.ts
        - responses.includes(undefined)
        - 'false'
    - file: integration/features/queues/client/new-queue-retention
      title: retention.ms spares the jobs of a new queue on a tiered topic
      mutant:
        - features/tiered-storage/broker/tiered/tier-maintenance.ts
        - await this.#deps.prepareRetention()
        - void 0

- sentence: A job is delivered at least once.
  tests:
    - file: integration/features/queues/share/share-fetch
      title: an expired lock passes the record to the next member, and the first member’s acknowledgement is too late
      mutant: a record whose acquisition lock expires is treated as complete
    - file: sim/queues
      title: a share group loses no record and redelivers no finished one, despite worker churn and faults

- sentence: It can run again until its completion is confirmed, and a job that a worker returns uses no attempt.
  tests:
    - file: integration/features/queues/client/queue
      title: records that a worker releases unstarted use no attempt, however often it is redeployed
      mutant:
        - features/queues/core/partition/share-partition.ts
        - "case 'return':\n        return this.#return("
        - "case 'return': return this.#fail(inFlight, 0, rules) ?? this.#return("
    - file: integration/features/queues/client/queue
      title: the records of a disconnected worker are released within seconds, and that uses an attempt

- sentence: A job ends as completed, dead or cancelled, unless its record is deleted first, or an operator resets or deletes its group.
  tests:
    - file: integration/features/queues/client/job-status
      title: a job reports each state with its attempts and last error, and is listed under it
    - file: integration/client/handler/every-runner
      title: a dead-letter record keeps the code, causes and stack, but drops the stack before its content
      mutant: a worker rejects a record without dead-lettering it
    - file: sim/queues
      title: a cancelled job gets no further attempt, and every job reports what happened to it

- sentence: A purge cancels it.
  tests:
    - file: integration/features/queues/client/job-lifecycle
      title: jobs that %s has purged are cancelled in lookups, lists and counts, through a restart and a second purge
      mutant:
        - features/queues/core/coordinator/job-decisions.ts
        - '{ first: before.endOffset, last: Infinity },'
        - ''

- sentence: A worker stops if a job does not fit its dead-letter topic.
  tests:
    - file: integration/client/handler/every-runner
      title: a dead-letter record keeps the code, causes and stack, but drops the stack before its content
      mutant:
        - client/handler/failure-handler.ts
        - isTooLarge && stack !== undefined
        - 'false'
    - file: integration/features/queues/client/ownership
      title: a record at the size limit can be retried after a %s dead-letters it (%s)

- sentence: A job counts toward a limit while its worker holds the lock.
  tests:
    - file: integration/features/queues/client/limits
      title: concurrency %i is reached and not exceeded, and no partition starves
      mutant: 'limits: stored locks do not count toward the concurrency'
    - file: sim/queues
      title: order per key and the limits of a group hold despite worker churn and faults

- sentence: A cancellation prevents every attempt that has not been delivered yet.
  tests:
    - file: integration/features/queues/client/job-status
      title: a job that is cancelled in any unfinished state gets no further attempt, and a running one is aborted
      mutant: 'jobs: a job that was cancelled in a long backoff runs when its retry is due'
    - file: sim/queues
      title: a cancelled job gets no further attempt, and every job reports what happened to it

- sentence: A scheduled record is delivered once, unless it is cancelled, aborted, replaced or deduplicated.
  tests:
    - file: integration/features/queues/schedule/delivery
      title: records scheduled in a transaction arrive only if it commits, and an open transaction delays no others
      mutant: scheduled records of an aborted transaction are delivered
    - file: integration/features/queues/schedule/delivery
      title: a cancelled record never arrives, and a delivered record cannot be cancelled
    - file: integration/features/queues/schedule/deduplication
      title: an ID keeps or replaces the pending record, cancels it, and is free again afterwards
    - file: integration/features/queues/schedule/delivery
      title: after a leader failover, the new leader delivers each record once, within 3 s
    - file: sim/scheduled
      title: under faults, scheduled records are delivered once and not early, unless they were cancelled

- sentence: Retrying its dead-letter record can repeat it.
  tests:
    - file: integration/features/queues/schedule/in-doubt
      title: an in-doubt record cannot be cancelled or delivered now, and only the dead-letter calls change it
      mutant:
        - features/queues/core/schedule/round.ts
        - 'skipsInDoubt === true && isInDoubt(entry)'
        - "(skipsInDoubt === true || action !== 'cancel') && isInDoubt(entry)"

- sentence: Failures and open transactions can delay a scheduled record, and a clock change can move it either way.
  tests:
    - file: integration/features/queues/schedule/delivery
      title: a leaderless target partition delays only its own records
    - file: integration/features/queues/schedule/delivery
      title: a forward clock jump triggers deliverAtMs only if the jump persists
      mutant:
        - features/queues/core/schedule/schedule-clock.ts
        - 'nowMs - (this.#jumpedAtMs ?? -Infinity) >= jumpConfirmMs'
        - 'this.#jumpedAtMs === undefined'

- sentence: Only records with deliverAtMs that are sent outside a transaction and not changed afterwards keep their order.
  tests:
    - file: integration/features/queues/schedule/delivery
      title: sendMany accepts immediate and scheduled records together, and thousands with one due time arrive in order
      mutant:
        - features/queues/broker/schedule/deliver.ts
        - 'records: entries.map('
        - 'records: entries.toReversed().map('
    - file: integration/features/queues/schedule/delivery
      title: on an idle cluster, records arrive in due order, each within 100 ms of its due time

- sentence: A schedule skips an occurrence only after a clock change, or as its pause, limits and policies require.
  tests:
    - file: integration/features/queues/schedule/schedules
      title: a schedule waits for its deleted topic, then produces the first missed occurrence and those within catchUpMs
      mutant: a schedule skips the occurrences that it missed during a failover
    - file: integration/features/queues/schedule/schedules
      title: each occurrence has exactly one record across a failover

- sentence: A restore point has every write to its topics that was acknowledged with acks=all before the previous one was published.
  tests:
    - file: integration/features/tiered-storage/backup/restore-points
      title: a restore point has every write that was acknowledged before the previous one was published
      mutant:
        - features/tiered-storage/broker/backup/broker-cut.ts
        - each.end = each.leader.highWatermark()
        - each.end = Math.max(each.start, each.leader.highWatermark() - 1)
    - file: sim/backup
      title: under faults, every restore point is consistent, and the applications resume from a restored one

- sentence: A partial restore point lacks the topics that were unavailable, and names them.
  tests:
    - file: integration/features/tiered-storage/backup/partial-points
      title: a partition without a leader leaves out only what would be inconsistent without it
      mutant:
        - 'features/tiered-storage/core/backup/partial-point.ts'
        - 'ownership.unitOf(name)'
        - '[name]'

- sentence: A restored tiered topic has the committed records that were uploaded and not deleted.
  tests:
    - file: integration/features/tiered-storage/backup/restore
      title: an empty cluster gets records, configs and committed offsets capped at the backup’s end, and treats no new record as a duplicate
      mutant:
        - features/tiered-storage/restore/restore.ts
        - 'finalStart: start,'
        - 'finalStart: offset(0),'
    - file: integration/features/tiered-storage/backup/restore
      title: aborted records stay hidden, and a transaction that is incomplete in the backup is aborted

- sentence: A mirror has the records that its source still had, and stops if the source's history changes.
  tests:
    - file: integration/features/mirrors/copying
      title: every replica has the batches of %s at the same offsets, with their gaps, timestamps, codec and transactions
    - file: integration/features/mirrors/copying
      title: a source that %s stops the partition with that reason, also under a new leader, until it is restarted
      mutant: a mirror continues although the source has lost the end of its log
    - file: sim/mirror
      title: under source and cluster faults, a mirror has each record once or has stopped

- sentence: Only an immediate promotion can lack the last changes.
  tests:
    - file: integration/features/mirrors/promotion
      title: a promotion waits for open transactions, active producers and pending transactional offsets
    - file: integration/features/mirrors/late-changes
      title: changes %s the cutover, with %s, are copied or reported
      mutant: a promotion ignores the topic configuration from the final source scan

- sentence: A read_committed consumer receives each change of a PostgreSQL source once, in order per key.
  tests:
    - file: unit/features/postgres/core/change-batcher
      title: a restart after any batch neither skips nor repeats a change, and only large transactions are split
      mutant:
        - features/postgres/core/change-batcher.ts
        - 'skipCount: changeCount,'
        - 'skipCount: 0,'
    - file: e2e/postgres
      title: every value reaches the target exactly and once through a failover, and the connectors are reported and removed
    - file: interop/postgres/kills
      title: under pgbench and random kills, the targets equal the sources, and each change arrives once and in order

- sentence: A source whose slot lacks changes stops.
  tests:
    - file: interop/postgres/source
      title: stops with "%s" instead of missing changes, and a new snapshot repairs the target
      case: is ahead
      mutant:
        - features/postgres/sdk/source/slot.ts
        - parseLsn(found.confirmedLsn) > confirmable
        - 'false'
    - file: interop/postgres/source
      title: stops with "%s" instead of missing changes, and a new snapshot repairs the target

- sentence: A PostgreSQL sink applies each record once, because it commits its offsets with its rows.
  tests:
    - file: interop/postgres/sink
      title: keeps no row whose offset it could not store, and so inserts each record once
      mutant:
        - features/postgres/sdk/sink/sink.ts
        - await target.write(records)
        - await target.write(records); await database.query('COMMIT; BEGIN')
    - file: interop/postgres/kills
      title: under pgbench and random kills, the targets equal the sources, and each change arrives once and in order

- sentence: A crash can repeat a dead-letter record.
  noPromise: It states a limit.

- sentence: A sink that may have missed a tombstone stops, or fills its table again.
  tests:
    - file: unit/features/postgres/core/tombstone-guard
      title: a restart after %s
      mutant:
        - features/postgres/core/tombstone-guard.ts
        - removedCount > state.removedCount
        - 'false'
    - file: interop/postgres/sink
      title: stops if compaction has removed an unread tombstone, but not for a long pause alone
    - file: interop/postgres/copy
      title: fills a table again after it was recreated, or after compaction has removed an unread tombstone

- sentence: The target of a sink of a whole source is always a state that the source had.
  tests:
    - file: interop/postgres/copy
      title: commits only states that the source had, through large transactions and compaction
      mutant:
        - features/postgres/sdk/sink/copy-sink.ts
        - this.#apply(point, changed)
        - this.#apply(point, changed.slice(0, 1))
    - file: interop/postgres/copy
      title: waits for a later point if compaction has removed a row in favor of a record beyond its own
      mutant:
        - features/postgres/sdk/sink/topic-copy.ts
        - this.required[at] ?? 0
        - '0'
