/**
 * Some known differences depend on the state, not on the request. A rule here recognizes that state from the exchanges, and
 * its label replaces the input in the signature. The same field in any other state therefore remains unlisted.
 */
import { isSuccess, type Message, numberAt, range, valuesAt } from './message.ts'
import { type Exchange } from './session.ts'

interface Circumstance {
  readonly label: string
  /** Matches `API field: Kafka's value -> Sluice's value`. */
  readonly difference: RegExp
  readonly holds: (kafka: Exchange, sluice: Exchange, earlier: readonly Exchange[]) => boolean
}

const maxTimestamp = -3
const produceKey = 0

const circumstances: readonly Circumstance[] = [
  {
    label: 'max-timestamp-deleted',
    difference: /^ListOffsets topics\.partitions\.(offset|timestamp|leaderEpoch):/,
    holds: isMaxTimestampDeleted,
  },
  {
    label: 'controller-listener',
    difference: /^ApiVersions apiKeys\[/,
    holds: ({ response }) => !valuesAt<number>(response, 'apiKeys.apiKey').includes(produceKey),
  },
  {
    label: 'colliding-name',
    difference: /^CreateTopics topics\.errorCode: 17 /,
    holds: ({ request }) =>
      valuesAt<string>(request, 'topics.name').every((name) => /^~b[._]c$/.test(name)),
  },
  {
    label: 'before-kip-890',
    difference: /^(Produce|TxnOffsetCommit) \S+errorCode: 120 /,
    holds: ({ api, version }) => version < (api === 'Produce' ? 11 : 4),
  },
  {
    label: 'unretried-at-wrong-node',
    difference: /^(Add\w+ToTxn|TxnOffsetCommit|EndTxn) \S*rrorCode: 16 /,
    holds: ({ input, version }) => input === 'wrong-node' && version <= 1,
  },
  {
    label: 'nothing-to-abort',
    difference: /^EndTxn errorCode: 48 /,
    holds: ({ request }, _sluice, earlier) => {
      const last = earlier.findLast(
        (one) =>
          /^(InitProducerId|Add\w+ToTxn|EndTxn)$/.test(one.api) &&
          Object.values(one.request).includes(request['transactionalId']) &&
          isSuccess(one.response),
      )
      return request['committed'] === false && last?.api === 'InitProducerId'
    },
  },
  {
    label: 'one-share-epoch',
    difference: /^ShareGroupDescribe \S+Epoch: /,
    holds: (_kafka, { response }) =>
      valuesAt(response, 'groups').every((group) =>
        [group['assignmentEpoch'], ...valuesAt(group, 'members.memberEpoch')].every(
          (epoch) => epoch === group['groupEpoch'],
        ),
      ),
  },
  {
    label: 'same-records',
    difference: /^ShareFetch responses\.partitions\.(records|acquiredRecords)/,
    holds: ({ response }, sluice) => {
      const batches = valuesAt(sluice.response, 'responses.partitions.records')
      const sent = batches.flatMap((batch) =>
        range(numberAt(batch, 'recordCount')).map((index) => numberAt(batch, 'baseOffset') + index),
      )
      const deliveries = deliveriesOf(response)
      const isSame = deliveries.join(';') === deliveriesOf(sluice.response).join(';')
      return isSame && deliveries.every(([offset]) => sent.includes(offset))
    },
  },
  {
    label: 'same-member-id',
    difference: /^ConsumerGroupHeartbeat errorCode: 111 /,
    holds: ({ request }, _sluice, earlier) =>
      heartbeatsIn(earlier, request).findLast(
        (one) => one.request['instanceId'] === request['instanceId'],
      )?.response['memberId'] === request['memberId'],
  },
  {
    label: 'partition-not-assigned',
    difference: /^OffsetCommit topics\.partitions\.errorCode: 0 /,
    holds: isPartitionUnassigned,
  },
  {
    label: 'joined-without-topics',
    difference: /^ConsumerGroupDescribe groups\.members\.targetAssignment\./,
    holds: (kafka, sluice) => assignsToUnsubscribed(kafka) && !assignsToUnsubscribed(sluice),
  },
  {
    label: 'joined-without-topics',
    difference: /^ConsumerGroupHeartbeat (assignment|memberEpoch): /,
    holds: ({ request, response }, sluice, earlier) => {
      const isRevokedOnlyByKafka =
        response['memberEpoch'] === request['memberEpoch'] &&
        response['assignment'] !== null &&
        sluice.response['assignment'] === null
      return isRevokedOnlyByKafka && hasJoinedWithoutTopics(request, earlier)
    },
  },
  {
    label: 'joined-without-topics',
    difference: /^ConsumerGroupHeartbeat assignment: null -> present$/,
    holds: ({ request }, _sluice, earlier) => hasJoinedWithoutTopics(request, earlier),
  },
  {
    label: 'shutdown-at-first-join',
    difference: /^StreamsGroupHeartbeat status\[4\]: /,
    holds: (_kafka, _sluice, earlier) =>
      streamsJoinsIn(earlier).at(0)?.['shutdownApplication'] === true,
  },
  {
    label: 'no-process-id',
    difference: /^StreamsGroupDescribe groups\.members\.processId: /,
    holds: (_kafka, _sluice, earlier) =>
      streamsJoinsIn(earlier).some(({ processId }) => processId === null),
  },
  {
    label: 'downgrade',
    difference: /^Heartbeat errorCode: 22 /,
    holds: ({ input }, _sluice, earlier) => {
      const last = earlier.findLast(({ api }) => /^(JoinGroup|ConsumerGroupHeartbeat)$/.test(api))
      return input === 'valid' && last?.response['memberEpoch'] === -1
    },
  },
  {
    label: 'never-joined',
    difference: /^ListGroups groups: /,
    holds: (kafka, sluice) => {
      const [left, right] = [kafka, sluice].map(({ response }) =>
        valuesAt<string>(response, 'groups.groupId').filter((id) => !id.startsWith('~solo')),
      )
      return left.join(',') === right.join(',')
    },
  },
]

/** `earlier` returns Kafka's exchanges before this one. */
export function labelOf(
  field: string,
  { kafka, sluice }: { readonly kafka: Exchange; readonly sluice: Exchange },
  earlier: () => readonly Exchange[],
): string {
  const found = circumstances.find(
    ({ difference, holds }) =>
      difference.test(`${kafka.api} ${field}`) && holds(kafka, sluice, earlier()),
  )
  return found?.label ?? kafka.input
}

/** Whether Kafka returned a deleted record, and Sluice one that remains and is at least as new as every remaining batch. */
function isMaxTimestampDeleted(
  { request, response }: Exchange,
  sluice: Exchange,
  earlier: readonly Exchange[],
): boolean {
  if (numberAt(request, 'topics.partitions.timestamp') !== maxTimestamp) return false
  const index = numberAt(request, 'topics.partitions.partitionIndex')
  const startOffset = Math.max(
    ...earlier
      .filter(({ api }) => api === 'DeleteRecords')
      .flatMap((one) => valuesAt(one.response, 'topics.partitions'))
      .filter(({ partitionIndex }) => partitionIndex === index)
      .map((partition) => numberAt(partition, 'lowWatermark')),
  )
  const remaining = earlier
    .filter((one) => {
      const written = valuesAt(one.response, 'responses.partitionResponses').at(0) ?? {}
      // Kafka returns a time only for a duplicate, which it does not write.
      const isAppended = written['index'] === index && written['logAppendTimeMs'] === -1
      return isAppended && numberAt(written, 'baseOffset') >= startOffset
    })
    .map((one) => sinceBaseMs(one.request, 'topicData.partitionData.records.maxTimestamp'))
  const offset = numberAt(sluice.response, 'topics.partitions.offset')
  const timeMs = sinceBaseMs(sluice.response, 'topics.partitions.timestamp')
  return (
    numberAt(response, 'topics.partitions.offset') < startOffset &&
    (offset >= startOffset || offset === -1) &&
    remaining.every((batchMs) => timeMs >= batchMs)
  )
}

/** The offset and delivery count of each record that a ShareFetch acquired, however the response divides them into ranges. */
export function deliveriesOf(response: Message): (readonly [number, number])[] {
  return valuesAt(response, 'responses.partitions.acquiredRecords').flatMap((acquired) => {
    const first = numberAt(acquired, 'firstOffset')
    const offsets = range(numberAt(acquired, 'lastOffset') - first + 1).map(
      (index) => first + index,
    )
    return offsets.map((offset) => [offset, numberAt(acquired, 'deliveryCount')] as const)
  })
}

/** Whether a streams member leaves and the other one is fenced before it can take over, so that the task's next owner is arbitrary. */
export function leavesTaskUnowned(exchanges: readonly Exchange[], position: number): boolean {
  const current = exchanges.at(position)
  if (current === undefined) return false
  const { api, action, request, response } = current
  const isFenced = response['errorCode'] === 110
  if (api !== 'StreamsGroupHeartbeat' || !(isFenced || response['memberEpoch'] === -1)) return false
  const other = exchanges
    .slice(0, position)
    .findLast((one) => one.api === api && one.request['memberId'] !== request['memberId'])
  if (isFenced) return other?.action === action && other.response['memberEpoch'] === -1
  return other?.response['errorCode'] === 110
}

/** The successful heartbeats of the request's consumer group. */
function heartbeatsIn(earlier: readonly Exchange[], { groupId = '~g' }: Message): Exchange[] {
  return earlier.filter(
    ({ api, request, response }) =>
      api === 'ConsumerGroupHeartbeat' && request['groupId'] === groupId && isSuccess(response),
  )
}

/** The requests with which members have joined a streams group. */
function streamsJoinsIn(earlier: readonly Exchange[]): Message[] {
  return earlier
    .filter(({ api, response }) => api === 'StreamsGroupHeartbeat' && isSuccess(response))
    .map(({ request }) => request)
    .filter(({ memberEpoch }) => memberEpoch === 0)
}

/** Whether a commit names a partition that is not in the member's last assignment. */
function isPartitionUnassigned(
  { request }: Exchange,
  _sluice: Exchange,
  earlier: readonly Exchange[],
): boolean {
  const last = heartbeatsIn(earlier, request).findLast(
    ({ response }) =>
      response['memberId'] === request['memberId'] && response['assignment'] !== null,
  )
  if (last === undefined) return false
  return valuesAt(request, 'topics').some((topic) => {
    const topicId = topic['topicId'] ?? `id(${topic['name'] as string})`
    const assigned = valuesAt(last.response, 'assignment.topicPartitions')
      .filter((entry) => entry['topicId'] === topicId)
      .flatMap((entry) => valuesAt<number>(entry, 'partitions'))
    return valuesAt<number>(topic, 'partitions.partitionIndex').some(
      (one) => !assigned.includes(one),
    )
  })
}

/** Whether the latest assignment was computed for the join of a member that subscribes to no topic. */
function hasJoinedWithoutTopics(request: Message, earlier: readonly Exchange[]): boolean {
  const heartbeats = heartbeatsIn(earlier, request)
  const epoch = Math.max(...heartbeats.map(({ response }) => numberAt(response, 'memberEpoch')))
  const first = heartbeats.find(({ response }) => response['memberEpoch'] === epoch)
  return (
    first?.request['memberEpoch'] === 0 &&
    valuesAt(first.request, 'subscribedTopicNames').length === 0
  )
}

/** Whether a described group's target assignment has partitions for a member that subscribes to no topic. */
function assignsToUnsubscribed({ response }: Exchange): boolean {
  return valuesAt(response, 'groups.members').some(
    (member) =>
      valuesAt(member, 'subscribedTopicNames').length === 0 &&
      valuesAt(member, 'targetAssignment.topicPartitions').length > 0,
  )
}

/** Reads a normalized time such as `base+20`. */
function sinceBaseMs(message: Message, path: string): number {
  return Number(String(valuesAt<string>(message, path).at(0)).replace('base+', ''))
}
