/** The catalog of the events that brokers log about their partitions, disks, coordinators and background duties. */
import { debug, error, info, type LogEvents, warn } from './entry.ts'

export const replicationEvents: LogEvents = {
  'follower-crash-detected': warn(
    'waits',
    'A follower appears to have crashed, so this leader removes it from the ISR early.',
    'Check the broker in `brokerId`. It rejoins once it has caught up.',
  ),
  'leader-resigned': warn(
    'waits',
    'A demoted leader is giving up a partition that has too few in-sync replicas.',
    "Check that the other brokers can reach this broker's advertised address.",
  ),
  'isr-change-requested': info(
    'A leader requested an ISR change. It has the level `debug` if it was rejected or is one of many.',
  ),
  'isr-changes-requested': info('A leader requested ISR changes for many partitions at once.'),
  'partition-role': debug('A replica became a leader or a follower.'),
  'log-truncated': debug('A follower truncated records that the leader does not have.'),
  'replica-fetch-failed': debug('A follower could not reach the leader.'),
  'replica-fetch-rejected': debug("The leader rejected a follower's fetch."),
  'replica-fetch-unusable': debug('A follower could not use the records that it fetched.'),
  'no-producer-ids': debug('The broker could not get a block of producer IDs from the controller.'),
}

export const storageEvents: LogEvents = {
  'directory-space': warn(
    'waits',
    "A directory's free space crossed a threshold. `level` is `low` or `full`, or `roomy` in the `info` event that ends the shortage.",
    'See [Recover from a full disk](../operate/disk-failures.md).',
  ),
  'ballast-released': warn(
    'waits',
    'The disk is full, so the broker deleted its ballast file to gain space.',
    'See [Recover from a full disk](../operate/disk-failures.md).',
  ),
  'no-ballast': warn(
    'advice',
    'The ballast file could not be created.',
    "Check the disk's free space, and that the directory is writable.",
  ),
  'metadata-directory-full-at-startup': error(
    'waits',
    'The metadata directory cannot be opened, because its disk is full.',
    '[Free some space](../operate/disk-failures.md#if-the-broker-does-not-start). No restart is needed.',
  ),
  'log-directory-full-at-startup': error(
    'waits',
    'A log directory cannot be opened, because its disk is full.',
    '[Free some space](../operate/disk-failures.md#if-the-broker-does-not-start). No restart is needed.',
  ),
  'log-directory-write-failed': error(
    'stops',
    'A write to a log directory failed, because its disk is full or failing, or the process is out of open files or memory.',
    'With `willReopen: true`, [free some space](../operate/disk-failures.md) or raise the limit that `cause` names. Otherwise remove the cause and restart, or [replace the disk](../operate/disk-failures.md#replace-a-failed-disk).',
  ),
  'directory-not-opened': error(
    'stops',
    'A log directory could not be opened. The broker runs without it.',
    'Read `cause`. Mount or [replace the disk](../operate/disk-failures.md#brokers-with-several-log-directories), and restart.',
  ),
  'directory-not-reopened': error(
    'stops',
    'A directory could not be reopened after a failed write.',
    'Free more space, or raise `ulimit -n`. For any other `cause`, check the disk and restart the node.',
  ),
  'directory-failure-not-marked': error(
    'requested',
    'A failed directory could not be marked as failed, so the next start may not notice that records with `flush=interval` were lost.',
    'If a topic uses `flush=interval`, reboot the host or [replace the disk](../operate/disk-failures.md#replace-a-failed-disk) before you restart the node.',
  ),
  'log-directory-corrupt': error(
    'hardware',
    "At startup, a directory's logs may lack acknowledged records. They cannot lead until they have caught up from an intact replica.",
    'Keep the other replicas running until `sluice doctor` reports no problem. Check the disk, and that it honors fsync.',
  ),
  'log-corrupt-in-journal': error(
    'hardware',
    "At startup, a log's latest records could not be recovered from the journal. The log ends before them until it has caught up.",
    'Keep the other replicas running until `sluice doctor` reports no problem. Check the disk, and that it honors fsync.',
  ),
  'journal-header-corrected': warn(
    'hardware',
    'At startup, a header in the journal had a flipped bit. It was corrected, and no record was lost.',
    'Check the disk, and [replace it](../operate/disk-failures.md#replace-a-failed-disk) if that happens again.',
  ),
  'table-rows-corrected': warn(
    'hardware',
    'At startup, rows of the segment table had flipped bits. They were corrected, and no record was lost.',
    'Check the disk, and [replace it](../operate/disk-failures.md#replace-a-failed-disk) if that happens again.',
  ),
  'extent-corrupt': error(
    'hardware',
    'A range of a log is corrupt, or cannot be read because of `cause`. The broker repairs it from another replica.',
    'Check the disk. See [Corrupt records](../operate/corrupt-records.md).',
  ),
  'range-repaired': info(
    'A corrupt range was repaired. `source` is the broker that had the records, or `store`.',
  ),
  'range-lost': error(
    'hardware',
    'No replica has an intact copy of a corrupt range. Reads of it fail, and writes continue.',
    'See [Records that no replica has](../operate/corrupt-records.md#records-that-no-replica-has).',
  ),
  'quarantine-lifted': info('A quarantined range of a log is intact, and is served again.'),
  'log-write-failed': error(
    'stops',
    'An append or a truncation failed.',
    'Read `cause`, and check the disk with `sluice logdirs list`.',
  ),
  'log-read-failed': warn(
    'stops',
    'A read failed with an I/O error.',
    'Read `cause`, and check the disk with `sluice logdirs list`.',
  ),
  'log-not-created': error(
    'waits',
    'A new replica could not be created. The broker keeps trying.',
    'Read `cause`, and check the disk with `sluice logdirs list`.',
  ),
  'log-not-found': error(
    'stops',
    "A replica that may have a partition's latest records is in a directory that could not be opened.",
    'Restart the node when that directory can be opened.',
  ),
  'directory-rolled-back': error(
    'hardware',
    'The directory was restored from an older copy. Its logs are not trusted until they have caught up with other replicas.',
    'Keep the other nodes running. Partitions without another replica have lost their later records. See [Restore a disk from a copy](../operate/disk-failures.md#restore-a-disk-from-a-copy).',
  ),
  'replica-diverged': error(
    'stops',
    'The leader lacks committed records of this follower, although no unclean election took place. The follower keeps them, and does not replicate.',
    '[Choose the history that continues](../operate/disk-failures.md#a-replica-has-diverged).',
  ),
  'erasure-completed': info(
    'An erasure pass has removed all records that were deleted before it began from the files of this broker.',
  ),
  'erasure-incomplete': warn(
    'waits',
    'Deleted records may remain on disk after an erasure pass. The broker retries within ten minutes.',
    'Fix the logged reason. See [Erasure is overdue](../operate/erasure.md#erasure-is-overdue).',
  ),
  'checkpoint-file-failed': warn(
    'waits',
    'A replica or quorum checkpoint could not be read or written. After a restart, elections may wait for more replicas.',
    'Read `cause`, and check the disk with `sluice logdirs list`.',
  ),
  'log-not-dropped': warn(
    'advice',
    'The files of a deleted or moved replica could not be removed.',
    'Read `cause`, and check the disk with `sluice logdirs list`.',
  ),
  'log-not-compacted': warn(
    'waits',
    'The compaction of a log failed.',
    'Read `cause`, and check the disk with `sluice logdirs list`.',
  ),
  'compaction-held': warn(
    'waits',
    'A log grows, because its compaction has waited an hour for a Streams application. Logged every hour.',
    'Run the application in `reason`, or delete its group. See [Stopped Streams applications](../operate/retention-compaction.md#stopped-streams-applications).',
  ),
  'log-move-failed': warn(
    'stops',
    'A move between log directories failed.',
    'Check both disks with `sluice logdirs list`, and repeat the move if it has ended.',
  ),
  'producers-throttled': warn(
    'waits',
    'A new idempotent producer has to wait, because too many have written in the last five minutes. Logged at most every ten minutes.',
    'Make the client reuse its producer. See [State that clients create](limits.md#state-that-clients-create).',
  ),
  'producers-not-loaded': warn(
    'stops',
    "The state of a partition's idempotent producers could not be read. The partition accepts no writes until it is.",
    'Read `cause`, and check the disk with `sluice logdirs list`.',
  ),
  'stray-segments': warn(
    'advice',
    'At startup, a directory has segment files that no log refers to.',
    'Nothing after a crash. Otherwise stop the node and run `sluice log verify`.',
  ),
  'stray-files-removed': warn(
    'advice',
    'The broker deleted segment files that no log refers to.',
    'Nothing. See `stray-segments`.',
  ),
  'stray-log-removed': warn(
    'requested',
    'The broker deleted the log of a partition that is not assigned to it.',
    'Nothing, if the topic was deleted or reassigned while the broker was down. Otherwise run `sluice why broker ID`.',
  ),
  'directory-reopened': info('A directory that was full accepts writes again.'),
  'broker-start-resumed': info('A broker that waited for free space is starting.'),
  'directory-scrubbed': info(
    'The scrubber finished a directory. `damagedCount` counts the corrupt ranges.',
  ),
  'log-compacted': info('A log was compacted.'),
  'log-move-started': info('A move between log directories started.'),
  'log-moved': info('A move between log directories completed.'),
  'log-start-moved': info('Retention deleted records.'),
  'records-deleted': info("A client's request deleted records."),
  'log-start-due': debug('Records are due for deletion by retention.'),
}

