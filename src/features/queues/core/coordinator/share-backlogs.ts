/** Derives where the unfinished jobs of a share coordinator's groups begin, for the brokers that must not delete them. */
import { present } from '../../../../base/assert.ts'
import { offset, partitionKey } from '../../../../base/id.ts'
import { type ShareBacklog } from '../api/share-groups.ts'
import { JobReader } from './job-reader.ts'
import { type ShareStateMachine } from './share-state-machine.ts'

export function backlogsOf(machine: ShareStateMachine, wallMs: number): readonly ShareBacklog[] {
  return [...Map.groupBy(machine.all(), ({ groupId }) => groupId)].flatMap(([groupId, states]) => {
    const reader = new JobReader(machine, groupId, wallMs)
    const moved = Map.groupBy(reader.movedJobs(), partitionKey)
    return states.map((stored) => {
      const { topicId, partition } = stored
      const { open, endOffset, queue } = present(reader.shareOf(stored), 'a stored share state')
      const start = open[0]?.first ?? endOffset
      const firstJob = (moved.get(partitionKey(stored)) ?? []).reduce(
        (least, job) => Math.min(least, job.first),
        start,
      )
      return {
        groupId,
        topicId,
        partition,
        startOffset: offset(start),
        firstJobOffset: offset(firstJob),
        ...(queue && { isQueue: true as const }),
      }
    })
  })
}
