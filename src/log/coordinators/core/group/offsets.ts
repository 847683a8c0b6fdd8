/**
 * Commits, fetches and deletes the offsets of groups, like Kafka's `OffsetMetadataManager`. A commit is tied
 * to a topic ID, so a topic that is recreated under the same name starts without offsets.
 */
import { fitsKafkaString, stringBytesMax } from '../../../../protocol/core/api/request-limits.ts'
import { type Offset, type PartitionIndex, type TopicId } from '../../../../base/id.ts'
import { type ItemError, type Rejection, reject } from '../../../../protocol/core/api/error-code.ts'
import {
  type CommitOffsetsRequest,
  type CommitOffsetsResponse,
  type CommittedOffset,
  type DeleteOffsetsRequest,
  type DeleteOffsetsResponse,
  type FetchedOffset,
  type FetchOffsetsRequest,
  type FetchOffsetsResponse,
  type GroupMemberIdentity,
} from '../../../../protocol/core/api/group-offsets.ts'
import { rejectStaleMarker } from '../../../../protocol/core/api/stale-marker.ts'
import { decided } from '../../../state-machine/core/state-machine.ts'
import { ownerOf } from './consumer/consumer-group.ts'
import { consumerProtocolType, readSubscribedTopics } from './classic/consumer-protocol.ts'
import { type GroupRecord, type NegativeOffsetRecord, type StoredOffset } from './records.ts'
import {
  type GroupDecision,
  type GroupsView,
  hasGroup,
  hasMembers,
  type CommitItem,
  rejectReservedId,
  type CommitRule,
} from './view.ts'
import { isReconciled, type ReconciledGroup } from './group-format.ts'
import { unknownMember, validateMember } from './consumer/consumer-heartbeat.ts'
import { assignmentEpochOf } from './member-progress.ts'

/**
 * Handles an offset commit. If the caller may not commit for the group, no offset is stored. `coordinatorEpoch` is the
 * epoch of the transaction coordinator that verified the request's transaction.
 */
export function decideCommitOffsets(
  view: GroupsView,
  request: CommitOffsetsRequest,
  coordinatorEpoch?: number,
): GroupDecision<CommitOffsetsResponse> {
  const { groupId, transaction, retentionMs, member, commitNumber } = request
  if (groupId === '') return reject('INVALID_GROUP_ID', 'The group ID must not be empty.')
  const nameConflict = rejectReservedId(view, groupId)
  if (nameConflict !== undefined) return nameConflict
  const staleCommit = rejectOvertaken(view, request)
  if (staleCommit !== undefined) return staleCommit
  const rejection = validateCommitter(view, request)
  if (rejection !== undefined) return rejection
  const records: GroupRecord[] = []
  const partitions = request.partitions.map((item) => {
    const { topicId, partition, offset, leaderEpoch, metadata, isFromStart } = item
    const topic = view.topics.byId(topicId)
    const error =
      validatePartition(view, item, topic?.partitions.length) ?? validateOwner(view, request, item)
    if (topic === undefined || error !== undefined) {
      return { topicId, partition, error: error ?? unknownTopic(topicId) }
    }
    const added = applyRules(view, request, item)
    if (added === 'ignore') return { topicId, partition }
    if (offset === undefined) {
      if (transaction !== undefined) {
        const message = 'Offsets cannot be deleted in a transaction.'
        return { topicId, partition, error: { code: 'INVALID_REQUEST', message } as const }
      }
      records.push(...offsetTombstones(view, groupId, topic.name, partition))
      if (item.negativeOffset !== undefined) {
        const value = {
          offset: item.negativeOffset,
          leaderEpoch,
          metadata,
          committedAtMs: view.timeMs,
          topicId,
        }
        records.push({ type: 'negative-offset', groupId, topic: topic.name, partition, value })
      }
      return { topicId, partition }
    }
    if (request.onlyForward === true && isBehind(view, request, item)) return { topicId, partition }
    const value = {
      offset,
      leaderEpoch,
      metadata,
      committedAtMs: view.timeMs,
      topicId,
      ...added,
      ...(isFromStart && { isFromStart }),
      ...(retentionMs !== undefined && { expiresAtMs: view.timeMs + retentionMs }),
      ...(member &&
        commitNumber !== undefined && { source: { memberId: member.memberId, commitNumber } }),
    }
    const fields = { groupId, topic: topic.name, partition, value }
    if (transaction === undefined) records.push({ type: 'offset', ...fields })
    else {
      const { producerId, producerEpoch } = transaction
      const verified = coordinatorEpoch !== undefined && { coordinatorEpoch }
      records.push({ type: 'pending-offset', producerId, producerEpoch, ...verified, ...fields })
    }
    return { topicId, partition }
  })
  return decided(records, { partitions })
}

