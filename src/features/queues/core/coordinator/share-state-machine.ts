/**
 * The replicated state machine of one `__share_group_state` partition, the counterpart of Kafka's
 * `ShareCoordinatorShard`. It holds the delivery state of each share-partition. A partition leader first claims a
 * state, which fences earlier leaders, and then saves updates to it. The group coordinator resets it.
 *
 * Invariants:
 * - A state is saved only under its latest claim, and an earlier leader never takes a claim from a later one.
 * - Under one claim, a save never replaces a later one.
 *
 * Decisions assert these invariants. `replay` does not, because a stored log must load whatever it contains.
 */
import { assert } from '../../../../base/assert.ts'
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import {
  epoch,
  type Epoch,
  partitionIndex,
  type PartitionIndex,
  topicId,
  type TopicId,
  partitionKey,
} from '../../../../base/id.ts'
import { type ItemError, reject } from '../../../../protocol/core/api/error-code.ts'
import {
  type ClaimShareStateRequest,
  type ClaimShareStateResponse,
  type ResetShareStateRequest,
  type ResetShareStateResponse,
  type SaveShareStateRequest,
  type SaveShareStateResponse,
} from '../api/share-groups.ts'
import { decodeShare, encodeShare, initialShare } from '../partition/saved-share.ts'
import {
  decided,
  type Decision,
  type StateMachine,
  type RecordCodec,
} from '../../../../log/state-machine/core/state-machine.ts'
import { entryBytes } from '../../../../log/coordinators/core/state-budget.ts'
import { decodeJobRecord, encodeJobRecord, type JobRecord } from './job-records.ts'
import { JobTable } from './job-table.ts'
import {
  decodeKeyStarts,
  encodeKeyStarts,
  type KeyStartsRecord,
  keyStartsRecordType,
  KeyStartsTable,
} from './key-starts.ts'
import {
  decodePermits,
  encodePermits,
  type PermitLedger,
  type PermitRecord,
  permitRecordType,
} from './permit-ledger.ts'

interface StoredState {
  readonly leaderEpoch: Epoch
  /** Identifies the leader that owns the state. Empty after a reset. */
  readonly claimId: string
  readonly sequence: number
  /** The topic's partition count when the group started on this partition, or 0 if an operator set the start offset. */
  readonly partitionCount: number
  readonly state: Uint8Array
}

/** The complete state of one share-partition. A record without a value is a tombstone. */
export interface ShareStateRecord {
  readonly groupId: string
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly value?: StoredState
}

/** Any record of `__share_group_state`. */
export type ShareCoordinatorRecord = ShareStateRecord | PermitRecord | KeyStartsRecord | JobRecord

export type StoredRecord = Required<ShareStateRecord>
type StateDecision<T> = Decision<ShareCoordinatorRecord, T>

const fenced: ItemError = {
  code: 'FENCED_LEADER_EPOCH',
  message: 'The partition leader has changed, or the offsets of the group were reset.',
}

export class ShareStateMachine implements StateMachine<ShareCoordinatorRecord> {
  /** `job-decisions.ts` decides its records. */
  readonly jobs = new JobTable()
  /** `key-arbiter.ts` decides its records. */
  readonly keyStarts = new KeyStartsTable()
  readonly #ledgers = new Map<string, PermitLedger>()
  readonly #groups = new Map<string, Map<string, StoredRecord>>()
  readonly #revisions = new Map<string, number>()
  /** The number of stored states of each topic, so that a sweep need not visit them. */
  readonly #countsByTopic = new Map<TopicId, number>()
  #replayedCount = 0
  #bytes = 0
  /** The states that may have locks or permits, so that a periodic check need not visit the others. */
  readonly #leaseCandidates = new Set<StoredRecord>()
  /** The revision shared by all groups that have no state. */
  #emptyRevision = 0

  /** Changes with every record. */
  get revision(): number {
    return this.#replayedCount
  }

