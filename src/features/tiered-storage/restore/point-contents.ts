/** Lists everything in a restore point, without a cluster. Of its records, only schemas and scheduled records are read. */
import { partitionKey } from '../../../base/id.ts'
import { isInternalTopic, schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { pointOwnership } from '../core/backup/point-ownership.ts'
import { type PointDocument } from '../core/backup/restore-point.ts'
import { isQuotaEntity } from '../../../config/client-quotas.ts'
import { consumerLag } from '../../../log/coordinators/core/lag.ts'
import { bytesOf } from '../core/tiered/manifest.ts'
import { type Compressor } from '../../../ports/compressor.ts'
import { type BackupReader } from './backup-reader.ts'
import { registryOf, scheduledOf } from './backup-records.ts'
import { type NotRestored } from './not-restored.ts'
import { orDamage, type RestorePoint } from './point-reader.ts'
import { omissionsOf } from './restore-cluster.ts'
import { decodeShare, shareLag } from '../../queues/core/index.ts'

export interface TopicContents {
  readonly name: string
  readonly id: string
  /** Completes "NAME is …". Null for a topic that belongs to no feature. */
  readonly owner: string | null
  readonly replicationFactor: number
  readonly config: Readonly<Record<string, string>>
  readonly partitions: readonly { readonly start: number; readonly end: number }[]
  readonly bytes: number
  /** This and `schedules` are null if the copy of `__scheduled` is corrupt. */
  readonly scheduledCount: number | null
  readonly schedules: readonly string[] | null
}

export interface GroupContents {
  readonly group: string
  readonly type: 'consumer' | 'queue'
  readonly topics: readonly string[]
  /** The offsets that the group had yet to process. */
  readonly lag: number
}

export interface PointContents {
  readonly point: string
  readonly clusterId: string
  readonly atMs: number
  readonly isPartial: boolean
  readonly topics: readonly TopicContents[]
  readonly groups: readonly GroupContents[]
  /** Null if the copy of the registry is corrupt. */
  readonly subjects: readonly string[] | null
  /** The users whose credentials the restore point has. */
  readonly users: readonly string[]
  readonly acls: PointDocument['acls']
  readonly quotas: PointDocument['configs']
  /** The dynamic configs of the cluster and of groups. */
  readonly configs: PointDocument['configs']
  /** What the cluster had and the restore point lacks. */
  readonly notIncluded: readonly NotRestored[]
  /** The corrupt objects that kept a part from being listed. */
  readonly problems: readonly string[]
}

/** Rejects with `ObjectStoreFault`. */
export async function pointContents(
  compressor: Compressor,
  from: { readonly backups: BackupReader; readonly point: RestorePoint },
): Promise<PointContents> {
  const { point } = from
  const { document } = point
  const ownership = pointOwnership(point)
  const topics = document.topics.filter(
    ({ name }) => !isInternalTopic(name) && !(name === schemasTopic && document.hasRegistry),
  )
  const tally = await orDamage(
    scheduledOf(
      compressor,
      from,
      topics.map(({ name }) => name),
    ),
  )
  const registry = document.hasRegistry ? await orDamage(registryOf(compressor, from)) : undefined
  const configs = document.configs.filter(({ values }) => Object.keys(values).length > 0)
  const hasCredentials = document.credentials !== undefined
  return {
    point: point.id,
    clusterId: point.series.location.clusterId,
    atMs: point.atMs,
    isPartial: document.partial !== undefined,
    topics: topics.map(({ name, id, replicationFactor, configs: config, partitions }) => {
      const scheduled = typeof tally === 'string' ? undefined : tally.of(name)
      return {
        name,
        id,
        owner: ownership.ownerOf(name) === undefined ? null : ownership.describe(name),
        replicationFactor,
        config,
        partitions: partitions.map(({ start, end }) => ({ start, end })),
        bytes: bytesOf(partitions),
        scheduledCount: scheduled?.pendingCount ?? null,
        schedules: scheduled?.schedules ?? null,
      }
    }),
    groups: groupsOf(point),
    subjects: typeof registry === 'string' ? null : (registry?.subjects().toSorted() ?? []),
    users: hasCredentials ? document.userNames : [],
    acls: document.acls,
    quotas: configs.filter(({ resource }) => isQuotaEntity(resource)),
    configs: configs.filter(({ resource }) => !isQuotaEntity(resource)),
    notIncluded: omissionsOf(point, { restoresUsers: hasCredentials, skipsAcls: false }),
    problems: [tally, registry].filter((one) => typeof one === 'string'),
  }
}

function groupsOf({ document, offsets, shares }: RestorePoint): readonly GroupContents[] {
  const copies = new Map(
    document.topics.flatMap(({ name, partitions }) =>
      partitions.map((copy) => [partitionKey(copy), { ...copy, name }] as const),
    ),
  )
  const consumers = [...offsets.values()].flat().flatMap((one) => {
    const copy = copies.get(partitionKey(one))
    if (copy === undefined) return []
    const committed = one.isFromStart === true ? undefined : one.committed
    const lag = consumerLag({ committed, logStart: copy.start, highWatermark: copy.end })
    return { group: one.group, type: 'consumer' as const, topic: copy.name, lag }
  })
  const queues = shares.flatMap((one) => {
    const copy = copies.get(partitionKey(one))
    if (copy === undefined) return []
    const lag = shareLag(decodeShare(one.state), copy)
    return { group: one.group, type: 'queue' as const, topic: copy.name, lag }
  })
  return [...Map.groupBy([...consumers, ...queues], ({ group }) => group)]
    .map(([group, rows]) => ({
      group,
      type: rows[0]?.type ?? 'consumer',
      topics: [...new Set(rows.map(({ topic }) => topic))].toSorted(),
      lag: rows.reduce((sum, { lag }) => sum + lag, 0),
    }))
    .toSorted((one, other) => (one.group < other.group ? -1 : 1))
}
