/**
 * Encodes and decodes the persisted state of one share-partition. `features/queues/core/coordinator/README.md` describes the
 * layout. The partition leader writes the state, and the group coordinator reads it to report the group's progress.
 */
import { assert } from '../../../../base/assert.ts'
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import { offset } from '../../../../base/id.ts'
import { type KeyLock } from '../api/share-groups.ts'
import { consumerLag } from '../../../../log/coordinators/core/lag.ts'

/**
 * The record states. `free` is KIP-932's Available and `held` is Acquired. `rejected` and `exhausted` records are never
 * redelivered, and are waiting to be dead-lettered.
 */
const phases = ['free', 'held', 'rejected', 'exhausted'] as const
export type Phase = (typeof phases)[number]

/** Consecutive in-flight offsets that share one state. */
export interface SavedRange {
  readonly first: number
  readonly last: number
  readonly deliveryCount: number
  readonly phase: Phase
  /** The remaining redelivery delay of a free range, or the lock duration of a range that a worker holds. */
  readonly waitMs: number
  /** The SDK worker that holds the range, or '' if no worker does. */
  readonly workerId: string
  /** Only for a held range: it is complete as soon as its lock ends, in whatever way. */
  readonly isDiscarded?: true
  /** Only for a held range under a rate limit: its holder has not reported that it has started. */
  readonly isUnstarted?: true
  /** Only for a held range: the epoch of its worker, unless that is 0. */
  readonly epoch?: number
}

export interface SavedShare {
  /** No record from this offset on was delivered. Earlier offsets are complete unless they are in `open`. */
  readonly endOffset: number
  readonly deadCount: number
  /** The wall-clock time from which redelivery delays are measured. */
  readonly savedAtMs: number
  /** The in-flight ranges, in ascending order. */
  readonly open: readonly SavedRange[]
  /**
   * The deliveries that have started under a rate limit. A state with this field is encoded in version 1.
   */
  readonly startedCount?: number
  /**
   * Set for a job queue, whose unfinished records time-based retention spares. Such a state has a trailer.
   */
  readonly queue?: { readonly keyLocks: readonly KeyLock[] }
}

const rangeBytesMin = 3
/** The bits of a range's flags in version 1. Order per key leaves thousands of undelivered ranges, so those are short. */
const bits = { phase: 3, discarded: 4, unstarted: 8, undelivered: 16, epoch: 32 }

/** The state of a group that starts at `startOffset`. */
export function initialShare(startOffset: number): SavedShare {
  return { endOffset: startOffset, deadCount: 0, savedAtMs: 0, open: [] }
}

export function encodeShare(saved: SavedShare): Uint8Array {
  const { endOffset, deadCount, savedAtMs, open, startedCount } = saved
  const workers = new Map([['', 0]])
  for (const { workerId } of open)
    if (workerId !== '' && !workers.has(workerId)) workers.set(workerId, workers.size)
  const writer = new ByteWriter()
    .int8(startedCount === undefined ? 0 : 1)
    .varint(endOffset)
    .varint(deadCount)
    .varint(savedAtMs)
  if (startedCount !== undefined) writer.varint(startedCount)
  writer.varint(workers.size)
  for (const workerId of workers.keys()) writer.text(workerId)
  writer.varint(open.length)
  let next = 0
  for (const range of open) {
    const { first, last, deliveryCount, phase, waitMs, workerId } = range
    writer.varint(first - next).varint(last - first)
    next = last + 1
    const marks =
      (range.isDiscarded === true ? bits.discarded : 0) |
      (range.isUnstarted === true ? bits.unstarted : 0) |
      (range.epoch === undefined ? 0 : bits.epoch)
    if (startedCount === undefined) {
      assert(marks === 0, 'version 0 of the share state has no flags')
      writer.varint(deliveryCount).int8(phases.indexOf(phase))
    } else if (deliveryCount === 0 && phase === 'free' && waitMs === 0) {
      writer.int8(bits.undelivered)
      continue
    } else writer.int8(phases.indexOf(phase) | marks).varint(deliveryCount)
    writer.varint(waitMs).varint(workers.get(workerId) ?? 0)
    if (range.epoch !== undefined) writer.varint(range.epoch)
  }
  if (saved.queue !== undefined) writer.varint(saved.queue.keyLocks.length)
  for (const lock of saved.queue?.keyLocks ?? []) writer.varint(lock.offset).varint(lock.hash)
  return writer.finish()
}

/** Throws `MalformedBytesError` if the state is malformed. */
export function decodeShare(bytes: Uint8Array): SavedShare {
  const reader = new ByteReader(bytes)
  const readNumber = (): number => {
    const value = reader.varint()
    if (value < 0) throw new MalformedBytesError('a negative number in the state of a share group')
    return value
  }
  const version = reader.int8()
  if (version !== 0 && version !== 1)
    throw new MalformedBytesError('an unknown state of a share group')
  const [endOffset, deadCount, savedAtMs] = [readNumber(), readNumber(), readNumber()]
  const extension = version === 1 && { startedCount: readNumber() }
  const workers = Array.from({ length: reader.count(1) }, () => reader.text())
  const open: SavedRange[] = []
  for (let [next, remaining] = [0, reader.count(rangeBytesMin)]; remaining > 0; remaining--) {
    const first = next + readNumber()
    const last = first + readNumber()
    next = last + 1
    const flags = version === 1 ? reader.int8() : 0
    if (flags === bits.undelivered && last < endOffset) {
      open.push({ first, last, deliveryCount: 0, phase: 'free', waitMs: 0, workerId: '' })
      continue
    }
    const deliveryCount = readNumber()
    const phase = phases[version === 1 ? flags & bits.phase : reader.int8()]
    const [waitMs, workerId] = [readNumber(), workers[readNumber()]]
    const isKnown = flags >= 0 && (flags & ~bits.epoch) < bits.undelivered
    if (phase === undefined || workerId === undefined || last >= endOffset || !isKnown)
      throw new MalformedBytesError('impossible offsets in the state of a share group')
    if ((workerId !== '' || flags > bits.phase) && (phase !== 'held' || deliveryCount === 0))
      throw new MalformedBytesError('an impossible lock in the state of a share group')
    const range = { first, last, deliveryCount, phase, waitMs, workerId }
    const epoch = (flags & bits.epoch) !== 0 && { epoch: readNumber() }
    open.push(flags > bits.phase ? { ...range, ...marksOf(flags), ...epoch } : range)
  }
  const saved = { endOffset, deadCount, savedAtMs, open, ...extension }
  if (reader.remaining === 0) return saved
  const keyLocks = Array.from({ length: reader.count(2) }, () => ({
    offset: offset(readNumber()),
    hash: readNumber(),
  }))
  return { ...saved, queue: { keyLocks } }
}

function marksOf(flags: number): Pick<SavedRange, 'isDiscarded' | 'isUnstarted'> {
  return {
    ...((flags & bits.discarded) !== 0 && { isDiscarded: true }),
    ...((flags & bits.unstarted) !== 0 && { isUnstarted: true }),
  }
}

/** The number of offsets that a share group has not finished in one partition, including those in flight. */
export function shareLag(
  { endOffset, open }: SavedShare,
  log: { readonly start: number; readonly end: number },
): number {
  let lag = consumerLag({ committed: endOffset, logStart: log.start, highWatermark: log.end })
  for (const { first, last, phase } of open)
    if (phase === 'held' || phase === 'free')
      lag += Math.max(0, last + 1 - Math.max(first, log.start))
  return lag
}
