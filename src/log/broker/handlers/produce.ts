/**
 * Handles Produce. Each partition's entry passes the same stages: wait for a new leader, verify the transaction,
 * validate, append, and wait according to `acks`. In the steady state only the last stage waits, and all others run in
 * the turn in which the request arrives. An earlier stage that must wait also holds back the partition's later
 * entries, so appends keep request order. Features take part only through the partition's write policy.
 */
import { offset } from '../../../base/id.ts'
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import {
  type PartitionProduce,
  type PartitionProduced,
  type ProduceRequest,
  type ProduceResponse,
} from '../../../protocol/core/api/produce.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { parseBatches, type ParsedBatches } from '../../../protocol/core/record/parsed-batches.ts'
import { appendTimeoutCode } from '../../partitions/core/delayed-operations.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { validatedBytesPerTurn } from '../../partitions/log-validator.ts'
import { type AppendOutcome } from '../../partitions/purgatory.ts'
import { type RecordsRejection } from '../../partitions/write-policy.ts'
import { PendingResponse } from '../../../ports/pending-response.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { notHosted } from './leader-checks.ts'
import {
  appendProduced,
  partitionError,
  type Appended,
  type AppendError,
} from './produce-append.ts'

export function produce(
  deps: BrokerDeps,
  request: ProduceRequest,
  context: RequestContext,
): PendingResponse<ProduceResponse> {
  return new ProduceCall(deps, request, context).start()
}

/** One partition's part of a request. */
interface Entry extends PartitionProduce {
  /** The position in the request and the response. */
  readonly index: number
}

/** One request, from its arrival until every entry has a response. */
class ProduceCall {
  readonly #deps: BrokerDeps
  readonly #request: ProduceRequest
  readonly #caller: RequestContext
  readonly #pending = new PendingResponse<ProduceResponse>()
  readonly #responses: PartitionProduced[]
  /** The entries without a response, plus one until all have started. */
  #pendingCount: number
  #validatedBytes = 0

  constructor(deps: BrokerDeps, request: ProduceRequest, caller: RequestContext) {
    this.#deps = deps
    this.#request = request
    this.#caller = caller
    this.#responses = new Array<PartitionProduced>(request.partitions.length)
    this.#pendingCount = request.partitions.length + 1
  }

  start(): PendingResponse<ProduceResponse> {
    const { newLeaders, announcer } = this.#deps
    const { partitions } = this.#request
    for (const [index, produced] of partitions.entries()) {
      const { topicId, partition, records } = produced
      const entry = { topicId, partition, records, index }
      if (newLeaders.mustDelayWrite(entry)) this.#awaitLeadership(entry)
      else this.#verify(entry)
    }
    announcer.flush()
    this.#countDown()
    return this.#pending
  }

