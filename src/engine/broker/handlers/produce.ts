/**
 * Handles Produce: validates each partition's batches by header and CRC, assigns offsets, appends, and waits according
 * to `acks`. It does no per-record work and awaits nothing before the last append, so appends to a partition keep
 * request order. Entries that need recompression keep their order through `recompressor.ts`. A duplicate is not
 * appended again: it waits like the original and returns the original offset.
 */
import { present } from '../../../base/assert.ts'
import { offset, type Epoch, type Offset } from '../../../base/id.ts'
import {
  reject,
  type ErrorCode,
  type ItemError,
  type Outcome,
} from '../../../core/api/error-code.ts'
import { scheduledTopic } from '../../../core/api/internal-topics.ts'
import {
  type Acks,
  type PartitionProduce,
  type PartitionProduced,
  type ProduceRequest,
  type ProduceResponse,
} from '../../../core/api/produce.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { isTransactional } from '../../../core/record/batch-header.ts'
import { validateBatches } from '../../../core/record/batch-validator.ts'
import { producerAppendOf } from '../../../core/replica/producer-state.ts'
import { stampAppendTime } from '../../../core/replica/append-time.ts'
import { appendTimeoutCode } from '../../../core/replica/delayed-operations.ts'
import { type Leader } from '../../../core/replica/leader.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { type TransactionalWrite } from '../../partitions/transaction-verifier.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type AppendOutcome } from '../../partitions/purgatory.ts'
import { batchLimitsOf, type RecompressionTarget } from '../../partitions/recompressor.ts'
import { notHosted } from './not-hosted.ts'
import { isRegistryTopic } from '../../../core/metadata/schemas-topic.ts'

interface Appended {
  readonly hosted: HostedPartition
  readonly leaderEpoch: Epoch
  readonly baseOffset: Offset
  readonly endOffset: Offset
  readonly logAppendTimeMs: number | undefined
}

interface RecordsToAppend {
  readonly hosted: HostedPartition
  readonly leader: Leader
  readonly records: Uint8Array
}

interface ProduceCall {
  readonly deps: BrokerDeps
  readonly acks: Acks
  readonly deadlineAtMs: number
  readonly caller: RequestContext
}

/** The response for one partition. It is replaced if the append fails later. */
interface EntryResult {
  response: PartitionProduced
  readonly append?: Appended
}

export async function produce(
  deps: BrokerDeps,
  request: ProduceRequest,
  context: RequestContext,
): Promise<Outcome<ProduceResponse>> {
  if (!deps.purgatory.hasCapacity('append')) {
    return reject('THROTTLED', 'too many requests are pending on this broker; nothing was appended')
  }
  const { acks, transactionalId, addsPartitions = false } = request
  const call: ProduceCall = { deps, acks, deadlineAtMs: context.deadlineAtMs, caller: context }
  const entries = request.partitions.map((entry): EntryResult | Promise<EntryResult> => {
    const hosted = deps.partitions.find(entry)
    if (hosted !== undefined && deps.verifier.mustWait(hosted, entry.records, transactionalId)) {
      const transaction = transactionalId !== undefined && { transactionalId, addsPartitions }
      return appendAfterVerification(call, { entry, hosted, transaction })
    }
    if (hosted !== undefined && needsRecompression(call, hosted, entry))
      return appendAfterRecompression(call, entry, hosted)
    return appendOrReject(call, entry)
  })
  const immediate = entries.filter((entry): entry is EntryResult => !(entry instanceof Promise))
  const acked = awaitAcks(call, immediate)
  let results: readonly EntryResult[] = immediate
  if (immediate.length === entries.length) await acked
  else [, ...results] = await Promise.all([acked, ...entries])
  return { ok: true, value: { partitions: results.map(({ response }) => response) } }
}

function needsRecompression(
  call: ProduceCall,
  hosted: HostedPartition,
  { records }: PartitionProduce,
): boolean {
  return (
    isScheduled(hosted) ||
    call.deps.recompressor.mustWait(recompressionTarget(call, hosted), records)
  )
}

/** Appends an entry and waits for its acks, once the coordinator has added the partition to the transaction. */
async function appendAfterVerification(
  call: ProduceCall,
  input: {
    readonly entry: PartitionProduce
    readonly hosted: HostedPartition
    readonly transaction: Omit<TransactionalWrite, 'deadlineAtMs'> | false
  },
): Promise<EntryResult> {
  const { entry, hosted, transaction } = input
  const { deps, deadlineAtMs } = call
  if (transaction === false) {
    const message = `${nameOf(hosted)}: transactional records were sent without a transactional ID`
    return { response: responseOf(entry, { error: itemError('INVALID_REQUEST', message) }) }
  }
  const requested = { ...transaction, deadlineAtMs, records: entry.records }
  return deps.verifier.run(hosted, requested, async (rejected) => {
    if (rejected !== undefined) {
      const error = itemError(rejected.code, `${nameOf(hosted)}: ${rejected.message}`)
      return { response: responseOf(entry, { error }) }
    }
    if (needsRecompression(call, hosted, entry))
      return appendAfterRecompression(call, entry, hosted)
    const result = appendOrReject(call, entry)
    await awaitAcks(call, [result])
    return result
  })
}