  /** An estimate of the heap for the delivery states and the starts of keys. The job statuses have their own limit. */
  bytes(): number {
    return this.#bytes + this.keyStarts.bytes
  }

  /** Returns the states for which `hasLeases` holds. The others are not tested again until they are written. */
  leasedStates(hasLeases: (stored: StoredRecord) => boolean): readonly StoredRecord[] {
    for (const stored of this.#leaseCandidates)
      if (!hasLeases(stored)) this.#leaseCandidates.delete(stored)
    return [...this.#leaseCandidates]
  }

  /** Returns a number that changes whenever one of the group's states is written. */
  revisionOf(groupId: string): number {
    return this.#revisions.get(groupId) ?? this.#emptyRevision
  }

  /** The stored states of a group, by `partitionKey`. */
  statesOf(groupId: string): ReadonlyMap<string, StoredRecord> {
    return this.#groups.get(groupId) ?? new Map()
  }

  ledgerOf(groupId: string): PermitLedger | undefined {
    return this.#ledgers.get(groupId)
  }

  replay(record: ShareCoordinatorRecord): void {
    this.#replayedCount += 1
    if (!('type' in record)) this.#replayState(record)
    else if (record.type === 'key-starts') this.keyStarts.replay(record)
    else if (record.type !== 'permits') this.jobs.replay(record)
    else if (record.ledger === undefined) this.#ledgers.delete(record.groupId)
    else this.#ledgers.set(record.groupId, record.ledger)
  }

  #replayState({ value, ...key }: ShareStateRecord): void {
    const states = this.#groups.get(key.groupId) ?? new Map<string, StoredRecord>()
    const sizeBefore = states.size
    const before = states.get(partitionKey(key))
    if (before !== undefined) this.#leaseCandidates.delete(before)
    this.#bytes +=
      stateBytes(key.groupId, value?.state) - stateBytes(key.groupId, before?.value.state)
    if (value === undefined) states.delete(partitionKey(key))
    else {
      const stored = { ...key, value }
      states.set(partitionKey(key), stored)
      this.#leaseCandidates.add(stored)
    }
    const count = (this.#countsByTopic.get(key.topicId) ?? 0) + states.size - sizeBefore
    if (count === 0) this.#countsByTopic.delete(key.topicId)
    else this.#countsByTopic.set(key.topicId, count)
    if (states.size === 0) this.#groups.delete(key.groupId)
    else this.#groups.set(key.groupId, states)
    if (states.size > 0) this.#revisions.set(key.groupId, this.#replayedCount)
    else {
      this.#revisions.delete(key.groupId)
      this.#emptyRevision = this.#replayedCount
    }
  }

  /** With `ifNew`, a partition without a state gets that error. */
  decideClaim(
    request: ClaimShareStateRequest,
    ifNew?: ItemError,
  ): StateDecision<ClaimShareStateResponse> {
    const { groupId, claimId } = request
    if (claimId === '') return reject('INVALID_REQUEST', 'The claim ID is missing.')
    const records: ShareStateRecord[] = []
    let counts: ReadonlyMap<TopicId, number> | undefined
    const firstCountOf = (id: TopicId): number | undefined =>
      (counts ??= this.firstPartitionCounts(groupId)).get(id)
    const partitions = request.partitions.map((requested) => {
      const { leaderEpoch } = requested
      const topicPartition = { topicId: requested.topicId, partition: requested.partition }
      const stored = this.#find(groupId, topicPartition)
      if (stored === undefined ? requested.needsState === true : stored.leaderEpoch > leaderEpoch)
        return { ...topicPartition, error: fenced, state: new Uint8Array(0) }
      if (stored === undefined && ifNew !== undefined) {
        const error = { code: ifNew.code, message: ifNew.message }
        return { ...topicPartition, error, state: new Uint8Array(0) }
      }
      const { partitionCount, state } =
        stored ?? initialState(requested, firstCountOf(requested.topicId))
      const value = { leaderEpoch, claimId, sequence: 0, partitionCount, state }
      records.push({ groupId, ...topicPartition, value })
      return { ...topicPartition, state }
    })
    return this.#write('claim', records, { partitions })
  }

  decideSave(request: SaveShareStateRequest): StateDecision<SaveShareStateResponse> {
    const { groupId } = request
    if (!request.partitions.every(({ state }) => isValidState(state)))
      return reject('INVALID_REQUEST', 'The share group state cannot be decoded.')
    const records: ShareStateRecord[] = []
    const partitions = request.partitions.map(({ claimId, sequence, state, ...save }) => {
      const topicPartition = { topicId: save.topicId, partition: save.partition }
      const stored = this.#find(groupId, topicPartition)
      if (claimId === '') return { ...topicPartition, error: fenced }
      if (stored?.claimId !== claimId) return { ...topicPartition, error: fenced }
      if (sequence > stored.sequence)
        records.push({ groupId, ...topicPartition, value: { ...stored, sequence, state } })
      return topicPartition
    })
    return this.#write('save', records, { partitions })
  }

  decideReset(request: ResetShareStateRequest): StateDecision<ResetShareStateResponse> {
    const { groupId, forgetsAll } = request
    if (!request.partitions.every(({ state }) => state === undefined || isValidState(state)))
      return reject('INVALID_REQUEST', 'The share group state cannot be decoded.')
    const before = [...(this.#groups.get(groupId)?.values() ?? [])]
    const records = request.partitions.map(
      ({ startOffset, state: restored, ...start }): ShareStateRecord => {
        const topicPartition = { topicId: start.topicId, partition: start.partition }
        if (startOffset === undefined) return { groupId, ...topicPartition }
        const {
          leaderEpoch = epoch(0),
          partitionCount = 0,
          state: old,
        } = this.#find(groupId, topicPartition) ?? {}
        const queue = old && decodeShare(old).queue && { queue: { keyLocks: [] } }
        const state = restored ?? encodeShare({ ...initialShare(startOffset), ...queue })
        const value = { leaderEpoch, claimId: '', sequence: 0, partitionCount, state }
        return { groupId, ...topicPartition, value }
      },
    )
    const partitions = before.map(({ topicId: id, partition, value: { leaderEpoch, state } }) => {
      return { topicId: id, partition, leaderEpoch, state }
    })
    if (forgetsAll !== true) return this.#write('reset', records, { partitions })
    const ledger = this.#ledgers.has(groupId) ? [{ type: 'permits', groupId } as const] : []
    return decided([...before.map(tombstoneOf), ...ledger], { partitions })
  }

  /** Returns the states of all groups. */
  all(): readonly StoredRecord[] {
    return [...this.#groups.values()].flatMap((states) => [...states.values()])
  }

  /** Deletes the states of deleted topics. */
  decideSweep(isDeleted: (id: TopicId) => boolean): StateDecision<undefined> {
    const deleted = new Set([...this.#countsByTopic.keys()].filter((id) => isDeleted(id)))
    if (deleted.size === 0) return decided([], undefined)
    const stale = this.all().filter((stored) => deleted.has(stored.topicId))
    return decided(stale.map(tombstoneOf), undefined)
  }

  #find(
    groupId: string,
    topicPartition: Parameters<typeof partitionKey>[0],
  ): StoredState | undefined {
    return this.#groups.get(groupId)?.get(partitionKey(topicPartition))?.value
  }

  /** Returns, for each topic, the smallest partition count recorded when the group started on one of its partitions. */
  firstPartitionCounts(groupId: string): ReadonlyMap<TopicId, number> {
    const counts = new Map<TopicId, number>()
    for (const { topicId: id, value } of this.#groups.get(groupId)?.values() ?? [])
      if (value.partitionCount > 0)
        counts.set(id, Math.min(value.partitionCount, counts.get(id) ?? Infinity))
    return counts
  }

  /** The decision to write these records, each of which must be a valid successor of the stored state. */
  #write<T>(
    kind: 'claim' | 'save' | 'reset',
    records: readonly ShareStateRecord[],
    reply: T,
  ): StateDecision<T> {
    for (const record of records) {
      const [before, after] = [this.#find(record.groupId, record), record.value]
      if (after === undefined) {
        assert(kind === 'reset', 'a claim or save never deletes a share state')
        continue
      }
      assert(
        after.leaderEpoch >= (before?.leaderEpoch ?? after.leaderEpoch),
        'the leader epoch of a share state never decreases',
      )
      assert(
        (after.claimId === '') === (kind === 'reset'),
        'only a reset leaves a share state unclaimed',
      )
      if (kind === 'claim')
        assert(
          before === undefined || before.state === after.state,
          'a claim keeps the share state',
        )
      if (kind !== 'save') continue
      assert(before?.claimId === after.claimId, 'a share state is saved under its newest claim')
      assert(after.sequence > before.sequence, 'a save never replaces a later one')
    }
    return decided(records, reply)
  }
}

/**
 * A partition that was added while the group was consuming the topic starts at its log start offset. Starting at the
 * end would skip the records produced before a member discovered the partition.
 */
function initialState(
  requested: ClaimShareStateRequest['partitions'][number],
  firstPartitionCount = Infinity,
): Pick<StoredState, 'partitionCount' | 'state'> {
  const { partitionCount, startOffset, logStartOffset } = requested
  const isAdded = firstPartitionCount <= requested.partition
  return {
    partitionCount,
    state: encodeShare(initialShare(isAdded ? logStartOffset : startOffset)),
  }
}

/** 0 without a state. */
export function stateBytes(groupId: string, state: Uint8Array | undefined): number {
  return state === undefined ? 0 : entryBytes.shareState + groupId.length + state.length
}

function tombstoneOf({ groupId, topicId: id, partition }: StoredRecord): ShareStateRecord {
  return { groupId, topicId: id, partition }
}

function isValidState(bytes: Uint8Array): boolean {
  try {
    decodeShare(bytes)
    return true
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return false
    throw cause
  }
}

/** The prefix of every key. Kafka's own records in this topic have types 0 and 1, so its tools skip these. */
const recordType = 1100

export const shareStateCodec: RecordCodec<ShareCoordinatorRecord> = {
  encode: (record) => {
    if ('type' in record && record.type === 'key-starts') return encodeKeyStarts(record)
    if ('type' in record)
      return record.type === 'permits' ? encodePermits(record) : encodeJobRecord(record)
    const { groupId, topicId: id, partition, value } = record
    const key = new ByteWriter().int16(recordType).text(groupId).text(id).varint(partition).finish()
    if (value === undefined) return { key }
    const to = new ByteWriter(64 + value.state.length).varint(value.leaderEpoch).text(value.claimId)
    to.varint(value.sequence).varint(value.partitionCount).bytes(value.state)
    return { key, value: to.finish() }
  },
  decode: ({ key, value }) => {
    if (key === undefined) return undefined
    const keyReader = new ByteReader(key)
    const type = keyReader.int16()
    if (type === permitRecordType) return decodePermits(keyReader, value)
    if (type === keyStartsRecordType) return decodeKeyStarts(keyReader, value)
    if (type !== recordType) return decodeJobRecord(type, keyReader, value && new ByteReader(value))
    const topicPartition = {
      groupId: keyReader.text(),
      topicId: topicId(keyReader.text()),
      partition: partitionIndex(keyReader.varint()),
    }
    if (value === undefined) return topicPartition
    const from = new ByteReader(value)
    const stored = {
      leaderEpoch: epoch(from.varint()),
      claimId: from.text(),
      sequence: from.varint(),
      partitionCount: from.varint(),
      // Copy the bytes, because a view would keep the whole read buffer alive.
      state: Uint8Array.from(from.bytes(from.remaining)),
    }
    return { ...topicPartition, value: stored }
  },
}
