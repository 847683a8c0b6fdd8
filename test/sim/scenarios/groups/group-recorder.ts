/** Records the traffic between a group member and its coordinator as events for the group checker. */
import { type ApiName, type Apis } from '../../../../src/protocol/core/api/apis.ts'
import {
  joiningEpoch,
  type TopicPartitionList,
} from '../../../../src/protocol/core/api/consumer-groups.ts'
import { type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type Transport } from '../../../../src/ports/transport.ts'
import { type GroupEvent } from '../checker/group-checker.ts'
import { type PartitionName } from '../../../../src/testkit/sim/history.ts'
import { wrapRequests } from '../network/wrap-requests.ts'

/** The member whose requests are recorded. */
export interface RecorderOptions {
  readonly member: string
  readonly clock: Clock
  readonly record: (event: GroupEvent) => void
  /** Returns the name of a partition that the group consumes. */
  readonly nameOf: (topicId: string, partition: number) => PartitionName
  /** All partitions that the group consumes. */
  readonly partitions: readonly PartitionName[]
}

/** Wraps a transport, so that heartbeats, commits and offset fetches are recorded. */
export function withGroupRecorder(transport: Transport, options: RecorderOptions): Transport {
  return wrapRequests(transport, (channel) => async (api, request, requestOptions) => {
    const sentAtMs = options.clock.nowMs()
    recordRequest(options, api, request)
    const outcome = await channel.request(api, request, requestOptions)
    if (outcome.ok) recordResponse(options, { api, request, outcome, sentAtMs })
    return outcome
  })
}

function recordRequest(
  { member, clock, record, nameOf }: RecorderOptions,
  api: ApiName,
  request: Apis[ApiName]['request'],
): void {
  if (api !== 'consumer-group-heartbeat') return
  const { memberEpoch, owned } = request as Apis['consumer-group-heartbeat']['request']
  const hasLeft = memberEpoch <= joiningEpoch
  if (!hasLeft && owned === undefined) return
  const partitions = hasLeft ? [] : namesIn(owned ?? [], nameOf)
  record({ type: 'keeps', member, atMs: clock.nowMs(), partitions, hasLeft })
}

function recordResponse(
  { member, clock, record, nameOf, partitions }: RecorderOptions,
  exchange: {
    readonly api: ApiName
    readonly request: Apis[ApiName]['request']
    readonly outcome: Outcome<unknown> & { readonly ok: true }
    readonly sentAtMs: number
  },
): void {
  const { api, request, outcome, sentAtMs } = exchange
  const times = { sentAtMs, atMs: clock.nowMs() }
  if (api === 'consumer-group-heartbeat') {
    const { memberEpoch, assignment, repeatFor } = outcome.value as Apis[typeof api]['response']
    if (memberEpoch < joiningEpoch || repeatFor !== undefined) return
    const assigned = assignment && { assigned: namesIn(assignment, nameOf) }
    record({ type: 'told', member, ...times, ...assigned })
  } else if (api === 'commit-offsets') {
    const { partitions: recordRequest } = request as Apis[typeof api]['request']
    const { partitions: results } = outcome.value as Apis[typeof api]['response']
    for (const [index, { topicId, partition, offset }] of recordRequest.entries())
      if (offset !== undefined && results[index]?.error === undefined)
        record({
          type: 'committed',
          member,
          ...times,
          partition: nameOf(topicId, partition),
          offset,
        })
  } else if (api === 'fetch-offsets') {
    const { partitions: found } = outcome.value as Apis[typeof api]['response']
    const offsets = new Map(
      found.map(({ topicId, partition, committed }) => [
        nameOf(topicId, partition),
        committed?.offset,
      ]),
    )
    const { partitions: requested } = request as Apis[typeof api]['request']
    for (const partition of requested === 'all' ? partitions : offsets.keys()) {
      const offset = offsets.get(partition)
      record({ type: 'offset-read', partition, ...times, ...(offset !== undefined && { offset }) })
    }
  }
}

function namesIn(
  lists: readonly TopicPartitionList[],
  nameOf: RecorderOptions['nameOf'],
): readonly PartitionName[] {
  return lists.flatMap(({ topicId, partitions }) =>
    partitions.map((partition) => nameOf(topicId, partition)),
  )
}
