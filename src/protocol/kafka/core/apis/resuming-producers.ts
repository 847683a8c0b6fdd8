/**
 * Decides when a Kafka producer may start at a sequence number above 0 in a partition that does not know it.
 *
 * Such a batch has either overtaken a failed one, or follows batches that are gone, as in a re-created topic. Accepting
 * the first kind reorders records. Rejecting the second kind is fatal to librdkafka. So the batch gets a retriable error,
 * after which a producer resends from its oldest unacknowledged batch. If the same batch returns on the connection without
 * an earlier one before it, no earlier one is outstanding.
 */
import { partitionKey } from '../../../../base/id.ts'
import { type PartitionProduce } from '../../../core/api/produce.ts'
import {
  baseSequence,
  batchHeaderBytes,
  producerEpoch,
  producerId,
} from '../../../core/record/batch-header.ts'

/** Beyond these limits an entry is forgotten, which costs its producer another retry. */
const partitionCountMax = 10_000
const sequenceCountMax = 64

/** The state of one connection. */
export class ResumingProducers {
  /** The base sequences of the deferred batches, by producer and partition. */
  readonly #deferred = new Map<string, readonly number[]>()

  /** Notes that a batch has arrived. Returns true if it was deferred, and no earlier batch has arrived since. */
  arrive(batch: PartitionProduce): boolean {
    if (this.#deferred.size === 0 || batch.records.length < batchHeaderBytes) return false
    const key = keyOf(batch)
    const sequence = baseSequence(batch.records, 0)
    const deferred = this.#deferred.get(key) ?? []
    const earlier = deferred.filter((other) => other < sequence)
    if (earlier.length === 0) this.#deferred.delete(key)
    else this.#deferred.set(key, earlier)
    return deferred.includes(sequence)
  }

  /** Notes that a batch gets a retriable error because the partition does not know its producer. */
  defer(batch: PartitionProduce): void {
    const key = keyOf(batch)
    const deferred = [...(this.#deferred.get(key) ?? []), baseSequence(batch.records, 0)]
    // The first batch is the one that a producer resends, however many it has pipelined.
    if (deferred.length > sequenceCountMax) deferred.splice(1, 1)
    this.#deferred.set(key, deferred)
    const [oldest = ''] = this.#deferred.keys()
    if (this.#deferred.size > partitionCountMax) this.#deferred.delete(oldest)
  }
}

function keyOf(batch: PartitionProduce): string {
  return `${partitionKey(batch)} ${producerId(batch.records, 0)} ${producerEpoch(batch.records, 0)}`
}