export const groupsEvents: LogEvents = {
  'transaction-timed-out': warn(
    'stops',
    'The coordinator aborted a transaction that was open for too long.',
    'Check that producer. If it is only slow, raise its transaction timeout.',
  ),
  'internal-topics-not-created': warn(
    'waits',
    'The internal topics of a Streams application could not be created.',
    'Fix what `message` names, such as a missing ACL or too few brokers.',
  ),
  'configs-unconfirmed': warn(
    'waits',
    'The broker has not caught up with an active controller within `waitMs`. Until it does, it postpones retention, compaction and the start of new share groups.',
    'Run `sluice quorum status`. With ACLs, check that every node is a super user.',
  ),
  'job-statuses-evicted': warn(
    'stops',
    'Job statuses and results were deleted before their retention had ended. Lookups of those jobs fail with `JOB_STATUS_EVICTED`, and counts are marked. Logged at most once a minute.',
    'Return smaller results, or raise `share.coordinator.job.status.max.bytes`.',
  ),
  'share-records-gone': warn(
    'kafka',
    'Records were deleted before a share group had processed them: on request, or by a retention that does not spare them, as for Kafka’s share consumers.',
    "Raise the topic's retention, or add workers. `reason` has the lost offsets.",
  ),
  'share-records-discarded': warn(
    'kafka',
    "A Kafka share consumer's record was discarded at its delivery limit.",
    'To keep such records, set `errors.deadletterqueue.topic.name` on the group.',
  ),
  'share-dead-letter-waits': warn(
    'waits',
    'The broker cannot write a dead-letter record, and keeps trying.',
    'Create or repair the dead-letter topic, as `reason` says.',
  ),
  'schemas-are-unreadable': error(
    'stops',
    'A batch of `_schemas` cannot be decompressed, so the registry cannot load.',
    'Read `cause`. If a codec is missing, install Sluice with its optional dependencies and restart.',
  ),
  'schemas-inconsistent': warn(
    'stops',
    'The topic `_schemas` has inconsistent records, such as one ID with two schemas.',
    'Check the subjects that `reason` names with `sluice schema show`, and register the right schemas again.',
  ),
  'coordinator-active': info(
    'This broker became the coordinator for a partition of an internal topic.',
  ),
  'coordinator-inactive': info('This broker is no longer that coordinator.'),
  'group-member-removed': info('The coordinator removed a group member. `why` has the cause.'),
  'group-offsets-expired': info(
    'Committed offsets of a group expired, because their topic was deleted or a retention was configured.',
  ),
}

