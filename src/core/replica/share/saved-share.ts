/**
 * Encodes and decodes the persisted state of one share-partition. `core/coordinator/README.md` describes the layout.
 * The partition leader writes the state, and the group coordinator reads it to report the group's progress.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../base/bytes.ts'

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
}

export interface SavedShare {
  /** The first offset that was never delivered. Earlier offsets are complete unless they are in `open`. */
  readonly endOffset: number
  readonly deadCount: number
  /** The wall-clock time from which redelivery delays are measured. */
  readonly savedAtMs: number
  /** The in-flight ranges, in ascending order. */
  readonly open: readonly SavedRange[]
}

const version = 0
const rangeBytesMin = 6

/** The state of a group that starts at `startOffset`. */
export function initialShare(startOffset: number): SavedShare {
  return { endOffset: startOffset, deadCount: 0, savedAtMs: 0, open: [] }
}

export function encodeShare({ endOffset, deadCount, savedAtMs, open }: SavedShare): Uint8Array {
  const workers = new Map([['', 0]])
  for (const { workerId } of open) if (!workers.has(workerId)) workers.set(workerId, workers.size)
  const writer = new ByteWriter()
    .int8(version)
    .varint(endOffset)
    .varint(deadCount)
    .varint(savedAtMs)
  writer.varint(workers.size)
  for (const workerId of workers.keys()) writer.text(workerId)
  writer.varint(open.length)
  let next = 0
  for (const { first, last, deliveryCount, phase, waitMs, workerId } of open) {
    writer.varint(first - next).varint(last - first)
    writer.varint(deliveryCount).int8(phases.indexOf(phase))
    writer.varint(waitMs).varint(workers.get(workerId) ?? 0)
    next = last + 1
  }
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
  if (reader.int8() !== version) throw new MalformedBytesError('an unknown state of a share group')
  const [endOffset, deadCount, savedAtMs] = [readNumber(), readNumber(), readNumber()]
  const workers = Array.from({ length: reader.count(1) }, () => reader.text())
  let next = 0
  const open = Array.from({ length: reader.count(rangeBytesMin) }, (): SavedRange => {
    const first = next + readNumber()
    const last = first + readNumber()
    const [deliveryCount, phase] = [readNumber(), phases[reader.int8()]]
    const [waitMs, workerId] = [readNumber(), workers[readNumber()]]
    if (phase === undefined || workerId === undefined || last >= endOffset)
      throw new MalformedBytesError('impossible offsets in the state of a share group')
    if (workerId !== '' && (phase !== 'held' || deliveryCount === 0))
      throw new MalformedBytesError('an impossible lock in the state of a share group')
    next = last + 1
    return { first, last, deliveryCount, phase, waitMs, workerId }
  })
  return { endOffset, deadCount, savedAtMs, open }
}
