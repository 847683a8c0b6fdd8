/**
 * A share group as `__consumer_offsets` has it: who is in it, and which topics each member reads. Every member is given
 * all partitions of its topics, so there is no assignment to store, and no partition is left behind with a slow member.
 */
import { PersistentMap } from '../../../base/persistent-map.ts'
import { type KeyedRecord, type RecordCodec } from '../../term/machine.ts'
import { decodeRecord, encodeRecord } from '../../wire/records.ts'
import { shareGroupRecords as schemas } from '../../wire/schemas/share-group-records.ts'

interface ShareMetadata {
  readonly rackId?: string | undefined
  readonly clientId: string
  readonly host: string
  readonly topicNames: readonly string[]
}

export interface ShareMember extends ShareMetadata {
  readonly id: string
}

export interface ShareGroup {
  readonly type: 'share'
  readonly id: string
  /** Grows when members come or go, or their topics change. It is each member's epoch, too. */
  readonly epoch: number
  readonly topicsHash: number
  readonly members: PersistentMap<string, ShareMember>
}

/** Records of a share group. One without a value deletes the value of its key. */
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
      readonly value?: ShareMetadata
    }

/** Tells records of share groups from the others. */
export function isShareRecord(record: { readonly type: string }): record is ShareRecord {
  return record.type.startsWith('share-')
}

/** A group without members. */
export function newShareGroup(id: string): ShareGroup {
  return { type: 'share', id, epoch: 0, topicsHash: 0, members: PersistentMap.empty() }
}

/** The group after a record; undefined when the record deletes it. */
export function replayShare(group: ShareGroup, record: ShareRecord): ShareGroup | undefined {
  if (record.type === 'share-group') return record.value && { ...group, ...record.value }
  const { memberId: id, value } = record
  const { members } = group
  return { ...group, members: value ? members.set(id, { id, ...value }) : members.delete(id) }
}

/** The bytes of these records are Kafka's own. */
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
      const facts = record.value && {
        value: { epoch: record.value.epoch, topicsHash: record.value.metadataHash },
      }
      return { type: 'share-group', ...record.key, ...facts }
    }
    if (record?.type !== 'share-group-member-metadata') return undefined
    if (record.value === undefined) return { type: 'share-member', ...record.key }
    const { rackId, clientId, clientHost: host, subscribedTopicNames: topicNames } = record.value
    const metadata = { rackId: rackId ?? undefined, clientId, host, topicNames }
    return { type: 'share-member', ...record.key, value: metadata }
  },
}