export const schedulesEvents: LogEvents = {
  'schedule-blocked': warn(
    'waits',
    'A schedule cannot write to its topic.',
    'Fix what `reason` names. See [Blocked schedules](../build/repeating-jobs.md#blocked-schedules).',
  ),
  'schedule-occurrences-skipped': warn(
    'requested',
    'A schedule skipped occurrences that were later than its `catchUpMs`, which is 366 days by default.',
    'If they were needed, send those jobs yourself. See [Missed occurrences](../build/repeating-jobs.md#missed-occurrences).',
  ),
  'scheduled-records-late': warn(
    'waits',
    'Scheduled records are overdue, because their partition is not accepting writes.',
    'Run `sluice doctor`. They are delivered when the partition recovers.',
  ),
  'scheduled-records-dead': warn(
    'waits',
    'Scheduled records could not be delivered, and became dead-letter records.',
    'Fix what `reason` names, then [retry them](../build/dead-letter-queues.md#undeliverable-scheduled-records).',
  ),
  'schedule-index-failed': warn(
    'waits',
    'The index of scheduled records failed. It is deleted and rebuilt from the log.',
    'If it repeats, check the disk that holds `path`. If `cause` names a batch that cannot be decoded, this replica delivers nothing: upgrade the node if its release is older than the others, or report a bug.',
  ),
  'schedule-active': info(
    'This broker began to deliver the scheduled records of a partition of `__scheduled`.',
  ),
}

