/**
 * Handles DeleteRecords (KIP-107) by advancing the log start offset, at most to the high watermark. The response is
 * delayed, up to the request's deadline, until every replica that can become leader has advanced its start offset too.
 */
import { unreachable } from '../../../../base/assert.ts'
import { offset, type Offset } from '../../../../base/id.ts'
import {
  type DeletedRecords,
  type DeleteRecordsRequest,
  type DeleteRecordsResponse,
} from '../../../../protocol/core/api/delete-records.ts'
import { type ErrorCode, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  abortSourceOf,
  type RequestContext,
} from '../../../../protocol/core/api/request-context.ts'
import { type DelayedOperation } from '../../../partitions/purgatory.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { type HostedPartition } from '../../../partitions/hosted-partition.ts'
import { isHighWatermarkCurrent, checkLeadership, notHosted } from '../leader-checks.ts'
import { rejectIfProtected } from '../../../../config/deletion-protection.ts'
import { isCompacted } from '../../../../config/settings/topic-settings.ts'
import { topicResource } from '../../../../config/effective-config.ts'

type DeletionEntry = DeleteRecordsRequest['partitions'][number]
type DeletionError = NonNullable<DeletedRecords['error']>
type WaitLimit = Pick<DelayedOperation, 'deadlineAtMs' | 'signal'>

export async function deleteRecords(
  deps: BrokerDeps,
  request: DeleteRecordsRequest,
  context: RequestContext,
): Promise<Outcome<DeleteRecordsResponse>> {
  const { clock } = deps.ports
  const deadlineAtMs = Math.min(context.deadlineAtMs, clock.nowMs() + request.waitMsMax)
  const partitions = await Promise.all(
    request.partitions.map(async (entry) => {
      const { topicId, partition } = entry
      const hosted = deps.partitions.find(entry)
      const error =
        hosted === undefined
          ? notHosted(deps, entry)
          : await deleteFrom(deps, hosted, {
              requested: entry,
              until: { deadlineAtMs, signal: abortSourceOf(context) },
            })
      const replicasLow = hosted?.state.leader()?.lowWatermark() ?? 0
      const lowWatermark = offset(Math.min(replicasLow, hosted?.firstOffset() ?? 0))
      return { topicId, partition, lowWatermark, ...(error !== undefined && { error }) }
    }),
  )
  return { ok: true, value: { partitions } }
}

async function deleteFrom(
  deps: BrokerDeps,
  hosted: HostedPartition,
  call: { readonly requested: DeletionEntry; readonly until: WaitLimit },
): Promise<DeletionError | undefined> {
  const rejected = validate(deps, hosted, call.requested)
  if (rejected !== undefined) return rejected
  const { before, onlyLost } = call.requested
  if (onlyLost === true) return deleteLost(deps, hosted)
  const start = before === 'high-watermark' ? hosted.state.highWatermark() : before
  return advanceLogStart(deps, hosted, { start, until: call.until })
}

async function deleteLost(
  { repairer }: BrokerDeps,
  hosted: HostedPartition,
): Promise<DeletionError | undefined> {
  const subject = `cannot delete the corrupt records of ${nameOf(hosted)}`
  if (!isCompacted(hosted.config()))
    return failure(
      'POLICY_VIOLATION',
      `${subject} alone, because the topic is not compacted. Delete the records up to the end of the range instead.`,
    )
  const result = await repairer.deleteLost(hosted)
  switch (result) {
    case 'deleted':
      return undefined
    case 'awaited':
      return failure(
        'POLICY_VIOLATION',
        `${subject}: a replica may still have them. Start its broker. If it is permanently lost, drain it with --no-wait first.`,
      )
    case 'marker':
      return failure(
        'POLICY_VIOLATION',
        `${subject}: they include the outcome of a transaction. Restore the topic from a backup.`,
      )
    case 'failed':
      return failure('KAFKA_STORAGE_ERROR', `${subject}: its log is busy or cannot be written`)
    default:
      return unreachable(result)
  }
}

