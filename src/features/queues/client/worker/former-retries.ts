/**
 * Discards the retries that a deleted group has left behind, when a new group of the same name starts at `'latest'`.
 * A worker does this and not the deletion, because any Kafka tool can delete a group.
 */
import { offset, partitionIndex } from '../../../../base/id.ts'
import { counted } from '../../../../base/counted.ts'
import { type TopicDescription } from '../../../../protocol/core/api/metadata.ts'
import { scheduleIdOf } from '../../core/api/scheduled.ts'
import { Admin } from '../../../../client/admin/admin.ts'
import { alterShareOffsets } from '../admin/alter-share-offsets.ts'
import { ScheduledClient } from '../schedules/scheduled-admin.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { errorOfRejection, isCancelledOrClosed, SluiceError } from '../../../../client/errors.ts'

interface QueueStart {
  readonly group: string
  readonly topic: TopicDescription
  readonly retryTopic: TopicDescription
  readonly signal: AbortSignal
}

const requestMsMax = 10_000

/** Call it before the worker joins its group. After a failure the retries are delivered, which loses nothing. */
export async function discardFormerRetries(cluster: ClusterView, start: QueueStart): Promise<void> {
  const { group, retryTopic } = start
  const { telemetry } = cluster.ports
  try {
    const count = await discard(cluster, start)
    const reason = `Group ${group} is new and starts at the latest offsets. It cancelled ${counted(count ?? 0, 'pending retry record')} of an earlier group with that name, and skips the records in ${retryTopic.name}.`
    if (count !== undefined) telemetry.log('info', 'former-retries-discarded', { group, reason })
  } catch (cause) {
    if (!(cause instanceof SluiceError) || isCancelledOrClosed(cause)) throw cause
    const reason = `If group ${group} is new, it may receive the retries of an earlier group with that name from ${retryTopic.name}: ${cause.message}`
    telemetry.log('warn', 'former-retries-kept', { group, reason })
  }
}

/**
 * Returns the number of cancelled records, or undefined if there was nothing to discard. A retry is written only after
 * the group has state. So whatever was seen before a check that finds no state is not of this group, even if another
 * worker starts at the same time.
 */
async function discard(cluster: ClusterView, start: QueueStart): Promise<number | undefined> {
  const { group, topic, retryTopic, signal } = start
  const calls = new CoordinatorClient(cluster, { type: 'group', key: group })
  const deadline = (): Deadline => ({ atMs: cluster.ports.clock.nowMs() + requestMsMax, signal })
  const isNew = async (): Promise<boolean> => {
    const outcome = await calls.request('describe-share-offsets', { groupId: group }, deadline())
    if (!outcome.ok && outcome.code !== 'GROUP_ID_NOT_FOUND') throw errorOfRejection(outcome)
    const states = outcome.ok ? outcome.value.partitions : []
    return !states.some(({ topicId }) => topicId === topic.id || topicId === retryTopic.id)
  }
  const { id: topicId } = retryTopic
  if (topicId === undefined || !(await isNew())) return undefined
  const scheduled = new ScheduledClient(cluster, requestMsMax)
  const ids = await pendingRetries(scheduled, start)
  if (ids.length > 0 && !(await isNew())) return undefined
  const call = { signal, topic: retryTopic.name }
  const { doneCount } = await scheduled.change({ action: 'cancel' }, ids, call)
  // A retry that became due before it could be cancelled is in the retry topic by now.
  const admin = new Admin(cluster, requestMsMax)
  const ends = await admin.listOffsets(retryTopic.name, { type: 'latest' }, { signal })
  const partitions = ends.map(({ partition, offset: end }) => ({
    topicId,
    partition: partitionIndex(partition),
    startOffset: end ?? offset(0),
  }))
  const hasRecords = partitions.some(({ startOffset }) => startOffset > 0)
  if (!hasRecords || !(await isNew())) return doneCount > 0 ? doneCount : undefined
  const outcome = await alterShareOffsets(calls, { groupId: group, partitions }, deadline())
  // A worker that has joined meanwhile has done the same before.
  if (!outcome.ok && outcome.code !== 'NON_EMPTY_GROUP') throw errorOfRejection(outcome)
  const error = outcome.ok ? outcome.value.partitions.find((one) => one.error)?.error : undefined
  if (error !== undefined) throw errorOfRejection({ ok: false, ...error })
  return doneCount
}

/** Other queues may use the same retry topic, so only records that name this queue count. */
async function pendingRetries(
  scheduled: ScheduledClient,
  { group, topic, retryTopic, signal }: QueueStart,
): Promise<readonly string[]> {
  const ids: string[] = []
  const selector = { topic: retryTopic.name, isDead: false }
  const partitionCount = await scheduled.partitionCount({ signal })
  for (let partition = 0; partition < partitionCount; partition++)
    for await (const page of scheduled.pages(selector, partition, { signal })) {
      const own = page.filter(({ retryQueue }) => retryQueue === `${topic.name} ${group}`)
      ids.push(...own.map(({ id }) => scheduleIdOf(partition, id)))
    }
  return ids
}