export const objectStoreEvents: LogEvents = {
  'object-store-failed': error(
    'waits',
    'Requests to the object store fail. It is an error at startup, and a warning later.',
    'Read `reason`. See [The object store is failing](../operate/alerts-features.md#the-object-store-is-failing).',
  ),
  'remote-read-failed': warn(
    'waits',
    'Remote data could not be read. Its consumers wait.',
    'Read `reason`. See [When the store is unavailable](../operate/object-stores.md#when-the-object-store-is-unavailable).',
  ),
  'object-corrupt': error(
    'hardware',
    'An object of tiered storage is corrupt.',
    'Run `sluice backup verify`. Put the object back, or skip it with `sluice topic delete-records`.',
  ),
  'remote-data-discarded': warn(
    'requested',
    'A partition discarded its remote data, as a `begin-anew` object requested.',
    'Nothing, if you [requested it](../operate/object-stores.md#a-wrong-or-empty-store). Otherwise check who can write to the store.',
  ),
  'objects-set-aside': warn(
    'hardware',
    'A new leader lacks records that the store has, so they were set aside.',
    '[Restore them](../operate/tiered-storage.md#deleted-topics-and-unclean-elections) before they expire, if you need them.',
  ),
  'restore-point-failed': warn(
    'waits',
    'Attempts to take a restore point failed. The first failure has the level `info`.',
    'Read `reason`. See [Backups are stale](../operate/alerts-features.md#backups-are-stale).',
  ),
  'restore-point-partial': warn(
    'advice',
    'A restore point lacks topics or groups, because partitions were unavailable.',
    'Run `sluice doctor`. See [Partial restore points](../operate/restore-options.md#partial-restore-points).',
  ),
  'backup-omits-credentials': warn(
    'advice',
    "Restore points do not include the users' credentials.",
    'Set `backup.encryption.key` on all nodes.',
  ),
  'backup-sweep-failed': warn(
    'advice',
    'Objects that no restore point needs could not be deleted.',
    'Check that the nodes may list and delete objects in the store.',
  ),
  'mirror-stopped': error(
    'stops',
    'A mirror partition stopped, and does not resume.',
    'See [A mirror has stopped](../operate/alerts-features.md#a-mirror-has-stopped).',
  ),
  'mirror-waits': warn(
    'waits',
    'A mirror partition cannot copy records, and keeps trying.',
    'Read `reason`. See [A mirror is waiting](../operate/alerts-features.md#a-mirror-is-waiting).',
  ),
  'mirror-partial': warn(
    'advice',
    'A mirror omits settings, ACLs, groups or other state of its source.',
    'Create what `reason` names yourself before you promote. See [A mirror is partial](../operate/alerts-features.md#a-mirror-is-partial).',
  ),
  'object-store-works': info('The object store works again.'),
  'restore-point-taken': info('A restore point is complete.'),
  'local-start-moved': info('A broker deleted local records that the object store has.'),
  'deleted-topic-removed': info('The objects of a deleted topic were removed from the store.'),
  'records-uploaded': debug('Records were uploaded to tiered storage.'),
}
