/**
 * Arithmetic on the sequence numbers of idempotent producers. A producer numbers its records from 0 for each partition
 * and producer epoch, and a batch carries the sequence number of its first record.
 */

/** Sequence numbers have 31 bits and wrap around from 2^31 - 1 to 0. */
const sequenceCount = 2147483648

export function sequencePlus(sequence: number, count: number): number {
  return (sequence + count) % sequenceCount
}

/** The number of records from `from` forward to `to`, allowing for wraparound. */
export function sequenceDistance(from: number, to: number): number {
  return to >= from ? to - from : to + sequenceCount - from
}