/** Advances the first offset of a locally led partition to `start`, which must be committed. */
export async function advanceLogStart(
  deps: BrokerDeps,
  hosted: HostedPartition,
  { start, until }: { readonly start: Offset; readonly until: WaitLimit },
): Promise<DeletionError | undefined> {
  const remote = hosted.remote()
  const leader = hosted.state.leader()
  if (remote !== undefined) {
    // Update the manifest first. A local log that starts beyond the manifest's end would look like data loss.
    const problem = await remote.deleteBefore(start, until.deadlineAtMs)
    if (problem !== undefined)
      return failure('KAFKA_STORAGE_ERROR', `${nameOf(hosted)}: ${problem}`)
    if (hosted.state.leader() !== leader)
      return failure('UNKNOWN_OUTCOME', `${nameOf(hosted)} is no longer led by this broker`)
  }
  const from = hosted.log.startOffset()
  if (start > from) {
    try {
      if (!(await hosted.startAt(start)))
        return failure(
          'NOT_LEADER_OR_FOLLOWER',
          `${nameOf(hosted)} is changing its leader or log directory`,
        )
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      return failure('KAFKA_STORAGE_ERROR', `${nameOf(hosted)}: ${cause.message}`)
    }
    const fields = { topic: hosted.topicName, partition: hosted.partition, from, to: start }
    deps.ports.telemetry.log('info', 'records-deleted', fields)
    deps.announcer.partitionChanged(hosted)
    deps.announcer.flush()
  }
  return awaitLowWatermark(deps, hosted, { start, until })
}

function validate(
  deps: BrokerDeps,
  hosted: HostedPartition,
  { before, onlyLost }: DeletionEntry,
): DeletionError | undefined {
  const name = nameOf(hosted)
  const code = checkLeadership(deps, hosted)
  if (code !== undefined) return failure(code, `${name} is not led by this broker`)
  const overrides = deps.metadata.current().configs.get(topicResource(hosted.topicName))
  const rejection =
    deps.appender.readOnly(hosted) ??
    rejectIfProtected(hosted.topicName, overrides, 'its records cannot be deleted')
  if (rejection !== undefined) return failure(rejection.code, rejection.message)
  if (onlyLost === true)
    return before === 0
      ? undefined
      : failure('INVALID_REQUEST', `a deletion of the lost records of ${name} takes no offset`)
  if (hosted.config()['cleanup.policy'] === 'compact')
    return failure(
      'POLICY_VIOLATION',
      `cannot delete records from ${name}: its cleanup.policy is compact, without delete`,
    )
  if (!isHighWatermarkCurrent(hosted))
    return failure('LEADER_NOT_AVAILABLE', `the high watermark of ${name} is not known yet`)
  const highWatermark = hosted.state.highWatermark()
  if (before !== 'high-watermark' && before > highWatermark)
    return failure(
      'OFFSET_OUT_OF_RANGE',
      `${name} has high watermark ${highWatermark}: cannot delete records up to offset ${before}`,
    )
  return undefined
}

/** Waits until every replica that can become leader has advanced its log start offset to `start`. */
async function awaitLowWatermark(
  { purgatory }: BrokerDeps,
  hosted: HostedPartition,
  { start, until }: { readonly start: Offset; readonly until: WaitLimit },
): Promise<DeletionError | undefined> {
  const currentError = (): DeletionError | undefined => {
    const leader = hosted.state.leader()
    if (leader === undefined)
      return failure('UNKNOWN_OUTCOME', `${nameOf(hosted)} is no longer led by this broker`)
    if (leader.lowWatermark() >= start) return undefined
    return failure(
      'REQUEST_TIMED_OUT',
      `${nameOf(hosted)}: a replica that can become leader has not deleted the records yet`,
    )
  }
  const isComplete = (): boolean => currentError()?.code !== 'REQUEST_TIMED_OUT'
  if (isComplete()) return currentError()
  return new Promise((resolve) => {
    purgatory.delay({
      partitions: [hosted],
      deadlineAtMs: until.deadlineAtMs,
      signal: until.signal,
      tryComplete: () => {
        if (!isComplete()) return false
        resolve(currentError())
        return true
      },
      onExpiration: () => {
        resolve(currentError())
      },
    })
  })
}

function nameOf({ topicName, partition }: HostedPartition): string {
  return `${topicName}-${partition}`
}

function failure(code: ErrorCode, message: string): DeletionError {
  return { code, message }
}