/** The outcome of a producer's transaction, as its marker states it. */
export interface TransactionEnd {
  readonly producerId: number
  readonly producerEpoch: number
  readonly isCommit: boolean
  /**
   * Set if `producerEpoch` was bumped for the marker (KIP-890), so that the transaction was written in the previous
   * epoch.
   */
  readonly hasNewEpoch?: true
}

/** The producer epoch in which the transaction was written. */
export function endedEpochOf({ producerEpoch, hasNewEpoch }: TransactionEnd): number {
  return hasNewEpoch === true ? producerEpoch - 1 : producerEpoch
}

/** Rejects a transaction coordinator's marker if a newer coordinator has verified the producer's pending offsets. */
export function rejectStaleEnd(
  { groups, settings, timeMs }: GroupsView,
  end: TransactionEnd & { readonly coordinatorEpoch: number },
): Rejection | undefined {
  for (const { coordinatorEpoch = 0, value } of groups.pendingOfProducer(end.producerId)) {
    const seen = { coordinatorEpoch, ageMs: timeMs - (value?.committedAtMs ?? timeMs) }
    const rejection = rejectStaleMarker(end, seen, settings.transactionTimeoutMsMax)
    if (rejection !== undefined) return rejection
  }
  return undefined
}

/**
 * Commits or discards the pending offsets of a completed transaction. A marker may arrive late, or again after a
 * failover, so it must not affect the offsets of the producer's next transaction. Pending offsets of an earlier
 * transaction arrived after that transaction's marker, and are discarded.
 */
export function decideCompleteTransaction(
  { groups }: Pick<GroupsView, 'groups'>,
  end: TransactionEnd,
): GroupDecision<{ readonly count: number; readonly hasNext: boolean }> {
  const { producerId, isCommit } = end
  const endedEpoch = endedEpochOf(end)
  const all = groups.pendingOfProducer(producerId)
  const pending = all.filter((record) => (record.producerEpoch ?? endedEpoch) <= endedEpoch)
  const records = pending.flatMap((record): readonly GroupRecord[] => {
    const { groupId, topic, partition, value } = record
    const key = { groupId, topic, partition }
    const tombstone = { type: 'pending-offset', producerId, ...key } as const
    if ((record.producerEpoch ?? endedEpoch) < endedEpoch) return [tombstone]
    if (!isCommit || value === undefined) return [tombstone]
    return [{ type: 'offset', ...key, value }, tombstone]
  })
  return decided(records, { count: pending.length, hasNext: pending.length < all.length })
}

function validatePartition(
  { settings }: GroupsView,
  { topicId, partition, metadata }: CommitItem,
  partitionCount: number | undefined,
): ItemError | undefined {
  if (partitionCount === undefined) return unknownTopic(topicId)
  if (partition >= partitionCount) {
    const message = `Partition ${partition} does not exist: the topic has ${partitionCount} partitions.`
    return { code: 'UNKNOWN_TOPIC_OR_PARTITION', message }
  }
  if (!fitsKafkaString(metadata)) {
    const message = `The metadata of an offset may have at most ${stringBytesMax} bytes.`
    return { code: 'OFFSET_METADATA_TOO_LARGE', message }
  }
  if (metadata.length <= settings.offsetMetadataBytesMax) return undefined
  const message = `The metadata of an offset may have at most ${settings.offsetMetadataBytesMax} characters, not ${metadata.length}.`
  return { code: 'OFFSET_METADATA_TOO_LARGE', message }
}

/** Rejects a commit for a partition that another member owns, because it could rewind the group's offset. */
function validateOwner(
  { groups }: GroupsView,
  { groupId, member, transaction }: CommitOffsetsRequest,
  { topicId, partition }: CommitItem,
): ItemError | undefined {
  if (member === undefined && transaction !== undefined) return undefined
  const group = groups.group(groupId)
  const owner = group?.type === 'consumer' ? ownerOf(group, topicId, partition) : undefined
  if (owner === undefined || owner === member?.memberId) return undefined
  const message = `Partition ${partition} is now assigned to member ${owner}.`
  return { code: 'STALE_MEMBER_EPOCH', message }
}