function recompressionTarget(
  { deps, deadlineAtMs }: ProduceCall,
  hosted: HostedPartition,
): RecompressionTarget {
  const { key, topicName: topic } = hosted
  const validate: RecompressionTarget['validate'] = async (batch) =>
    deps.schemas.validation.validate({ ...batch, topic, deadlineAtMs })
  if (!isScheduled(hosted)) return { key, validate, config: () => hosted.config(), deadlineAtMs }
  // Scheduled records are decoded one by one, and only then receive their keys (`core/schedule/admit.ts`).
  const overrides = { 'compression.type': 'uncompressed', 'cleanup.policy': 'delete' } as const
  const awaitCapacity = async (): Promise<void> =>
    deps.schedules.waitForCapacity(hosted.partition, deadlineAtMs)
  return { key, config: () => ({ ...hosted.config(), ...overrides }), deadlineAtMs, awaitCapacity }
}

function isScheduled(hosted: HostedPartition): boolean {
  return hosted.isInternal && hosted.topicName === scheduledTopic
}

function appendOrReject(call: ProduceCall, entry: PartitionProduce): EntryResult {
  const outcome = appendEntry(call, entry)
  if ('code' in outcome) return { response: responseOf(entry, { error: outcome }) }
  return { response: responseOf(entry, { append: outcome }), append: outcome }
}

/** Appends an entry and waits for its acks, after recompression and after the partition's earlier entries. */
async function appendAfterRecompression(
  call: ProduceCall,
  entry: PartitionProduce,
  hosted: HostedPartition,
): Promise<EntryResult> {
  const { recompressor } = call.deps
  const result = await recompressor.run(
    recompressionTarget(call, hosted),
    entry.records,
    (records): EntryResult => {
      if (!('ok' in records)) return appendOrReject(call, { ...entry, records })
      const error = itemError(records.code, `${nameOf(hosted)}: ${records.message}`)
      const { wrongRecords } = records
      return {
        response: { ...responseOf(entry, { error }), ...(wrongRecords && { wrongRecords }) },
      }
    },
  )
  if (result === undefined) {
    const message = `${nameOf(hosted)}: too many records are waiting for recompression`
    return { response: responseOf(entry, { error: itemError('REQUEST_TIMED_OUT', message) }) }
  }
  await awaitAcks(call, [result])
  return result
}

/** Wakes followers and consumers, waits according to `acks`, and replaces the responses of appends that fail. */
async function awaitAcks(call: ProduceCall, entries: readonly EntryResult[]): Promise<void> {
  const { deps, acks, deadlineAtMs } = call
  let pendingCount = 0
  for (const { append } of entries) {
    if (append === undefined) continue
    deps.announcer.partitionChanged(append.hosted)
    pendingCount += 1
  }
  deps.announcer.flush()
  if (acks === 0 || pendingCount === 0) return
  await new Promise<void>((resolve) => {
    for (const result of entries) {
      const { append } = result
      if (append === undefined) continue
      deps.purgatory.delayProduce(append.hosted, {
        leaderEpoch: append.leaderEpoch,
        endOffset: append.endOffset,
        until: acks === 'all' ? 'committed' : 'durable',
        deadlineAtMs,
        onComplete: (end) => {
          if (end !== 'done') result.response = failedResponse(append, end)
          pendingCount -= 1
          if (pendingCount === 0) resolve()
        },
      })
    }
  })
}

/** Validates and appends one entry synchronously. */
function appendEntry(
  { deps, acks, caller }: ProduceCall,
  entry: PartitionProduce,
): Appended | ItemError {
  const hosted = deps.partitions.find(entry)
  if (hosted === undefined) return notHosted(deps, entry)
  if (hosted.isInternal && !isScheduled(hosted))
    return itemError('INVALID_TOPIC_EXCEPTION', `${nameOf(hosted)} is written by coordinators only`)
  if (isRegistryTopic(deps.metadata.current(), hosted.topicName))
    return itemError(
      'INVALID_TOPIC_EXCEPTION',
      `${nameOf(hosted)} is written by the cluster's schema registry only`,
    )
  const rejected = deps.appender.checkAppend(hosted)
  if (rejected !== undefined) return itemError(rejected.code, rejected.message)
  const leader = present(hosted.state.leader(), 'the leader of a writable partition')
  const config = hosted.config()
  const validated = validateBatches(entry.records, batchLimitsOf(config, deps.time))
  if (!validated.ok) return itemError(validated.code, `${nameOf(hosted)}: ${validated.message}`)
  if (hosted.log.endOffset() + validated.recordCount > Number.MAX_SAFE_INTEGER)
    return itemError('INVALID_RECORD', `${nameOf(hosted)} has no offsets left: use another topic`)
  const duplicateOrError = checkSequence(deps, { hosted, leader, records: entry.records })
  if (duplicateOrError !== 'new') return duplicateOrError
  const unsafe = checkDurability(hosted, leader, acks)
  if (unsafe !== undefined) return unsafe
  if (!isScheduled(hosted)) return append(deps, { hosted, leader, records: entry.records }, acks)
  const entries = deps.schedules.admit(hosted.partition, entry.records, caller)
  if (!entries.ok) return itemError(entries.code, entries.message)
  return append(deps, { hosted, leader, records: entries.value }, acks)
}

