/**
 * Handles WriteTxnMarkers: appends the markers and responds once they are committed. For `__consumer_offsets`, the
 * group coordinator ends the transaction. Transaction coordinators retry until they succeed, so a marker without a
 * matching transaction has no effect. Aborts by operators go through `abort-by-operator.ts`.
 */
import { type PartitionIndex } from '../../../base/id.ts'
import { type ItemError, type Outcome, reject } from '../../../core/api/error-code.ts'
import { offsetsTopic } from '../../../core/api/internal-topics.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { rejectStaleMarker } from '../../../core/api/stale-marker.ts'
import {
  type WriteTransactionMarkersRequest,
  type WriteTransactionMarkersResponse,
} from '../../../core/api/transactions.ts'
import { encodeMarker } from '../../../core/record/transaction-marker.ts'
import { type GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { abortByOperator } from './admin/abort-by-operator.ts'

export interface MarkerDeps extends BrokerDeps {
  readonly groups: Pick<GroupCoordinator, 'endTransaction'>
  readonly transactionTimeoutMsMax: number
}

/** The part of a request's time in which its markers may be committed. */
const waitShare = 0.9

type MarkerToWrite = WriteTransactionMarkersRequest['markers'][number]

interface MarkerWrite {
  readonly marker: MarkerToWrite
  readonly topic: string
  readonly partition: PartitionIndex
  readonly deadlineAtMs: number
  /** False for an operator's abort, which has no valid coordinator epoch. */
  readonly isFromCoordinator: boolean
}

/**
 * Responds with the partitions that did not get their marker, and with those where the producer's next transaction has
 * already begun or is about to.
 */
export async function writeTransactionMarkers(
  deps: MarkerDeps,
  { markers }: WriteTransactionMarkersRequest,
  { deadlineAtMs: requestDeadlineAtMs, broker }: RequestContext,
): Promise<Outcome<WriteTransactionMarkersResponse>> {
  if (broker === undefined && markers.some(({ isCommit }) => isCommit))
    return reject('CLUSTER_AUTHORIZATION_FAILED', 'only brokers commit transactions in partitions')
  // The response must arrive in time, or one stuck partition would look like a failure of all.
  const nowMs = deps.ports.clock.nowMs()
  const deadlineAtMs = nowMs + (requestDeadlineAtMs - nowMs) * waitShare
  const isFromCoordinator = broker !== undefined
  const writes: MarkerWrite[] = []
  for (const marker of markers)
    for (const { topic, partitions } of marker.topics)
      for (const partition of partitions)
        writes.push({ marker, topic, partition, deadlineAtMs, isFromCoordinator })
  const written = writes.map((isFromCoordinator ? writeOne : abortOne).bind(undefined, deps))
  deps.announcer.flush() // Flush once, so that each follower gets all markers in one response.
  const errors = await Promise.all(written)
  const failed = []
  for (const [index, { marker, topic, partition }] of writes.entries()) {
    const error = errors[index]
    if (error !== undefined) failed.push({ producerId: marker.producerId, topic, partition, error })
  }
  return { ok: true, value: { failed } }
}

async function abortOne(deps: MarkerDeps, write: MarkerWrite): Promise<ItemError | undefined> {
  return abortByOperator(deps, write, async () => writeOne(deps, write))
}

async function writeOne(deps: MarkerDeps, write: MarkerWrite): Promise<ItemError | undefined> {
  const { marker, topic, partition, deadlineAtMs } = write
  if (topic === offsetsTopic) {
    const outcome = await deps.groups.endTransaction(partition, marker, deadlineAtMs)
    if (!outcome.ok) return outcome
    return outcome.value.hasNext ? nextTransactionStarted : undefined
  }
  const { metadata, partitions, appender, purgatory, announcer, verifier, ports } = deps
  const topicId = metadata.current().topicIds.get(topic)
  const hosted = topicId === undefined ? undefined : partitions.find({ topicId, partition })
  const leader = hosted?.state.leader()
  const name = `${topic}-${partition}`
  if (hosted === undefined || leader === undefined)
    return { code: 'NOT_LEADER_OR_FOLLOWER', message: `${name} is not led by this broker` }
  // A read-only partition rejected the transaction's records. Any open transaction in it belongs to another cluster.
  if (appender.readOnly(hosted) !== undefined) return undefined
  const rejected = appender.checkAppend(hosted)
  if (rejected !== undefined) return rejected
  if (hosted.producers.isStaleMarker(marker)) return nextTransactionStarted
  const seen = write.isFromCoordinator
    ? hosted.producers.lastCoordinator(marker.producerId)
    : undefined
  const stale = seen && rejectStaleMarker(marker, seen, deps.transactionTimeoutMsMax)
  if (stale !== undefined) return stale
  const { producerId, producerEpoch, hasNewEpoch } = marker
  // On a retry after a lost response, the marker is not written again, but it may not be committed yet.
  const isWritten = hasNewEpoch === true && hosted.producers.hasEnded(producerId, producerEpoch)
  let endOffset = hosted.log.endOffset()
  if (!isWritten) {
    const bytes = encodeMarker(marker, ports.clock.wallMs())
    endOffset = appender.append(hosted, leader, bytes).endOffset
    if (hasNewEpoch !== true) verifier.markerAppended(hosted, producerId)
    announcer.partitionChanged(hosted)
  }
  const done =
    isWritten && verifier.hasPendingWrite(hosted, producerId) ? nextTransactionStarted : undefined
  const { leaderEpoch } = leader.registration()
  return await new Promise((resolve) => {
    purgatory.delayProduce(hosted, {
      leaderEpoch,
      endOffset,
      until: 'committed',
      deadlineAtMs,
      onComplete: (end) => {
        const message = `${name} did not commit the marker in time`
        resolve(end === 'done' ? done : { code: 'REQUEST_TIMED_OUT', message })
      },
    })
  })
}

const nextTransactionStarted: ItemError = {
  code: 'CONCURRENT_TRANSACTIONS',
  message: 'The next transaction of the producer has begun here.',
}
