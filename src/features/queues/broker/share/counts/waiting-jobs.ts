/** Counts the waiting jobs of the share groups that this broker coordinates, for a metrics scrape. */
import { offset, partitionIndex, partitionKey } from '../../../../../base/id.ts'
import { lagCountRequest } from '../../../core/api/jobs.ts'
import { localNodePrincipal } from '../../../../../protocol/core/api/request-context.ts'
import { defaultRetryTopic } from '../../../../../cluster/ownership/core/names.ts'
import { type Sample } from '../../../../../ports/telemetry.ts'
import { mapBounded } from '../../../../../runtime/semaphore.ts'
import { type BrokerDeps } from '../../../../../log/broker/broker-deps.ts'
import { fetchOffsetBounds } from '../../../../../log/broker/group-positions.ts'
import { type GroupPosition } from '../../../../../log/broker/broker-services.ts'
import { describeJobs } from '../describe-jobs.ts'

const timeoutMs = 2000
const concurrency = 16

/** Omits the topics whose quick count is not exact in time. */
export async function waitingJobs(
  deps: BrokerDeps,
  positions: readonly GroupPosition[],
): Promise<readonly Sample[]> {
  const { clock } = deps.ports
  const deadlineAtMs = clock.nowMs() + timeoutMs
  const context = {
    principal: localNodePrincipal,
    listener: '',
    clientId: '',
    peer: '',
    deadlineAtMs,
  }
  const image = deps.metadata.current()
  const shared = Map.groupBy(
    positions.filter(({ isShare }) => isShare === true),
    ({ group }) => group,
  )
  // Waiting again for a leader that has not responded would use up the time of all other topics.
  const unavailable = new Set(
    positions.flatMap(({ topic, missedCount }) => (missedCount === undefined ? topic : [])),
  )
  const levels = [...shared].flatMap(([groupId, own]) => {
    const read = new Set(own.map(({ topic }) => topic))
    // The jobs in a retry topic have had an attempt.
    const retryTopics = new Set(Array.from(read, (topic) => defaultRetryTopic(topic, groupId)))
    return [...read].flatMap((topic) => {
      const topicId = image.topicIds.get(topic)
      if (topicId === undefined || retryTopics.has(topic) || unavailable.has(topic)) return []
      const ids = Array.from(image.topics.get(topicId)?.partitions ?? [], (_, at) => ({
        topicId,
        partition: partitionIndex(at),
      }))
      return { groupId, topic, topicId, ids }
    })
  })
  const ends = await fetchOffsetBounds(
    deps,
    levels.flatMap(({ ids }) => ids),
  )
  const samples = await mapBounded(
    concurrency,
    levels,
    async ({ groupId, topic, topicId, ids }) => {
      // The leaders report deleted offsets as empty.
      const bounds = ids.flatMap((id) => {
        const endOffset = ends.get(partitionKey(id))
        return endOffset === undefined
          ? []
          : { partition: id.partition, startOffset: offset(0), endOffset }
      })
      if (bounds.length < ids.length || clock.nowMs() >= deadlineAtMs) return []
      const outcome = await describeJobs(
        deps,
        lagCountRequest(
          { groupId, topicId },
          { partitions: bounds, exactStates: ['waiting'], isQuick: true },
        ),
        context,
      )
      const value =
        outcome.ok && outcome.value.exactStates ? outcome.value.counts?.waiting : undefined
      return value === undefined ? [] : [{ labels: { consumergroup: groupId, topic }, value }]
    },
  )
  return samples.flat()
}