/** Returns what the first rule that applies to an offset demands. */
function applyRules(
  view: GroupsView,
  request: CommitOffsetsRequest,
  item: CommitItem,
): ReturnType<CommitRule['apply']> {
  for (const rule of view.commitRules) {
    const result = rule.apply(view, request, item)
    if (result !== undefined) return result
  }
  return undefined
}

/**
 * Rejects a commit that a newer commit from the same member has overtaken, because it would undo a seek or later
 * progress. Transactional offsets are exempt: they take effect when the transaction ends.
 */
function rejectOvertaken(
  { groups, topics }: GroupsView,
  { groupId, member, commitNumber, transaction, partitions }: CommitOffsetsRequest,
): Rejection | undefined {
  if (member === undefined || commitNumber === undefined || transaction !== undefined)
    return undefined
  const isOvertaken = partitions.some(({ topicId, partition }) => {
    const source = groups.offset(groupId, topics.byId(topicId)?.name ?? '', partition)?.source
    return source?.memberId === member.memberId && commitNumber < source.commitNumber
  })
  return isOvertaken
    ? reject('STALE_MEMBER_EPOCH', 'The member has sent a newer commit.')
    : undefined
}

function isBehind(
  { groups, topics }: GroupsView,
  { groupId }: CommitOffsetsRequest,
  { topicId, partition, offset }: CommitItem,
): boolean {
  const known = groups.offset(groupId, topics.byId(topicId)?.name ?? '', partition)
  return known?.topicId === topicId && known.offset > (offset ?? known.offset)
}

function unknownTopic(topicId: string): ItemError {
  return { code: 'UNKNOWN_TOPIC_ID', message: `There is no topic with ID ${topicId}.` }
}

/**
 * Handles an offset fetch. The response is delayed until the offsets in it are committed to the log, so a failover
 * cannot roll back an offset that a client has seen.
 */
export function decideFetchOffsets(
  view: GroupsView,
  request: FetchOffsetsRequest,
): GroupDecision<FetchOffsetsResponse> {
  const { groupId, member } = request
  const group = view.groups.group(groupId)
  const rejection =
    member !== undefined && isReconciled(group) ? validateMemberClaim(group, member) : undefined
  if (rejection !== undefined) return rejection
  const partitions =
    request.partitions === 'all'
      ? allOffsets(view, request)
      : request.partitions.map(({ topicId, partition }): FetchedOffset => {
          const topic = view.topics.byId(topicId)
          if (topic === undefined) return { topicId, partition, error: unknownTopic(topicId) }
          if (request.isStableRequired && view.groups.isPending(groupId, topic.name, partition))
            return { topicId, partition, error: unstable }
          const stored = view.groups.offset(groupId, topic.name, partition)
          if (stored === undefined || (stored.topicId ?? topicId) !== topicId) {
            const negative = view.groups.negativeOffset(groupId, topic.name, partition)
            return { topicId, partition, ...negativeOf(topicId, negative) }
          }
          return { topicId, partition, committed: committedOf(stored) }
        })
  return decided([], { partitions })
}

function negativeOf(
  topicId: TopicId,
  stored: NegativeOffsetRecord['value'],
): Pick<FetchedOffset, 'negative'> {
  if (stored?.topicId !== topicId) return {}
  const { offset, leaderEpoch, metadata } = stored
  return { negative: { offset, metadata, ...(leaderEpoch !== undefined && { leaderEpoch }) } }
}

const unstable: ItemError = {
  code: 'UNSTABLE_OFFSET_COMMIT',
  message: 'An open transaction has a pending commit for this offset. Retry shortly.',
}

