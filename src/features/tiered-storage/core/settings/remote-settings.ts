/**
 * Tiered storage settings, under Kafka's names where they exist (KIP-405, KIP-950). `features/tiered-storage/core/tiered/policy.ts` interprets
 * them for a topic.
 */
import { boolean, int, text } from '../../../../config/define.ts'
import { formats } from '../../../../config/formats.ts'
import { restoreKey } from '../../../../config/record-origins.ts'

const mib = 1024 * 1024
const localRetentionLimits = { min: -1, also: -2 }
const rateLimits = { min: 1, also: -1 }

export const remoteSettings = {
  'remote.log.storage.url': text(
    'static',
    '',
    'Object store for tiered storage and backup: s3://BUCKET/PREFIX or file:///DIRECTORY. It must be the same on all nodes.',
    formats.storeUrl,
  ),
  'remote.log.storage.endpoint': text(
    'static',
    '',
    'Endpoint of an S3-compatible store other than Amazon S3, as https://HOST:PORT.',
    formats.storeEndpoint,
  ),
  'remote.log.storage.region': text(
    'static',
    '',
    'Region of the bucket. Defaults to AWS_REGION, then to the region that the store reports, then to us-east-1.',
  ),
  'remote.log.storage.required': boolean(
    'dynamic',
    false,
    'Set for the cluster by the first broker that uses tiered storage. While it is true, a broker without remote.log.storage.url reports remote records as unavailable instead of deleted. Unset it only after removing the store from all nodes.',
  ),
  'log.local.retention.ms': int(
    'dynamic',
    -2,
    'Time for which uploaded records are also kept on brokers, in ms. -2 uses retention.ms.',
    localRetentionLimits,
  ),
  'log.local.retention.bytes': int(
    'dynamic',
    -2,
    'Maximum size of a partition on brokers before uploaded records are deleted locally, in bytes. -2 uses retention.bytes.',
    localRetentionLimits,
  ),
  'remote.log.upload.interval.ms': int(
    'dynamic',
    300_000,
    'Maximum time before new records and committed offsets are uploaded, even if they do not fill an object, in ms.',
    { min: 1 },
  ),
  'remote.log.object.bytes': int(
    'dynamic',
    32 * mib,
    'Target size of an uploaded object, in bytes.',
    {
      min: 1024,
      max: 1024 * mib,
    },
  ),
  'remote.log.manager.task.interval.ms': int(
    'static',
    5000,
    'Interval between checks for data to upload to or delete from the object store, in ms.',
    { min: 1, max: 2_147_483_647 },
  ),
  'remote.log.manager.copy.max.bytes.per.second': int(
    'dynamic',
    -1,
    'Maximum upload rate of a broker, in bytes per second. -1 disables the limit.',
    rateLimits,
  ),
  'remote.log.manager.fetch.max.bytes.per.second': int(
    'dynamic',
    -1,
    'Maximum rate at which a broker reads from the object store, in bytes per second. -1 disables the limit.',
    rateLimits,
  ),
  'remote.log.cache.bytes': int(
    'static',
    256 * mib,
    'Memory for records read ahead from the object store, in bytes.',
    { min: 1024 },
  ),
  'remote.log.request.timeout.ms': int(
    'static',
    60_000,
    'Timeout of one request to the object store, in ms.',
    { min: 1, max: 2_147_483_647 },
  ),
  'remote.log.keep.after.delete.ms': int(
    'dynamic',
    604_800_000,
    'Time for which the objects of a deleted topic are kept and can be restored, in ms.',
  ),
} as const

/** Topic configs that have no entry in `topicSettings`, the table that maps topic keys to node settings. */
export const remoteTopicSettings = {
  'remote.storage.enable': boolean(
    'topic',
    false,
    'Whether the topic uses tiered storage: records are uploaded to the object store, and read from there after local retention has deleted them.',
  ),
  'local.retention.ms': { ...remoteSettings['log.local.retention.ms'], scope: 'topic' },
  'local.retention.bytes': { ...remoteSettings['log.local.retention.bytes'], scope: 'topic' },
  'remote.log.copy.disable': boolean(
    'topic',
    false,
    'Whether uploads are paused. Remote data stays readable.',
  ),
  'remote.log.delete.on.disable': boolean(
    'topic',
    false,
    'Whether remote.storage.enable may be turned off, which deletes the topic’s remote data.',
  ),
  [restoreKey]: text(
    'topic',
    '',
    'Backup that sluice backup restore is copying into the topic. Produce requests are rejected during the restore.',
  ),
} as const

/**
 * The cluster config `remote.log.deleted.TOPIC-ID=NAME` marks a deleted topic that may still have objects in the store.
 * The controller sets it when it deletes the topic, and the broker that removes the objects unsets it. A topic also has
 * this marker from the time it disables tiered storage.
 */
export const deletedTopicPrefix = 'remote.log.deleted.'

/**
 * The controller sets the cluster config `remote.log.generation.TOPIC-ID` to the metadata offset at which a topic enabled tiered storage again.
 * See `withGeneration` in `features/tiered-storage/core/tiered/manifest.ts`.
 */
export const generationPrefix = 'remote.log.generation.'

/** See `features/tiered-storage/core/settings/store-marks.ts`. */
export const storeMarkPrefix = 'remote.log.mark.'

const storeMarkSetting = text(
  'dynamic',
  '',
  'Set by the brokers to record that the object store holds a table, tiered records or restore points. Unset it to accept a store that has lost them.',
)

const generationSetting = text(
  'dynamic',
  '',
  'Set by the controller when a topic enables tiered storage again, so that records deleted in the meantime stay deleted.',
)

const deletedTopicSetting = text(
  'dynamic',
  '',
  'Marks a deleted topic, whose objects are removed after remote.log.keep.after.delete.ms, or a topic that has disabled tiered storage. Without this entry, the objects are kept indefinitely.',
)

/** The cluster configs whose key ends in the ID of a topic or a series. */
export const markerSettings = {
  [storeMarkPrefix]: storeMarkSetting,
  [generationPrefix]: generationSetting,
  [deletedTopicPrefix]: deletedTopicSetting,
}
