/**
 * Handles WriteTxnMarkers: appends the markers and responds once they are committed. For `__consumer_offsets`, the
 * group coordinator ends the transaction. Transaction coordinators retry until they succeed, so a marker without a
 * matching transaction has no effect. Aborts by operators go through `admin/hanging-transactions.ts`.
 */
import { present } from '../../../base/assert.ts'
import { type PartitionIndex, type Offset } from '../../../base/id.ts'
import { type ItemError, type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import { offsetsTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { rejectStaleMarker } from '../../../protocol/core/api/stale-marker.ts'
import {
  type WriteTransactionMarkersRequest,
  type WriteTransactionMarkersResponse,
} from '../../../protocol/core/api/transactions.ts'
import { encodeMarker } from '../../../protocol/core/record/transaction-marker.ts'
import { type Leader } from '../../partitions/core/leader.ts'
import { type GroupCoordinator } from '../../coordinators/group-coordinator.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type PipelineGrant } from '../../partitions/transaction-verifier.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { abortByOperator } from './admin/hanging-transactions.ts'
import { checkTopicExists } from './leader-checks.ts'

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

/** A marker that is in the leader's log. */
interface PlacedMarker {
  /** The response waits until the log is committed up to here. */
  readonly endOffset: Offset
  /** Whether the producer's next transaction has begun, or is about to. */
  readonly hasNext: boolean
  readonly grant?: PipelineGrant | undefined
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
  const { metadata, partitions, appender, purgatory, verifier } = deps
  const topicId = metadata.current().topicIds.get(topic)
  const hosted = topicId === undefined ? undefined : partitions.find({ topicId, partition })
  const leader = hosted?.state.leader()
  const name = `${topic}-${partition}`
  if (hosted === undefined || leader === undefined)
    return { code: 'NOT_LEADER_OR_FOLLOWER', message: `${name} is not led by this broker` }
  const uncertain = checkTopicExists(deps, hosted)
  if (uncertain !== undefined) return uncertain
  // A read-only partition rejected the transaction's records. Any open transaction in it belongs to another cluster.
  if (appender.readOnly(hosted) !== undefined) return undefined
  const rejected = appender.checkAppend(hosted)
  if (rejected !== undefined) return rejected
  const placed = placeMarker(deps, hosted, leader, write)
  if ('code' in placed) return placed
  const { endOffset, hasNext, grant } = placed
  const { leaderEpoch } = leader.registration()
  return await new Promise((resolve) => {
    purgatory.delayProduce(hosted, {
      leaderEpoch,
      endOffset,
      until: 'committed',
      deadlineAtMs,
      onComplete: (end) => {
        if (grant !== undefined) verifier.grants.revoke(hosted, marker.producerId)
        const done = hasNext || grant?.isUsed === true ? nextTransactionStarted : undefined
        const message = `${name} did not commit the marker in time`
        resolve(end === 'done' ? done : { code: 'REQUEST_TIMED_OUT', message })
      },
    })
  })
}

/** Appends the marker, unless this is a retry and the log already has it. */
function placeMarker(
  deps: MarkerDeps,
  hosted: HostedPartition,
  leader: Leader,
  write: MarkerWrite,
): PlacedMarker | ItemError {
  const { marker } = write
  const { producerId, producerEpoch, hasNewEpoch } = marker
  const { producers } = hosted
  if (producers.isStaleMarker(marker)) {
    // A pipelined marker may be uncommitted although the next transaction follows it.
    const next = producers.openTransactions().find((open) => open.producerId === producerId)
    return { endOffset: present(next, 'the next transaction').first, hasNext: true }
  }
  const seen = write.isFromCoordinator ? producers.lastCoordinator(producerId) : undefined
  const stale = seen && rejectStaleMarker(marker, seen, deps.transactionTimeoutMsMax)
  if (stale !== undefined) return stale
  const isWritten = hasNewEpoch === true && producers.hasEnded(producerId, producerEpoch)
  if (!isWritten) return appendMarker(deps, hosted, leader, write)
  // The coordinator no longer waits for the response that would report the use of an earlier grant.
  deps.verifier.grants.revoke(hosted, producerId)
  if (marker.pipelinedTransactionalId !== undefined && leader.mayHaveDivergentFollower())
    return nextTransactionUnknown
  const hasNext = deps.verifier.hasPendingWrite(hosted, marker, marker.pipelinedTransactionalId)
  return { endOffset: hosted.log.endOffset(), hasNext }
}

function appendMarker(
  { appender, announcer, verifier, ports }: MarkerDeps,
  hosted: HostedPartition,
  leader: Leader,
  { marker, isFromCoordinator }: MarkerWrite,
): PlacedMarker {
  const { producerId, producerEpoch, pipelinedTransactionalId: transactionalId } = marker
  // A marker that ends nothing may be a delayed duplicate, for whose response no coordinator waits.
  const mayGrant = isFromCoordinator && hosted.producers.hasTransaction(producerId)
  const bytes = encodeMarker(marker, ports.clock.wallMs())
  const { endOffset, leaderEpoch } = appender.append(hosted, leader, bytes)
  if (marker.hasNewEpoch !== true) verifier.markerAppended(hosted, producerId)
  announcer.partitionChanged(hosted)
  const grant =
    transactionalId !== undefined && mayGrant
      ? { transactionalId, producerId, producerEpoch, leaderEpoch, isUsed: false }
      : undefined
  verifier.grants.replace(hosted, producerId, grant)
  return { endOffset, hasNext: false, grant }
}

const nextTransactionUnknown: ItemError = {
  code: 'NOT_READY',
  message:
    'A replica that has not fetched from this leader may have records of the next transaction.',
}

const nextTransactionStarted: ItemError = {
  code: 'CONCURRENT_TRANSACTIONS',
  message: 'The next transaction of the producer has begun here.',
}
