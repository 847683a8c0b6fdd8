/**
 * The whole state of a share group in one partition, as it is stored, and its bytes. `core/coordinator/README.md` has
 * the layout. The leader of the partition writes it; the group's coordinator reads it to say how far the group is.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../base/bytes.ts'

/**
 * `free`: to be delivered again. `held`: a member has it. `rejected`, `exhausted`: never to be delivered again, and its
 * dead letter is not written yet.
 */
const phases = ['free', 'held', 'rejected', 'exhausted'] as const
export type Phase = (typeof phases)[number]

/** Neighbouring offsets that were handed out and are not done, all in the same state. */
export interface SavedStretch {
  readonly first: number
  readonly last: number
  readonly deliveryCount: number
  readonly phase: Phase
  /** The rest of the wait, for a free stretch; the time that the lock lasts, for a worker's. */
  readonly waitMs: number
  /** The worker that holds it; '' for all others. */
  readonly workerId: string
}

export interface SavedShare {
  /** The first offset that was never handed out. Offsets before it are done, unless `open` has them. */
  readonly endOffset: number
  readonly deadCount: number
  /** Time of day from which waits count. */
  readonly savedAtMs: number
  /** Ascending. */
  readonly open: readonly SavedStretch[]
}

const version = 0
const stretchBytesMin = 6

/** The state of a group that begins at an offset. */
export function shareFrom(startOffset: number): SavedShare {
  return { endOffset: startOffset, deadCount: 0, savedAtMs: 0, open: [] }
}

export function encodeShare({ endOffset, deadCount, savedAtMs, open }: SavedShare): Uint8Array {
  const workers = new Map([['', 0]])
  for (const { workerId } of open) if (!workers.has(workerId)) workers.set(workerId, workers.size)
  const to = new ByteWriter().int8(version).varint(endOffset).varint(deadCount).varint(savedAtMs)
  to.varint(workers.size)
  for (const workerId of workers.keys()) to.text(workerId)
  to.varint(open.length)
  let next = 0
  for (const { first, last, deliveryCount, phase, waitMs, workerId } of open) {
    to.varint(first - next).varint(last - first)
    to.varint(deliveryCount).int8(phases.indexOf(phase))
    to.varint(waitMs).varint(workers.get(workerId) ?? 0)
    next = last + 1
  }
  return to.finish()
}

/** Throws `MalformedBytesError` for bytes that `encodeShare` did not write. */
export function decodeShare(bytes: Uint8Array): SavedShare {
  const from = new ByteReader(bytes)
  const number = (): number => {
    const value = from.varint()
    if (value < 0) throw new MalformedBytesError('a negative number in the state of a share group')
    return value
  }
  if (from.int8() !== version) throw new MalformedBytesError('an unknown state of a share group')
  const [endOffset, deadCount, savedAtMs] = [number(), number(), number()]
  const workers = Array.from({ length: from.count(1) }, () => from.text())
  let next = 0
  const open = Array.from({ length: from.count(stretchBytesMin) }, (): SavedStretch => {
    const first = next + number()
    const last = first + number()
    const [deliveryCount, phase] = [number(), phases[from.int8()]]
    const [waitMs, workerId] = [number(), workers[number()]]
    if (phase === undefined || workerId === undefined || last >= endOffset)
      throw new MalformedBytesError('impossible offsets in the state of a share group')
    if (workerId !== '' && (phase !== 'held' || deliveryCount === 0))
      throw new MalformedBytesError('an impossible lock in the state of a share group')
    next = last + 1
    return { first, last, deliveryCount, phase, waitMs, workerId }
  })
  return { endOffset, deadCount, savedAtMs, open }
}
