/**
 * Finds and aborts a hanging transaction at an operator's request (`kafka-transactions.sh`, KIP-664). Writing a marker
 * to one partition would break atomicity if the producer later committed, so all coordinators are queried first. A
 * coordinator that has the transaction open aborts all of it. The marker is written directly only if no coordinator has
 * it in progress.
 */
import { type NodeId, type PartitionIndex } from '../../../../base/id.ts'
import {
  type ActiveProducer,
  type DescribedProducers,
  type DescribeProducersRequest,
  type DescribeProducersResponse,
} from '../../../../protocol/core/api/describe-producers.ts'
import {
  type ItemError,
  type Outcome,
  type Rejection,
  reject,
} from '../../../../protocol/core/api/error-code.ts'
import { transactionsTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type ProducerIdentity } from '../../../../protocol/core/api/producer-ids.ts'
import { type ListTransactionsResponse } from '../../../../protocol/core/api/transactions.ts'
import { type RequestOptions } from '../../../../ports/transport.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { notHosted } from '../leader-checks.ts'

interface AbortRequest {
  readonly marker: ProducerIdentity
  readonly topic: string
  readonly partition: PartitionIndex
  readonly deadlineAtMs: number
}

type CoordinatorTransaction = ListTransactionsResponse['transactions'][number] & {
  readonly at: NodeId
}

/** Returns an error if the transaction was not aborted. `writeMarker` appends the marker to this partition. */
export async function abortByOperator(
  deps: BrokerDeps,
  request: AbortRequest,
  writeMarker: () => Promise<ItemError | undefined>,
): Promise<ItemError | undefined> {
  const before = openTransaction(deps, request)
  if (!before.ok) return before
  const timeoutMs = Math.max(1, request.deadlineAtMs - deps.ports.clock.nowMs())
  const options = { timeoutMs, signal: deps.background.signal }
  const found = await findAtCoordinators(deps, request.marker.producerId, options)
  if (!found.ok) return found
  const current = openTransaction(deps, request)
  if (!current.ok) return current
  const { transactionStart, lastSequence } = before.value
  if (
    current.value.transactionStart !== transactionStart ||
    current.value.lastSequence !== lastSequence
  )
    return reject(
      'INVALID_TXN_STATE',
      'The producer has just written more records: the transaction is not hanging.',
    )
  if (found.value?.state === 'ongoing') {
    const { at, transactionalId } = found.value
    const call = { api: 'abort-transaction', request: { transactionalId } } as const
    const aborted = (await deps.peerConnections.request(at, call, options)) ?? noResponse(at)
    if (!aborted.ok) return aborted
    return aborted.value.wasOpen ? undefined : alreadyEnding
  }
  if (found.value?.state.startsWith('prepare') === true) return alreadyEnding
  const marked = writeMarker()
  deps.announcer.flush()
  return marked
}

const alreadyEnding = reject(
  'INVALID_TXN_STATE',
  'The coordinator of the transaction is ending it.',
)

/** Returns the producer, if this broker leads the partition and the producer has an open transaction of this epoch. */
function openTransaction(
  { metadata, partitions }: BrokerDeps,
  { marker: { producerId, producerEpoch }, topic, partition }: AbortRequest,
): Outcome<ActiveProducer> {
  const name = `${topic}-${partition}`
  const topicId = metadata.current().topicIds.get(topic)
  if (topicId === undefined)
    return reject('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${topic}`)
  const hosted = partitions.find({ topicId, partition })
  const producers = hosted?.state.leader() && hosted.producers.describe()
  if (producers === undefined)
    return reject('NOT_LEADER_OR_FOLLOWER', `${name} is not led by this broker`)
  const producer = producers.find((one) => one.producerId === producerId)
  if (producer?.transactionStart === undefined)
    return reject('INVALID_TXN_STATE', `Producer ${producerId} has no open transaction in ${name}.`)
  if (producer.producerEpoch === producerEpoch) return { ok: true, value: producer }
  const message = `Producer ${producerId} has epoch ${producer.producerEpoch} in ${name}, not ${producerEpoch}.`
  return reject('INVALID_PRODUCER_EPOCH', message)
}

/** Looks up the producer's transaction at all coordinators. Fails unless every coordinator responds. */
async function findAtCoordinators(
  deps: BrokerDeps,
  producerId: number,
  options: RequestOptions,
): Promise<Outcome<CoordinatorTransaction | undefined>> {
  const coordinatorsOf = (): readonly (NodeId | undefined)[] => {
    const { topicIds, topics } = deps.metadata.current()
    const id = topicIds.get(transactionsTopic)
    const partitions = id === undefined ? [] : (topics.get(id)?.partitions ?? [])
    return partitions.map(({ leader }) => leader)
  }
  const leaders = coordinatorsOf()
  const call = { api: 'list-transactions', request: { producerIds: [producerId] } } as const
  let found: CoordinatorTransaction | undefined
  for (const at of new Set(leaders)) {
    if (at === undefined) return noCoordinator
    const listed = (await deps.peerConnections.request(at, call, options)) ?? noResponse(at)
    if (!listed.ok) return listed
    const [transaction] = listed.value.transactions
    found ??= transaction && { ...transaction, at }
  }
  // A broker that lost its coordinator partitions meanwhile has not listed their transactions.
  return coordinatorsOf().join() === leaders.join() ? { ok: true, value: found } : noCoordinator
}

const noCoordinator = reject(
  'COORDINATOR_NOT_AVAILABLE',
  'Some transactions have no coordinator at the moment, and this may be one of them.',
)

function noResponse(id: NodeId): Rejection {
  const message = `Broker ${id} does not respond, and it may be the transaction coordinator.`
  return reject('COORDINATOR_NOT_AVAILABLE', message)
}

/** Handles DescribeProducers. Followers can respond too, because every replica rebuilds producer state from its log. */
export function describeProducers(
  deps: BrokerDeps,
  { partitions }: DescribeProducersRequest,
): Outcome<DescribeProducersResponse> {
  return {
    ok: true,
    value: { partitions: partitions.map((entry) => describePartition(deps, entry)) },
  }
}

function describePartition(
  deps: BrokerDeps,
  entry: DescribeProducersRequest['partitions'][number],
): DescribedProducers {
  const hosted = deps.partitions.find(entry)
  if (hosted === undefined) return { ...entry, error: notHosted(deps, entry), producers: [] }
  const producers = hosted.producers.describe()
  if (producers !== undefined) return { ...entry, producers }
  const message = `${hosted.topicName}-${entry.partition} is still loading its producer state`
  return { ...entry, error: { code: 'LEADER_NOT_AVAILABLE', message }, producers: [] }
}
