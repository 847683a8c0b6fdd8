/**
 * Settings of the object store that keeps old records, under Kafka's names where Kafka has them (KIP-405, KIP-950). `core/tiered/policy.ts`
 * says what they mean for one topic.
 */
import { boolean, int, type Setting, text } from './define.ts'

const mib = 1024 * 1024
const asTotal = { min: -1, also: -2 }
const rate = { min: 1, also: -1 }

export const remoteSettings = {
  'remote.log.storage.url': text(
    'static',
    '',
    'Object store for old records, s3://BUCKET/PREFIX or file:///FOLDER; the same on all nodes.',
  ),
  'remote.log.storage.endpoint': text(
    'static',
    '',
    'Address of a store that speaks S3 and is not Amazon’s, https://HOST:PORT.',
  ),
  'remote.log.storage.region': text(
    'static',
    '',
    'Region of the bucket; default: the variable AWS_REGION, else us-east-1.',
  ),
  'remote.log.storage.required': boolean(
    'dynamic',
    false,
    'Set for the cluster by the first broker that uses tiered storage. While it is true, a broker without remote.log.storage.url reports remote records as unavailable instead of deleted. Unset it only after removing the store from all nodes.',
  ),
  'log.local.retention.ms': int(
    'dynamic',
    -2,
    'Age up to which records that are in the object store stay on brokers, too; -2: as retention.ms.',
    asTotal,
  ),
  'log.local.retention.bytes': int(
    'dynamic',
    -2,
    'Bytes of a partition that stay on brokers though they are in the object store; -2: as retention.bytes.',
    asTotal,
  ),
  'remote.log.upload.interval.ms': int(
    'dynamic',
    300_000,
    'Time after which the newest records and the positions of groups are uploaded, however few they are.',
    { min: 1 },
  ),
  'remote.log.object.bytes': int('dynamic', 32 * mib, 'Bytes of records in one object.', {
    min: 1024,
    max: 1024 * mib,
  }),
  'remote.log.manager.task.interval.ms': int(
    'static',
    5000,
    'Time between two looks at what a partition has to upload or to delete.',
    { min: 1, max: 2_147_483_647 },
  ),
  'remote.log.manager.copy.max.bytes.per.second': int(
    'dynamic',
    -1,
    'Bytes a second that a broker uploads; -1: no limit.',
    rate,
  ),
  'remote.log.manager.fetch.max.bytes.per.second': int(
    'dynamic',
    -1,
    'Bytes a second that a broker reads from the object store; -1: no limit.',
    rate,
  ),
  'remote.log.cache.bytes': int(
    'static',
    256 * mib,
    'Memory of a broker for records that were read ahead from the object store.',
    { min: 1024 },
  ),
  'remote.log.request.timeout.ms': int(
    'static',
    60_000,
    'Time after which a request to the object store is given up.',
    { min: 1, max: 2_147_483_647 },
  ),
  'remote.log.keep.after.delete.ms': int(
    'dynamic',
    604_800_000,
    'Time for which the objects of a deleted topic can still be restored.',
  ),
} as const

/** A topic that has this setting takes only the records of a backup (`engine/backup/restore.ts`). */
export const restoreKey = 'remote.restore.from'

/** Settings that only a topic has: no node's setting is their default. */
export const remoteTopicSettings = {
  'remote.storage.enable': boolean(
    'topic',
    false,
    'Whether records are copied to the object store, and read from there once brokers have deleted them.',
  ),
  'local.retention.ms': { ...remoteSettings['log.local.retention.ms'], scope: 'topic' },
  'local.retention.bytes': { ...remoteSettings['log.local.retention.bytes'], scope: 'topic' },
  'remote.log.copy.disable': boolean(
    'topic',
    false,
    'Whether uploads stop; what is in the object store can still be read.',
  ),
  'remote.log.delete.on.disable': boolean(
    'topic',
    false,
    'Whether remote.storage.enable may be turned off, which deletes what is in the object store.',
  ),
  [restoreKey]: text(
    'topic',
    '',
    'The backup that sluice backup restore is copying into the topic; producers are refused meanwhile.',
  ),
} as const

/**
 * The cluster has a config `remote.log.deleted.TOPIC-ID=NAME` for each deleted topic that may still have objects. The controller sets it
 * with the deletion, and the broker that has removed the objects takes it away. A topic that turns the store off has the line from then on.
 */
export const deletedTopicPrefix = 'remote.log.deleted.'

/**
 * The controller sets the cluster config `remote.log.generation.TOPIC-ID` to the metadata offset at which a topic enabled tiered storage again.
 * See `withGeneration` in `core/tiered/manifest.ts`.
 */
export const generationPrefix = 'remote.log.generation.'

const generationSetting = text(
  'dynamic',
  '',
  'Set by the controller when a topic enables tiered storage again, so that records deleted in the meantime stay deleted.',
)

const deletedTopicSetting = text(
  'dynamic',
  '',
  'A deleted topic whose objects go after remote.log.keep.after.delete.ms, or one that has turned the store off; without this line they stay for ever.',
)

/** The description of a cluster config whose key ends in a topic ID; undefined for any other key. */
export function topicMarkerSetting(key: string): Setting | undefined {
  if (key.startsWith(generationPrefix)) return generationSetting
  return key.startsWith(deletedTopicPrefix) ? deletedTopicSetting : undefined
}
