/**
 * The configuration of a soak cluster. Everything that expires after days by default expires within minutes here, so
 * that a correct cluster stops growing within about 20 minutes.
 */

/** Longer than `stallMsMax`, so that a slow reader is reported before it loses records. */
export const retentionMs = 5 * 60_000

export const backupKey = 'c29hayB0ZXN0cyBlbmNyeXB0IHdpdGggdGhpcyBrZXk='

export const soakSettings: Readonly<Record<string, string>> = {
  'connections.max.reauth.ms': '60000',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'share.coordinator.state.topic.num.partitions': '2',
  'scheduled.topic.num.partitions': '2',
  'group.initial.rebalance.delay.ms': '0',
  'group.consumer.heartbeat.interval.ms': '2000',

  'log.retention.ms': String(retentionMs),
  'log.retention.check.interval.ms': '5000',
  'log.roll.ms': '60000',
  'log.cleaner.backoff.ms': '5000',
  'log.cleaner.delete.retention.ms': '60000',
  'log.cleaner.max.compaction.lag.ms': '120000',
  'log.scrub.interval.ms': '600000',
  'file.delete.delay.ms': '5000',

  'offsets.retention.minutes': '5',
  'offsets.retention.check.interval.ms': '30000',
  'producer.id.expiration.ms': String(retentionMs),
  'transactional.id.expiration.ms': String(retentionMs),
  'sluice.scheduled.receipt.ms': '60000',

  // Caches fill within minutes.
  'log.tail.cache.bytes': String(2 << 20),
  'remote.log.cache.bytes': String(8 << 20),
  'share.coordinator.job.status.max.bytes': '65536',

  'remote.log.upload.interval.ms': '10000',
  'remote.log.keep.after.delete.ms': '60000',
  'iceberg.file.delete.delay.ms': '30000',
  'backup.topics': '.*',
  'backup.interval.ms': '30000',
  'backup.retention.ms': '45000',
  'backup.pause.max.ms': '10000', // The default is too short for a saturated host.
  'backup.encryption.key': backupKey,
}