  #awaitLeadership(entry: Entry): void {
    // A marker that arrives later also waits, in `awaitNewLeaders`, and may resume first.
    const { markerCount } = this.#deps.verifier
    this.#deps.newLeaders.delayWrite(entry, this.#caller.deadlineAtMs, () => {
      this.#verify(entry, markerCount)
      this.#deps.announcer.flush()
    })
  }

  /** A transaction's first write waits until the coordinator has added the partition to the transaction. */
  #verify(entry: Entry, seenMarkerCount?: number): void {
    const { partitions, verifier, announcer } = this.#deps
    const { transactionalId, addsPartitions = false } = this.#request
    const { records } = entry
    const hosted = partitions.find(entry)
    if (hosted === undefined) this.#reject(entry, notHosted(this.#deps, entry))
    else if (!verifier.mustWait(hosted, records, transactionalId))
      this.#validate(entry, hosted)?.catch(this.#fail.bind(this))
    else if (transactionalId === undefined) {
      const message = 'transactional records were sent without a transactional ID'
      this.#reject(entry, partitionError(hosted, { code: 'INVALID_REQUEST', message }))
    } else {
      const { deadlineAtMs } = this.#caller
      const write = { transactionalId, addsPartitions, deadlineAtMs, records }
      // If the broker adds the partition, the marker of the previous transaction may still be on its way.
      const guard = addsPartitions ? verifier.guard(hosted, records, seenMarkerCount) : undefined
      const onVerified = async (unverified: ItemError | undefined): Promise<void> => {
        const rejected = unverified ?? guard?.()
        if (rejected !== undefined) {
          this.#reject(entry, partitionError(hosted, rejected))
          return
        }
        const queued = this.#validate(entry, hosted)
        announcer.flush()
        await queued
      }
      verifier.run(hosted, write, onVerified).catch(this.#fail.bind(this))
    }
  }

  /** Returns a promise if the entry had to be queued. It settles once the entry is appended or rejected. */
  #validate(entry: Entry, hosted: HostedPartition): Promise<void> | undefined {
    const { logValidator, writePolicies } = this.#deps
    const { records } = entry
    const policy = writePolicies.of(hosted)
    if (policy.reserved !== undefined) {
      this.#reject(entry, policy.reserved)
      return undefined
    }
    this.#validatedBytes += records.length
    const verdict =
      this.#validatedBytes > validatedBytesPerTurn
        ? 'enqueue'
        : logValidator.validateNow(hosted.key, records, policy)
    if (verdict === 'enqueue') return this.#validateQueued(entry, hosted)
    this.#append(entry, hosted, verdict)
    return undefined
  }

  async #validateQueued(entry: Entry, hosted: HostedPartition): Promise<void> {
    const { logValidator, writePolicies, verifier, announcer } = this.#deps
    const { deadlineAtMs } = this.#caller
    const { records } = entry
    const produced = { key: hosted.key, records, deadlineAtMs }
    const policy = writePolicies.of.bind(writePolicies, hosted)
    const guard = verifier.guard(hosted, records)
    const isInTime = await logValidator.enqueue({ ...produced, policy }, (validated) => {
      this.#append(
        entry,
        hosted,
        guard() ?? ('ok' in validated ? validated : parseBatches(validated)),
      )
      announcer.flush()
      return true
    })
    if (isInTime === true) return
    const message = 'too many records are waiting for validation'
    this.#reject(entry, partitionError(hosted, { code: 'REQUEST_TIMED_OUT', message }))
  }

  /** Appends, wakes followers and consumers, and waits according to `acks`. The caller flushes the `Announcer`. */
  #append(
    entry: Entry,
    hosted: HostedPartition,
    validated: ParsedBatches | RecordsRejection,
  ): void {
    if ('ok' in validated) {
      this.#reject(entry, partitionError(hosted, validated), validated.wrongRecords)
      return
    }
    const { announcer, purgatory } = this.#deps
    const { acks, partitions } = this.#request
    const resumes = partitions[entry.index]?.resumes
    const caller = this.#caller
    const appended = hosted.isDropped()
      ? notHosted(this.#deps, entry)
      : appendProduced(this.#deps, hosted, { batches: validated, acks, caller, resumes })
    if ('code' in appended) {
      this.#reject(entry, appended)
      return
    }
    const response = responseOf(hosted, appended)
    announcer.partitionChanged(hosted)
    if (acks === 0) {
      this.#respond(entry, response)
      return
    }
    purgatory.delayProduce(hosted, {
      leaderEpoch: appended.leaderEpoch,
      endOffset: appended.endOffset,
      until: acks === 'all' ? 'committed' : 'durable',
      deadlineAtMs: caller.deadlineAtMs,
      onComplete: (outcome) => {
        if (outcome === 'done') this.#respond(entry, response)
        else this.#reject(entry, unconfirmed(hosted, appended, outcome))
      },
    })
  }

  #reject(
    entry: Entry,
    { code, message, isUnknownProducer }: AppendError,
    wrongRecords?: readonly number[],
  ): void {
    const { topicId, partition } = entry
    const logStartOffset = this.#deps.partitions.find(entry)?.firstOffset() ?? offset(0)
    const offsets = { baseOffset: offset(0), logStartOffset }
    const response = {
      topicId,
      partition,
      error: { code, message },
      ...offsets,
      ...(isUnknownProducer && { isUnknownProducer }),
    }
    this.#respond(entry, wrongRecords === undefined ? response : { ...response, wrongRecords })
  }

  #respond({ index }: Entry, response: PartitionProduced): void {
    this.#responses[index] = response
    this.#countDown()
  }

  #countDown(): void {
    this.#pendingCount -= 1
    if (this.#pendingCount === 0)
      this.#pending.respond({ ok: true, value: { partitions: this.#responses } })
  }

  #fail(cause: unknown): void {
    this.#pending.fail(cause)
  }
}

function responseOf(
  hosted: HostedPartition,
  { baseOffset, logAppendTimeMs }: Appended,
): PartitionProduced {
  const { topicId, partition } = hosted
  const response = { topicId, partition, baseOffset, logStartOffset: hosted.firstOffset() }
  return logAppendTimeMs === undefined ? response : { ...response, logAppendTimeMs }
}

/** The error for records that are, or may be, in the log. Every code means that the outcome is unknown. */
function unconfirmed(hosted: HostedPartition, append: Appended, end: AppendOutcome): ItemError {
  const hasMovedOn =
    hosted.isDropped() || hosted.state.registration()?.leaderEpoch !== append.leaderEpoch
  const lost = hasMovedOn ? 'UNKNOWN_OUTCOME' : 'KAFKA_STORAGE_ERROR'
  const code = end === 'late' ? appendTimeoutCode(hosted.state) : lost
  return partitionError(hosted, { code, message: 'appended, but not confirmed as committed' })
}
