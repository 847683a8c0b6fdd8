/**
 * Appends the valid batches of a produce request to one partition. Leadership, sequence numbers and the ISR are checked
 * in the same turn as the append. A duplicate is not appended again: it waits like the original and returns the
 * original offset.
 */
import { present } from '../../../base/assert.ts'
import { offset } from '../../../base/id.ts'
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import { type Acks } from '../../../protocol/core/api/produce.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type ParsedBatches } from '../../../protocol/core/record/parsed-batches.ts'
import { stampAppendTime } from '../../partitions/core/append-time.ts'
import { type Leader } from '../../partitions/core/leader.ts'
import { producerAppendOf } from '../../partitions/core/producers/producer-state.ts'
import { type AppendInfo } from '../../partitions/appender.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { checkTopicExists } from './leader-checks.ts'

export interface Appended extends AppendInfo {
  readonly logAppendTimeMs: number | undefined
}

export interface ValidBatches {
  /** Validation may have changed their max timestamps and CRCs since they were parsed. */
  readonly batches: ParsedBatches
  readonly acks: Acks
  readonly caller: RequestContext
  /** See `PartitionProduce`. */
  readonly resumes?: true | undefined
}

export type AppendError = ItemError & { readonly isUnknownProducer?: true }

/** Takes ownership of the records. An error means that nothing was appended. */
export function appendProduced(
  deps: BrokerDeps,
  hosted: HostedPartition,
  valid: ValidBatches,
): Appended | AppendError {
  const { batches, acks, caller } = valid
  const policy = deps.writePolicies.of(hosted)
  const rejected = policy.reserved ?? deps.appender.checkReady(hosted) ?? policy.readOnly
  if (rejected !== undefined) return rejected
  const leader = present(hosted.state.leader(), 'the leader of a writable partition')
  if (!hasOffsetsFor(hosted, batches)) {
    const message = 'there are no offsets left: use another topic'
    return partitionError(hosted, { code: 'INVALID_RECORD', message })
  }
  const duplicateOrError = checkSequence(deps, hosted, leader, valid)
  if (duplicateOrError !== 'new') return duplicateOrError
  const unsafe = checkTopicExists(deps, hosted) ?? checkDurability(hosted, leader, acks)
  if (unsafe !== undefined) return unsafe
  const waits = checkNewProducer(deps, hosted, valid)
  if (waits !== undefined) return waits
  const transformed = policy.transform?.(batches.bytes, caller)
  if (transformed?.ok === false) return transformed
  const stored = transformed?.value ?? batches.bytes
  const logAppendTimeMs = policy.isLogAppendTime ? deps.ports.clock.wallMs() : undefined
  if (logAppendTimeMs !== undefined) stampAppendTime(stored, logAppendTimeMs)
  const { leaderEpoch, baseOffset, endOffset } = deps.appender.append(hosted, leader, stored)
  if (acks !== 'all') leader.ackedWithoutReplication(endOffset)
  return { leaderEpoch, baseOffset, endOffset, logAppendTimeMs }
}

/** Prefixes an error's message with the partition. */
export function partitionError(hosted: HostedPartition, { code, message }: ItemError): ItemError {
  return { code, message: `${nameOf(hosted)}: ${message}` }
}

function hasOffsetsFor(hosted: HostedPartition, { headers }: ParsedBatches): boolean {
  let endOffset: number = hosted.log.endOffset()
  for (const header of headers) endOffset += header.recordCount
  return endOffset <= Number.MAX_SAFE_INTEGER
}

/** Returns an error if the leader cannot provide the durability that `acks` requires. */
function checkDurability(
  hosted: HostedPartition,
  leader: Leader,
  acks: Acks,
): ItemError | undefined {
  if (acks !== 'all' && leader.isTransferringLeadership())
    return { code: 'NOT_LEADER_OR_FOLLOWER', message: `${nameOf(hosted)} is changing its leader` }
  if (acks !== 'all' || leader.hasEnoughInSync()) return undefined
  const message = `${nameOf(hosted)} has ${leader.registration().isr.length} in-sync replicas`
  return { code: 'NOT_ENOUGH_REPLICAS', message }
}

/** An unknown producer needs space, and its batch must be neither a retry nor ahead of a batch that had to wait. */
function checkNewProducer(
  { producerMaintenance }: BrokerDeps,
  hosted: HostedPartition,
  { batches, caller, resumes }: ValidBatches,
): AppendError | undefined {
  const [first] = batches.headers
  const { producers } = hosted
  if (first === undefined || first.producerId < 0 || producers.knows(first.producerId))
    return undefined
  const doubt = producerMaintenance.checkComplete(hosted)
  if (doubt !== undefined) return partitionError(hosted, doubt)
  const mayOvertake = first.baseSequence > 0 && !first.isTransactional && resumes !== true
  if (mayOvertake && producers.hasRejectedUnknown()) {
    const message = `producer ${first.producerId} is unknown, and must resend its oldest batch first`
    const error = partitionError(hosted, { code: 'OUT_OF_ORDER_SEQUENCE_NUMBER', message })
    return { ...error, isUnknownProducer: true }
  }
  const rejection = producerMaintenance.admit(hosted, caller)
  return rejection && partitionError(hosted, rejection)
}

/** Validates the producer's sequence numbers. Returns `new`, the original offsets of a duplicate, or an error. */
function checkSequence(
  { verifier }: BrokerDeps,
  hosted: HostedPartition,
  leader: Leader,
  { batches: { headers }, resumes }: ValidBatches,
): Appended | AppendError | 'new' {
  const producerAppend = producerAppendOf(headers)
  if (producerAppend === 'none') return 'new'
  if (producerAppend === undefined) {
    const message = 'the batches of a producer have non-consecutive sequence numbers'
    return partitionError(hosted, { code: 'INVALID_RECORD', message })
  }
  // Non-transactional records need no transactional ID. They would consume the sequence numbers of the producer's
  // current or next transaction, whose real records would then be treated as duplicates.
  if (
    headers[0]?.isTransactional === false &&
    verifier.isTransactionalProducer(hosted, producerAppend.producerId)
  ) {
    const message = `producer ${producerAppend.producerId} has a transactional ID, but these records are outside of a transaction: use a non-transactional producer`
    return partitionError(hosted, { code: 'INVALID_TXN_STATE', message })
  }
  const verdict = hosted.producers.check(producerAppend)
  if (verdict.type === 'accept') return 'new'
  if (verdict.type === 'refuse' && verdict.isUnknownProducer === true)
    return resumes === true
      ? 'new'
      : { ...partitionError(hosted, verdict), isUnknownProducer: true }
  if (verdict.type === 'refuse') return partitionError(hosted, verdict)
  const { baseOffset, appendTimeMs } = verdict
  return {
    leaderEpoch: leader.registration().leaderEpoch,
    baseOffset,
    endOffset: offset(baseOffset + producerAppend.recordCount),
    logAppendTimeMs: appendTimeMs === -1 ? undefined : appendTimeMs,
  }
}

function nameOf(hosted: HostedPartition): string {
  return `${hosted.topicName}-${hosted.partition}`
}
