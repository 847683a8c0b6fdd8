/**
 * The state of a share group in `__consumer_offsets`: its members and their subscriptions. Every member is assigned all
 * partitions of its topics, so no assignment is stored, and a slow member cannot hold up a partition.
 */
import { PersistentMap } from '../../../../base/persistent-map.ts'
import {
  type KeyedRecord,
  type RecordCodec,
} from '../../../../log/state-machine/core/state-machine.ts'
import { decodeRecord, encodeRecord } from '../../../../protocol/kafka/core/records.ts'
import { shareGroupRecords as schemas } from '../kafka/share-group-records.ts'
import { type Group } from '../../../../log/coordinators/core/group/group-state-machine.ts'

interface ShareMemberMetadata {
  readonly rackId?: string | undefined
  readonly clientId: string
  readonly host: string
  readonly topicNames: readonly string[]
}

export interface ShareMember extends ShareMemberMetadata {
  readonly id: string
}

export interface ShareGroup {
  readonly type: 'share'
  readonly id: string
  /** Increases when members join or leave, or their topics change. It is also the epoch of every member. */
  readonly epoch: number
  readonly topicsHash: number
  readonly members: PersistentMap<string, ShareMember>
}

/** The records of a share group. A record without a value is a tombstone. */
export type ShareRecord =
  | {
      readonly type: 'share-group'
      readonly groupId: string
      readonly value?: Pick<ShareGroup, 'epoch' | 'topicsHash'>
    }
  | {
      readonly type: 'share-member'
      readonly groupId: string
      readonly memberId: string
      readonly value?: ShareMemberMetadata
    }

export function isShareGroup(group: Group | undefined): group is ShareGroup {
  return group?.type === 'share'
}

export function newShareGroup(id: string): ShareGroup {
  return { type: 'share', id, epoch: 0, topicsHash: 0, members: PersistentMap.empty() }
}

/** Applies a record, and returns undefined if it deletes the group. */
export function replayShare(group: ShareGroup, record: ShareRecord): ShareGroup | undefined {
  if (record.type === 'share-group') return record.value && { ...group, ...record.value }
  const { memberId: id, value } = record
  const { members } = group
  return { ...group, members: value ? members.set(id, { id, ...value }) : members.delete(id) }
}

/** Encodes these records with Kafka's schemas. */
export const shareRecordCodec: RecordCodec<ShareRecord> = {
  encode: (record) => {
    const { groupId } = record
    if (record.type === 'share-group') {
      const value = record.value && {
        value: { epoch: record.value.epoch, metadataHash: record.value.topicsHash },
      }
      return encodeRecord(schemas, { type: 'share-group-metadata', key: { groupId }, ...value })
    }
    const value = record.value && {
      value: {
        rackId: record.value.rackId ?? null,
        clientId: record.value.clientId,
        clientHost: record.value.host,
        subscribedTopicNames: record.value.topicNames,
      },
    }
    const key = { groupId, memberId: record.memberId }
    return encodeRecord(schemas, { type: 'share-group-member-metadata', key, ...value })
  },
  decode: ({ key, value }: KeyedRecord) => {
    const record = key && decodeRecord(schemas, { key, ...(value !== undefined && { value }) })
    if (record?.type === 'share-group-metadata') {
      const groupMetadata = record.value && {
        value: { epoch: record.value.epoch, topicsHash: record.value.metadataHash },
      }
      return { type: 'share-group', ...record.key, ...groupMetadata }
    }
    if (record?.type !== 'share-group-member-metadata') return undefined
    if (record.value === undefined) return { type: 'share-member', ...record.key }
    const { rackId, clientId, clientHost: host, subscribedTopicNames: topicNames } = record.value
    const metadata = { rackId: rackId ?? undefined, clientId, host, topicNames }
    return { type: 'share-member', ...record.key, value: metadata }
  },
}
