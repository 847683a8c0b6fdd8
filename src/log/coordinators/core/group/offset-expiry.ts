/**
 * Expires the committed offsets and the metadata of unused groups. By default, only what holds no position expires: the
 * offsets of deleted topics, and groups without offsets. Even the offset of an empty partition is needed, because a
 * Kafka client without it starts at the end, after the records that have arrived since.
 */
import { type AgeOf } from '../../../../base/ages.ts'
import { decided } from '../../../state-machine/core/state-machine.ts'
import { commitsOf } from './group-admin.ts'
import { type GroupRecord } from './records.ts'
import { type GroupSettings } from './settings.ts'
import { type GroupDecision, type GroupsView, hasMembers, hasStoredMembers } from './view.ts'
import { isReconciled } from './group-format.ts'

/** How long offsets of an unknown topic are kept, in case this broker's metadata is stale. */
const unknownTopicGraceMs = 600_000
/** A group without members counts as abandoned after this long, unless `offsets.retention.minutes` is set. */
const abandonedAfterMs = 7 * 86_400_000

/** How long an empty group without offsets is kept. */
export function emptyGroupRetentionMs({
  offsetsRetentionMs,
}: Pick<GroupSettings, 'offsetsRetentionMs'>): number {
  return offsetsRetentionMs === Infinity ? abandonedAfterMs : offsetsRetentionMs
}

/**
 * Expires a group's offsets for deleted topics after a grace period, and all offsets of an empty group after a
 * configured retention. `dueInMs` is the time until more expires if nothing changes. It is absent while the group has
 * members. With `isShortOfMemory`, an empty group without offsets is deleted after the grace period too.
 */
export function decideExpireOffsets(
  view: GroupsView,
  groupId: string,
  ageOf: AgeOf,
  isShortOfMemory = false,
): GroupDecision<{ readonly expiredCount: number; readonly dueInMs?: number }> {
  // A rebalancing group is not empty, even while its members own no partitions.
  if (hasMembers(view, groupId)) return decided([], { expiredCount: 0 })
  const { groups, settings, topics } = view
  // Until a classic group is persisted as empty, its timestamp is that of the last rebalance, which may be long ago.
  if (hasStoredMembers(groups, groupId)) return decided([], { expiredCount: 0 })
  const group = groups.group(groupId)
  // The progress of such a group is stored elsewhere, and must wait for its members indefinitely.
  if (group !== undefined && group.type !== 'classic' && !isReconciled(group))
    return decided([], { expiredCount: 0, dueInMs: Infinity })
  const emptyMs = ageOf(JSON.stringify([groupId]), emptySinceMsOf(view, groupId))
  const records: GroupRecord[] = []
  let dueInMs = Infinity
  let count = 0
  for (const { type, ...stored } of commitsOf(groups, groupId)) {
    const { topic, partition, committedAtMs, expiresAtMs } = stored
    count += 1
    const isOrphan = stored.topicId !== undefined && topics.byName(topic)?.id !== stored.topicId
    if (!isOrphan && expiresAtMs === undefined && settings.offsetsRetentionMs === Infinity) continue
    const key = [groupId, topic, partition, ...(type === 'offset' ? [] : [type])]
    const ageMs = ageOf(JSON.stringify(key), committedAtMs)
    const unusedMs = Math.min(ageMs, emptyMs)
    const expiresInMs =
      expiresAtMs === undefined
        ? settings.offsetsRetentionMs - unusedMs
        : expiresAtMs - committedAtMs - ageMs
    const remainingMs = Math.min(expiresInMs, isOrphan ? unknownTopicGraceMs - unusedMs : Infinity)
    if (remainingMs <= 0) records.push({ type, groupId, topic, partition })
    else dueInMs = Math.min(dueInMs, remainingMs)
  }
  const expiredCount = records.length
  if (group !== undefined && expiredCount === count) {
    const limitMs = isShortOfMemory ? unknownTopicGraceMs : Infinity
    const keptMs = Math.min(emptyGroupRetentionMs(settings), limitMs)
    if (emptyMs >= keptMs) records.push(...groups.tombstonesOf(group))
    else dueInMs = keptMs - emptyMs
  }
  return decided(records, { expiredCount, dueInMs })
}

/** Whether a group has long had neither members nor commits. Only one offset is examined, so that a scrape stays cheap. */
export function isAbandoned(view: GroupsView, groupId: string): boolean {
  if (hasMembers(view, groupId)) return false
  const [first] = view.groups.offsets(groupId)
  const usedAtMs = Math.max(first?.committedAtMs ?? 0, emptySinceMsOf(view, groupId))
  return view.timeMs - usedAtMs > abandonedAfterMs
}

function emptySinceMsOf({ groups }: GroupsView, groupId: string): number {
  const group = groups.group(groupId)
  if (group?.type === 'classic') return group.changedAtMs
  return isReconciled(group) ? group.assignedAtMs : 0
}
