/**
 * The replicated state machine of one `__consumer_offsets` partition: its groups and their committed offsets. Delayed
 * requests and member sessions are not in the log. `log/coordinators` keeps them in memory, and a new coordinator
 * starts without them.
 */
import { type PartitionIndex } from '../../../../base/id.ts'
import { clientIdPattern } from '../../../../cluster/access/core/client-usage.ts'
import { type StateMachine } from '../../../state-machine/core/state-machine.ts'
import {
  type GroupRecord,
  type NegativeOffsetRecord,
  type PendingOffsetRecord,
  type StoredClassicGroup,
  type StoredOffset,
} from './records.ts'
import { entryBytes } from '../state-budget.ts'
import { memberExcessBytes } from '../heap-bytes.ts'
import {
  consumerFormat,
  type FeatureFormat,
  formatOfRecord,
  type GroupFormat,
  type ModernGroup,
} from './group-format.ts'
import { type GroupType } from '../../../../protocol/core/api/consumer-groups.ts'

/** A classic group as of its latest record. */
export interface PersistedClassicGroup extends StoredClassicGroup {
  readonly type: 'classic'
  readonly id: string
}

/** A group of any type. The type is the protocol that the group currently uses. */
export type Group = ModernGroup | PersistedClassicGroup

/** A committed offset with its topic-partition. */
export interface PartitionOffset extends StoredOffset {
  readonly topic: string
  readonly partition: PartitionIndex
}

/** The parts of the state that have a revision: the committed offsets, and the set of group IDs of each type. */
export type RevisedState = 'offsets' | GroupType

type GroupOffsets = Map<string, Map<PartitionIndex, StoredOffset>>

export class GroupStateMachine implements StateMachine<GroupRecord> {
  readonly #formats: readonly FeatureFormat[]
  readonly #groups = new Map<string, Group>()
  readonly #offsets = new Map<string, GroupOffsets>()
  /** Offsets that open transactions will commit, by producer ID. */
  readonly #pending = new Map<number, Map<string, PendingOffsetRecord>>()
  /** By group ID and `offsetKey`. */
  readonly #negative = new Map<string, Map<string, NegativeOffsetRecord>>()
  readonly #revisions: Partial<Record<RevisedState, number>> = {}
  #bytes = 0
  /** By the pattern of the group IDs. */
  readonly #familyBytes = new Map<string, number>()

  /** `formats` are those of the group types that features bring. */
  constructor(formats: readonly FeatureFormat[]) {
    this.#formats = formats
  }

  /** The estimated memory of the state. */
  bytes(): number {
    return this.#bytes
  }

  /** The memory of the groups whose IDs differ from this one only in counters and random parts. */
  familyBytes(groupId: string): number {
    return this.#familyBytes.get(clientIdPattern(groupId)) ?? 0
  }