function allOffsets(
  { groups, topics }: GroupsView,
  { groupId, isStableRequired, listsNegative }: FetchOffsetsRequest,
): FetchedOffset[] {
  const committed = [...groups.offsets(groupId)].flatMap(({ topic, partition, ...stored }) => {
    const topicId = topics.byName(topic)?.id
    if (topicId === undefined || (stored.topicId ?? topicId) !== topicId) return []
    if (isStableRequired && groups.isPending(groupId, topic, partition)) return []
    return [{ topic, found: { topicId, partition, committed: committedOf(stored) } }]
  })
  const pending = isStableRequired ? groups.pendingOfGroup(groupId) : []
  const unstableOffsets = pending.flatMap(({ topic, partition }) => {
    const topicId = topics.byName(topic)?.id
    return topicId === undefined ? [] : [{ topic, found: { topicId, partition, error: unstable } }]
  })
  const negative = (listsNegative ? groups.negativeOffsets(groupId) : []).flatMap(
    ({ topic, partition, value }) => {
      const topicId = topics.byName(topic)?.id
      if (topicId === undefined || value?.topicId !== topicId) return []
      if (groups.offset(groupId, topic, partition)?.topicId === topicId) return []
      if (isStableRequired && groups.isPending(groupId, topic, partition)) return []
      return [{ topic, found: { topicId, partition, ...negativeOf(topicId, value) } }]
    },
  )
  const all: { readonly topic: string; readonly found: FetchedOffset }[] = [
    ...committed,
    ...unstableOffsets,
    ...negative,
  ]
  all.sort((left, right) => {
    if (left.topic === right.topic) return left.found.partition - right.found.partition
    return left.topic < right.topic ? -1 : 1
  })
  return all.map(({ found }) => found)
}

/** A committed offset with its group and topic-partition. */
export interface CommittedPosition {
  readonly group: string
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly committed: Offset
  readonly metadata: string
  readonly isFromStart?: true
}

/** Returns up to `countMax` committed offsets of the selected groups, skipping those of deleted topics. */
export function committedPositions(
  view: GroupsView,
  countMax: number,
  isSelected?: (view: GroupsView, groupId: string) => boolean,
): readonly CommittedPosition[] {
  const { groups, topics } = view
  const positions: CommittedPosition[] = []
  for (const group of groups.ids()) {
    if (isSelected?.(view, group) === false) continue
    for (const stored of groups.offsets(group)) {
      const {
        topic,
        partition,
        offset: committed,
        topicId: storedTopicId,
        metadata,
        isFromStart,
      } = stored
      const topicId = topics.byName(topic)?.id
      if (topicId === undefined || (storedTopicId ?? topicId) !== topicId) continue
      if (positions.length >= countMax) return positions
      const mark = isFromStart && { isFromStart }
      positions.push({ group, topic, topicId, partition, committed, metadata, ...mark })
    }
  }
  return positions
}

function committedOf(stored: StoredOffset): CommittedOffset {
  const { offset, leaderEpoch, metadata, isFromStart } = stored
  return {
    offset,
    metadata,
    ...(leaderEpoch !== undefined && { leaderEpoch }),
    ...(isFromStart && { isFromStart }),
  }
}

/** Deletes offsets, except for topics to which a member of the group subscribes. */
export function decideDeleteOffsets(
  view: GroupsView,
  { groupId, partitions: items }: DeleteOffsetsRequest,
): GroupDecision<DeleteOffsetsResponse> {
  if (!hasGroup(view, groupId)) {
    return reject('GROUP_ID_NOT_FOUND', `There is no group ${groupId}.`)
  }
  const read = subscribedTopicIds(view, groupId)
  if (read === undefined) {
    return reject(
      'NON_EMPTY_GROUP',
      `Group ${groupId} has active members whose subscriptions are unknown. Stop them first.`,
    )
  }
  const records: GroupRecord[] = []
  const partitions = items.map(({ topicId, partition }) => {
    const topic = view.topics.byId(topicId)
    if (topic === undefined) return { topicId, partition, error: unknownTopic(topicId) }
    if (read.has(topicId)) {
      const message = `Members of group ${groupId} subscribe to ${topic.name}: stop them first.`
      return { topicId, partition, error: { code: 'GROUP_SUBSCRIBED_TO_TOPIC', message } as const }
    }
    records.push(...offsetTombstones(view, groupId, topic.name, partition))
    return { topicId, partition }
  })
  return decided(records, { partitions })
}

/** Returns the IDs of the topics to which members subscribe, or undefined if the subscriptions cannot be decoded. */
function subscribedTopicIds(view: GroupsView, groupId: string): ReadonlySet<string> | undefined {
  const group = view.groups.group(groupId)
  if (isReconciled(group) && group.members.size > 0)
    return new Set(view.rulesOf(group).inputsOf?.(group, view.topics).keys())
  if (!hasMembers(view, groupId)) return new Set()
  const stored = group?.type === 'classic' ? group : undefined
  const classic = view.classic.get(groupId)?.snapshot() ?? stored
  if (classic?.protocolType !== consumerProtocolType) return undefined
  const read = new Set<string>()
  for (const { metadata } of classic.members) {
    const names = readSubscribedTopics(metadata)
    if (names === undefined) return undefined
    for (const name of names) read.add(view.topics.byName(name)?.id ?? '')
  }
  return read
}