/** Returns an error if the leader cannot provide the durability that `acks` requires. */
function checkDurability(
  hosted: HostedPartition,
  leader: Leader,
  acks: Acks,
): ItemError | undefined {
  if (leader.isTransferringLeadership())
    return itemError('NOT_LEADER_OR_FOLLOWER', `${nameOf(hosted)} is changing its leader`)
  if (acks !== 'all' || leader.hasEnoughInSync()) return undefined
  const isrCount = leader.registration().isr.length
  return itemError('NOT_ENOUGH_REPLICAS', `${nameOf(hosted)} has ${isrCount} in-sync replicas`)
}

/** Validates the producer's sequence numbers. Returns `new`, the original offsets of a duplicate, or an error. */
function checkSequence(
  { verifier }: BrokerDeps,
  { hosted, leader, records }: RecordsToAppend,
): Appended | ItemError | 'new' {
  const producerAppend = producerAppendOf(records)
  if (producerAppend === 'none') return 'new'
  if (producerAppend === undefined) {
    const message = `${nameOf(hosted)}: the batches of a producer have non-consecutive sequence numbers`
    return itemError('INVALID_RECORD', message)
  }
  // Non-transactional records need no transactional ID. They would consume the sequence numbers of the producer's
  // current or next transaction, whose real records would then be treated as duplicates.
  if (
    !isTransactional(records, 0) &&
    verifier.isTransactionalProducer(hosted, producerAppend.producerId)
  ) {
    const message = `${nameOf(hosted)}: producer ${producerAppend.producerId} has a transactional ID, but these records are outside of a transaction: use a non-transactional producer`
    return itemError('INVALID_TXN_STATE', message)
  }
  const verdict = hosted.producers.check(producerAppend)
  if (verdict.type === 'accept') return 'new'
  if (verdict.type === 'refuse')
    return itemError(verdict.code, `${nameOf(hosted)}: ${verdict.message}`)
  const { baseOffset, appendTimeMs } = verdict
  return {
    hosted,
    leaderEpoch: leader.registration().leaderEpoch,
    baseOffset,
    endOffset: offset(baseOffset + producerAppend.recordCount),
    logAppendTimeMs: appendTimeMs === -1 ? undefined : appendTimeMs,
  }
}

function append(
  deps: BrokerDeps,
  { hosted, leader, records }: RecordsToAppend,
  acks: Acks,
): Appended {
  const isLogAppendTime = hosted.config()['message.timestamp.type'] === 'LogAppendTime'
  const logAppendTimeMs = isLogAppendTime ? deps.ports.clock.wallMs() : undefined
  if (logAppendTimeMs !== undefined) stampAppendTime(records, logAppendTimeMs)
  const result = deps.appender.append(hosted, leader, records)
  if (acks !== 'all') leader.ackedWithoutReplication(result.endOffset)
  const { leaderEpoch, baseOffset, endOffset } = result
  return { hosted, leaderEpoch, baseOffset, endOffset, logAppendTimeMs }
}

function responseOf(
  entry: PartitionProduce,
  outcome: { readonly append: Appended } | { readonly error: ItemError },
): PartitionProduced {
  const { topicId, partition } = entry
  if ('error' in outcome) {
    const { error } = outcome
    return { topicId, partition, error, baseOffset: offset(0), logStartOffset: offset(0) }
  }
  const { baseOffset, logAppendTimeMs, hosted } = outcome.append
  return {
    topicId,
    partition,
    baseOffset,
    logStartOffset: hosted.firstOffset(),
    ...(logAppendTimeMs !== undefined && { logAppendTimeMs }),
  }
}

/** The error response for records that are, or may be, in the log. Every code means that the outcome is unknown. */
function failedResponse(append: Appended, end: AppendOutcome): PartitionProduced {
  const { hosted } = append
  const { topicId, partition } = hosted
  const hasMovedOn =
    hosted.isDropped() || hosted.state.registration()?.leaderEpoch !== append.leaderEpoch
  const lost = hasMovedOn ? 'UNKNOWN_OUTCOME' : 'KAFKA_STORAGE_ERROR'
  const code = end === 'late' ? appendTimeoutCode(hosted.state) : lost
  const message = `${nameOf(hosted)}: appended, but not confirmed as committed`
  const error = { code, message }
  return { topicId, partition, error, baseOffset: offset(0), logStartOffset: offset(0) }
}

function nameOf(hosted: HostedPartition): string {
  return `${hosted.topicName}-${hosted.partition}`
}

function itemError(code: ErrorCode, message: string): ItemError {
  return { code, message }
}