  replay(record: GroupRecord): void {
    const before = this.#bytes
    this.#bytes -= this.#bytesOf(record)
    if (record.type === 'offset') this.#replayOffset(record)
    else if (record.type === 'pending-offset') replayInto(this.#pending, record.producerId, record)
    else if (record.type === 'negative-offset') replayInto(this.#negative, record.groupId, record)
    else this.#replayGroup(record)
    this.#bytes += this.#bytesOf(record)
    if (this.#bytes === before) return
    const family = clientIdPattern(record.groupId)
    const bytes = (this.#familyBytes.get(family) ?? 0) + this.#bytes - before
    if (bytes === 0) this.#familyBytes.delete(family)
    else this.#familyBytes.set(family, bytes)
  }

  /** The memory of the entries that a record can change. */
  #bytesOf(record: GroupRecord): number {
    const { groupId } = record
    const idBytes = this.has(groupId) ? entryBytes.group + groupId.length : 0
    if (record.type === 'offset')
      return idBytes + offsetBytes(this.offset(groupId, record.topic, record.partition))
    if (record.type === 'pending-offset' || record.type === 'negative-offset') {
      const records =
        record.type === 'pending-offset'
          ? this.#pending.get(record.producerId)
          : this.#negative.get(groupId)
      const known = records?.get(offsetKey(record))?.value
      return idBytes + (known === undefined ? 0 : 2 * (offsetBytes(known) + groupId.length))
    }
    const group = this.#groups.get(groupId)
    if (group === undefined) return idBytes
    if (group.type !== 'classic') {
      const extraBytes = this.#formatOf(group).extraBytes?.(group) ?? 0
      return idBytes + group.members.size * entryBytes.member + extraBytes
    }
    return group.members.reduce(
      (sum, { metadata, assignment }) =>
        sum + entryBytes.member + metadata.length + assignment.length,
      idBytes,
    )
  }

  /** Returns a number that grows whenever this part of the state changes. */
  revisionOf(state: RevisedState): number {
    return this.#revisions[state] ?? 0
  }

  /** Returns undefined for a group ID that has only committed offsets. */
  group(groupId: string): Group | undefined {
    return this.#groups.get(groupId)
  }

  /** Returns the records that delete a group but keep its offsets. */
  tombstonesOf(group: Group): readonly GroupRecord[] {
    if (group.type === 'classic') return [{ type: 'classic-group', groupId: group.id }]
    return this.#formatOf(group).tombstones(group)
  }

  /** Whether the ID has a group or committed offsets. */
  has(groupId: string): boolean {
    return this.#groups.has(groupId) || this.#offsets.has(groupId) || this.#negative.has(groupId)
  }

  /** Returns every ID that has a group or committed offsets. */
  ids(): ReadonlySet<string> {
    return new Set([...this.#groups.keys(), ...this.#offsets.keys(), ...this.#negative.keys()])
  }

  offset(groupId: string, topic: string, partition: PartitionIndex): StoredOffset | undefined {
    return this.#offsets.get(groupId)?.get(topic)?.get(partition)
  }

  *offsets(groupId: string): Generator<PartitionOffset> {
    for (const [topic, partitions] of this.#offsets.get(groupId) ?? []) {
      for (const [partition, stored] of partitions) yield { topic, partition, ...stored }
    }
  }

  negativeOffset(
    groupId: string,
    topic: string,
    partition: PartitionIndex,
  ): NegativeOffsetRecord['value'] {
    return this.#negative.get(groupId)?.get(offsetKey({ groupId, topic, partition }))?.value
  }

  negativeOffsets(groupId: string): readonly NegativeOffsetRecord[] {
    return [...(this.#negative.get(groupId)?.values() ?? [])]
  }

  /** Returns the offsets that the producer's open transaction will commit. */
  pendingOfProducer(producerId: number): readonly PendingOffsetRecord[] {
    return [...(this.#pending.get(producerId)?.values() ?? [])]
  }

  /** Returns a group's pending transactional offsets, one record per partition. */
  pendingOfGroup(groupId: string): readonly PendingOffsetRecord[] {
    const byKey = new Map<string, PendingOffsetRecord>()
    for (const records of this.#pending.values())
      for (const [key, record] of records) if (record.groupId === groupId) byKey.set(key, record)
    return [...byKey.values()]
  }

  /** Whether an open transaction has a pending commit for this offset. */
  isPending(groupId: string, topic: string, partition: PartitionIndex): boolean {
    if (this.#pending.size === 0) return false
    const key = offsetKey({ groupId, topic, partition })
    return this.#pending.values().some((records) => records.has(key))
  }

  #formatOf(group: ModernGroup): GroupFormat {
    return this.#formats.find(({ type }) => type === group.type) ?? consumerFormat
  }

  #revise(state: RevisedState): void {
    this.#revisions[state] = this.revisionOf(state) + 1
  }

  #replayGroup(record: GroupMetadataRecord): void {
    const { groupId } = record
    const before = this.#groups.get(groupId)
    const after = applyGroupRecord(before, record, this.#formats)
    if (before?.type !== after?.type) {
      this.#bytes += excessOf(after) - excessOf(before)
      if (before !== undefined) this.#revise(before.type)
      if (after !== undefined) this.#revise(after.type)
    } else if ('memberId' in record)
      this.#bytes += excessOf(after, record.memberId) - excessOf(before, record.memberId)
    if (after === undefined) this.#groups.delete(groupId)
    else this.#groups.set(groupId, after)
  }

  #replayOffset(record: GroupRecord & { readonly type: 'offset' }): void {
    const { groupId, topic, partition, value } = record
    this.#revise('offsets')
    const topics: GroupOffsets =
      this.#offsets.get(groupId) ?? new Map<string, Map<PartitionIndex, StoredOffset>>()
    const partitions = topics.get(topic) ?? new Map<PartitionIndex, StoredOffset>()
    if (value !== undefined) {
      this.#offsets.set(groupId, topics)
      topics.set(topic, partitions)
      partitions.set(partition, value)
      return
    }
    partitions.delete(partition)
    if (partitions.size === 0) topics.delete(topic)
    if (topics.size === 0) this.#offsets.delete(groupId)
  }
}

type GroupMetadataRecord = Exclude<
  GroupRecord,
  { readonly type: 'offset' | 'pending-offset' | 'negative-offset' }
>

/** Adds a record to its owner's entries, or applies its tombstone. An owner without entries is removed. */
function replayInto<K, R extends PendingOffsetRecord | NegativeOffsetRecord>(
  byOwner: Map<K, Map<string, R>>,
  owner: K,
  record: R,
): void {
  const records = byOwner.get(owner) ?? new Map<string, R>()
  if (record.value === undefined) records.delete(offsetKey(record))
  else records.set(offsetKey(record), record)
  if (records.size === 0) byOwner.delete(owner)
  else byOwner.set(owner, records)
}

/**
 * Applies a record to a group. One batch may delete a group and create one of another type with the same ID. A
 * tombstone therefore never affects a group of another type, and a record with a value replaces such a group.
 */
function applyGroupRecord(
  before: Group | undefined,
  record: GroupMetadataRecord,
  formats: readonly FeatureFormat[],
): Group | undefined {
  const { groupId, value } = record
  if (record.type === 'classic-group') {
    if (record.value !== undefined) return { type: 'classic', id: groupId, ...record.value }
    return before?.type === 'classic' ? undefined : before
  }
  const format: GroupFormat = formatOfRecord(formats, record) ?? consumerFormat
  if (before?.type === format.type) return format.replay(before, record)
  return value === undefined ? before : format.replay(format.create(groupId), record)
}

/** What the large fields of one member take, or those of all members. */
function excessOf(group: Group | undefined, memberId?: string): number {
  if (group === undefined || group.type === 'classic') return 0
  const ids = memberId === undefined ? [...group.members.keys()] : [memberId]
  return ids.reduce((sum, id) => sum + memberExcessBytes(group.members.get(id)), 0)
}

function offsetBytes(stored: { readonly metadata: string } | undefined): number {
  return stored === undefined ? 0 : entryBytes.offset + stored.metadata.length
}

function offsetKey(of: Pick<PendingOffsetRecord, 'groupId' | 'topic' | 'partition'>): string {
  return JSON.stringify([of.groupId, of.topic, of.partition])
}