function offsetTombstones(
  { groups }: GroupsView,
  groupId: string,
  topic: string,
  partition: PartitionIndex,
): readonly GroupRecord[] {
  const records: GroupRecord[] = []
  if (groups.offset(groupId, topic, partition) !== undefined)
    records.push({ type: 'offset', groupId, topic, partition })
  if (groups.negativeOffset(groupId, topic, partition) !== undefined)
    records.push({ type: 'negative-offset', groupId, topic, partition })
  return records
}

/**
 * Rejects a caller that may not commit for the group. A transactional producer need not identify a member, because
 * requests from old clients have no field for it.
 */
function validateCommitter(view: GroupsView, request: CommitOffsetsRequest): Rejection | undefined {
  const { groupId, member: claim, transaction, predatesMemberEpochs = false } = request
  const isTransactional = transaction !== undefined
  if (claim === undefined && isTransactional) return undefined
  // Without an epoch the caller is no member, whatever member ID it sends.
  if (claim !== undefined && claim.memberEpoch < 0 && !hasMembers(view, groupId)) return undefined
  if (claim !== undefined && predatesMemberEpochs && !hasGroup(view, groupId))
    return reject('ILLEGAL_GENERATION', `There is no group ${groupId}. Rejoin it.`)
  const active = view.classic.get(groupId)
  if (active !== undefined) return active.validateCommit(claim, isTransactional, view.nowMs)
  const group = view.groups.group(groupId)
  if (!isReconciled(group)) return claim && unknownMember(groupId, claim.memberId)
  if (claim === undefined) {
    if (group.members.size === 0) return undefined
    const message = `Group ${groupId} is active, so only its members can commit offsets. Stop them first.`
    return reject('UNKNOWN_MEMBER_ID', message)
  }
  if (predatesMemberEpochs && !isTransactional && usesMemberEpochs(group, claim.memberId)) {
    const message = `Member ${claim.memberId} uses the ${group.type} protocol, which needs OffsetCommit version 9 or later.`
    return reject('UNSUPPORTED_VERSION', message)
  }
  const rejection = validateMemberClaim(group, claim)
  const isStale =
    rejection?.code === 'STALE_MEMBER_EPOCH' || rejection?.code === 'ILLEGAL_GENERATION'
  return isStale && hasOwnedSince(view, group, claim, request.partitions) ? undefined : rejection
}

/** Rejects a caller that is not a member, or that has another epoch than the member. */
function validateMemberClaim(
  group: ReconciledGroup,
  claim: GroupMemberIdentity,
): Rejection | undefined {
  const { memberId, memberEpoch } = claim
  const member = group.members.get(memberId)
  const memberError = group.type === 'consumer' ? validateMember(group, claim) : undefined
  // As in Kafka, an instance ID that no member has is ignored.
  if (memberError?.code === 'FENCED_INSTANCE_ID') return memberError
  if (member === undefined) return unknownMember(group.id, memberId)
  if (member.epoch === memberEpoch) return undefined
  return reject(
    usesMemberEpochs(group, memberId) ? 'STALE_MEMBER_EPOCH' : 'ILLEGAL_GENERATION',
    `Member ${memberId} is at epoch ${member.epoch}, not ${memberEpoch}.`,
  )
}

function usesMemberEpochs(group: ReconciledGroup, memberId: string): boolean {
  const member = group.members.get(memberId)
  return member !== undefined && !('classic' in member && member.classic !== undefined)
}

/**
 * Whether the member has owned all of these partitions since the epoch that it claims. Its commit then only crossed a
 * heartbeat response, and no other member can have consumed them meanwhile (KIP-1251).
 */
function hasOwnedSince(
  { topics, rulesOf }: GroupsView,
  group: ReconciledGroup,
  { memberId, memberEpoch }: GroupMemberIdentity,
  partitions: CommitOffsetsRequest['partitions'],
): boolean {
  const member = group.members.get(memberId)
  if (member === undefined || memberEpoch > member.epoch || partitions.length === 0) return false
  const keys = rulesOf(group).inputsOf?.(group, topics)
  return partitions.every(({ topicId, partition }) => {
    const since = assignmentEpochOf(member, keys?.get(topicId) ?? topicId, partition)
    return since !== undefined && since <= memberEpoch
  })
}
