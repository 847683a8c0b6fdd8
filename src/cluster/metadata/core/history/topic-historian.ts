/** Builds a topic's history for `sluice why`: its creation, config changes, leader changes and ISR changes. */
import { jsonKeyOrderKey } from '../../../../base/json-key.ts'
import { type NodeId, type TopicId } from '../../../../base/id.ts'
import { type PastEvent } from '../../../../protocol/core/api/explain.ts'
import { type PartitionChangeRecord, type PartitionRecord } from '../records/partition.ts'
import { type MetadataRecord } from '../records/record.ts'
import { type Historian, type LogEntry, BrokerCauses } from './historian.ts'

interface KnownPartition {
  readonly replicas: readonly NodeId[]
  readonly leader: NodeId | undefined
  /** Absent when the log is not read from its beginning. */
  readonly isr: readonly NodeId[] | undefined
}

/** A partition change. Other partitions in the batch may have the same description. */
interface DescribedChange {
  readonly what: string
  readonly why: string | undefined
}

/** Follows a topic by name, across deletion and recreation. */
export class TopicHistorian implements Historian {
  readonly #name: string
  readonly #stopping = new Set<NodeId>()
  #topicId: TopicId | undefined
  #partitions = new Map<number, KnownPartition>()

  /** `topicId` is the topic's current ID, needed when the log is not read from its beginning. */
  constructor(name: string, topicId: TopicId | undefined) {
    this.#name = name
    this.#topicId = topicId
  }

  read({ atMs, records }: LogEntry): readonly PastEvent[] {
    const causes = new BrokerCauses(this.#stopping)
    const topicEvents: PastEvent[] = []
    /** Groups partitions by event, so that a broker failure is one line instead of fifty. */
    const grouped = new Map<string, DescribedChange & { readonly partitions: number[] }>()
    for (const record of records) {
      causes.observe(record)
      const what = this.#readTopic(record)
      if (what !== undefined) topicEvents.push({ atMs, what })
      if (record.type !== 'partition-change' || record.topicId !== this.#topicId) continue
      for (const change of this.#readChange(record, causes)) {
        const key = `${change.what}\n${change.why ?? ''}`
        const same = grouped.getOrInsertComputed(key, () => ({ ...change, partitions: [] }))
        same.partitions.push(record.partition)
      }
    }
    const changes = [...grouped.values()].map(({ what, why, partitions }) => {
      const label = `${this.#name}-${partitions.join(',')}`
      return { atMs, what: `${label}: ${what}`, ...(why !== undefined && { why }) }
    })
    return [...topicEvents, ...changes]
  }

  #readTopic(record: MetadataRecord): string | undefined {
    const name = this.#name
    if (record.type === 'topic' && record.name === name) {
      this.#topicId = record.topicId
      this.#partitions = new Map()
      return `topic ${name} was created`
    }
    if (record.type === 'remove-topic' && record.topicId === this.#topicId) {
      this.#topicId = undefined
      return `topic ${name} was deleted`
    }
    // The key order is part of creating a topic.
    if (
      record.type === 'config' &&
      record.resource === `topic/${name}` &&
      record.key !== jsonKeyOrderKey
    )
      return record.value === undefined
        ? `${record.key} was unset`
        : `${record.key} was set to ${record.value}`
    if (record.type === 'partition' && record.topicId === this.#topicId)
      return this.#readPartition(record)
    return undefined
  }

  #readPartition({ partition, replicas, leader, isr }: PartitionRecord): string {
    this.#partitions.set(partition, { replicas, leader, isr })
    const label = `${this.#name}-${partition} was created on brokers ${replicas.join(', ')}`
    return leader === undefined ? `${label}, without a leader` : `${label}, with leader ${leader}`
  }

  #readChange(record: PartitionChangeRecord, causes: BrokerCauses): readonly DescribedChange[] {
    const before = this.#partitions.get(record.partition)
    const replicas = record.replicas ?? before?.replicas ?? []
    const isr = record.isr ?? before?.isr
    const leader = record.leader === 'none' ? undefined : (record.leader ?? before?.leader)
    this.#partitions.set(record.partition, { replicas, leader, isr })
    const changes: DescribedChange[] = []
    if (record.replicas !== undefined && before !== undefined)
      changes.push({ what: assignmentChange(record, replicas), why: undefined })
    if (record.leader !== undefined)
      changes.push(leaderChange({ before: before?.leader, leader, replicas, record, causes }))
    if (record.isr !== undefined && before?.isr !== undefined)
      changes.push(
        ...isrChanges(
          before.isr.filter((id) => replicas.includes(id)),
          record.isr,
          causes,
        ),
      )
    return changes
  }
}

function assignmentChange(record: PartitionChangeRecord, replicas: readonly NodeId[]): string {
  const { addingReplicas = [], removingReplicas = [] } = record
  if (addingReplicas.length + removingReplicas.length === 0)
    return `replicas are on brokers ${replicas.join(', ')}`
  const target = replicas.filter((id) => !removingReplicas.includes(id))
  return `is being reassigned to brokers ${target.join(', ')}`
}

function leaderChange(of: {
  readonly before: NodeId | undefined
  readonly leader: NodeId | undefined
  readonly replicas: readonly NodeId[]
  readonly record: PartitionChangeRecord
  readonly causes: BrokerCauses
}): DescribedChange {
  const { before, leader, replicas, record, causes } = of
  const cause = causes.of([before, leader])
  if (leader === undefined) {
    const why = cause ?? 'no online replica is known to have every acknowledged record'
    return { what: 'no leader', why }
  }
  if (record.isUnclean === true) {
    const why =
      'no replica was known to have every acknowledged record, and this was the most complete one online'
    return { what: `broker ${leader} became the leader, and acknowledged records may be lost`, why }
  }
  const moved = record.replicas === undefined ? undefined : 'a reassignment changed the replicas'
  if (before === leader)
    return { what: `broker ${leader} remains the leader, in a new epoch`, why: cause ?? moved }
  const what =
    before === undefined
      ? `broker ${leader} became the leader`
      : `broker ${leader} replaced broker ${before} as the leader`
  const isPreferred = leader === replicas[0]
  return {
    what,
    why: cause ?? moved ?? (isPreferred ? 'it is the preferred leader, and in sync' : undefined),
  }
}

function isrChanges(
  before: readonly NodeId[],
  isr: readonly NodeId[],
  causes: BrokerCauses,
): readonly DescribedChange[] {
  const gone = before.filter((id) => !isr.includes(id))
  const back = isr.filter((id) => !before.includes(id))
  const changes: DescribedChange[] = []
  if (gone.length > 0) {
    const why =
      causes.of(gone) ??
      'it stopped fetching from the leader, or fell behind (replica.lag.time.max.ms)'
    changes.push({ what: `broker ${gone.join(', ')} is out of sync`, why })
  }
  if (back.length > 0)
    changes.push({ what: `broker ${back.join(', ')} is in sync again`, why: 'it has caught up' })
  return changes
}
