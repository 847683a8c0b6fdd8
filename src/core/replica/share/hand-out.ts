/**
 * Chooses the records that one request of a member gets of one partition, from batches that were read for it. A batch
 * of which the member gets a small part is cut down to that part, so that 32 members do not each get all its bytes.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { offset } from '../../../base/id.ts'
import { type AcquiredRange } from '../../api/share-groups.ts'
import {
  baseOffset,
  baseTimestampMs,
  batchHeaderBytes,
  compression,
  deleteHorizonMs,
  forEachBatch,
  isControl,
  lastOffset,
  maxTimestampMs,
  recordCount,
  verifyBatch,
  writeThinnedHeader,
} from '../../record/batch-header.ts'
import { RecordCursor } from '../../record/batch-reader.ts'
import { type Holder, type SharePartition, type ShareRules, sizeOf } from './share-partition.ts'

/** How much one request may still get, of all its partitions. */
export interface HandOutRoom {
  readonly holder: Holder
  readonly takesWholeBatches: boolean
  leftCount: number
  leftBytes: number
  /** Set with the request's first batch, which alone may be larger than `leftBytes`. */
  hasBatch?: true
}

/** Smaller batches are sent as they are. */
const cutFromBytes = 4096

export class HandOut {
  readonly acquired: AcquiredRange[] = []
  readonly records: Uint8Array[] = []
  /** The offset after the last batch that was looked at. */
  position = 0
  readonly #share: SharePartition
  readonly #room: HandOutRoom

  constructor(share: SharePartition, room: HandOutRoom) {
    this.#share = share
    this.#room = room
  }

  /** Takes what can be had of batches that were read from offset `from` on. Aborted batches come without records. */
  add(slices: readonly Uint8Array[], from: number, rules: ShareRules): void {
    this.position = from
    for (const slice of slices) {
      forEachBatch(slice, (at, length) => {
        if (hasRoom(this.#room)) this.#addBatch(slice.subarray(at, at + length), rules)
      })
    }
  }

  #addBatch(batch: Uint8Array, rules: ShareRules): void {
    const room = this.#room
    if (room.hasBatch === true && batch.length > room.leftBytes) {
      room.leftBytes = 0
      return
    }
    const [first, last] = [baseOffset(batch, 0), lastOffset(batch, 0)]
    const isEmpty = isControl(batch, 0) || recordCount(batch, 0) === 0
    const emptyTo = isEmpty ? last : first - 1
    if (this.position <= emptyTo)
      this.#share.pass({ first: offset(this.position), last: offset(emptyTo) })
    this.position = last + 1
    if (isEmpty) return
    const countMax = room.takesWholeBatches ? Infinity : room.leftCount
    const taken = this.#share.take({ first, last }, { holder: room.holder, countMax }, rules)
    const [lowest, highest] = [taken[0]?.first, taken.at(-1)?.last]
    if (lowest === undefined || highest === undefined) return
    for (const range of taken) this.#note(range)
    const isPart = (highest - lowest + 1) * 2 <= last - first + 1
    const sent = isPart ? cutTo(batch, lowest, highest) : batch
    this.records.push(sent)
    room.leftBytes -= sent.length
    room.hasBatch = true
  }

  #note(range: AcquiredRange): void {
    this.#room.leftCount -= sizeOf(range)
    const before = this.acquired.at(-1)
    if (before?.deliveryCount === range.deliveryCount && before.last + 1 === range.first)
      this.acquired[this.acquired.length - 1] = { ...before, last: range.last }
    else this.acquired.push(range)
  }
}

/** Whether a request may get another batch. */
export function hasRoom({ leftCount, leftBytes }: HandOutRoom): boolean {
  return leftCount > 0 && leftBytes > 0
}

/** The batch with the records from `first` to `last` alone, as compaction would leave it. */
function cutTo(batch: Uint8Array, first: number, last: number): Uint8Array {
  if (batch.length < cutFromBytes || compression(batch, 0) !== 'none') return batch
  // A damaged batch goes as it is: with a new CRC its reader could not tell.
  if (verifyBatch(batch, 0) !== undefined) return batch
  const cursor = new RecordCursor().open(batch, 0)
  let [from, to, count] = [batchHeaderBytes, batchHeaderBytes, 0]
  try {
    while (cursor.next() && cursor.offset <= last) {
      to = cursor.recordEnd
      if (cursor.offset < first) from = to
      else count += 1
    }
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return batch
    throw cause
  }
  const cut = new Uint8Array(batchHeaderBytes + to - from)
  cut.set(batch.subarray(from, to), batchHeaderBytes)
  writeThinnedHeader(cut, batch, {
    batchBytes: cut.length,
    recordCount: count,
    baseTimestampMs: baseTimestampMs(batch, 0),
    maxTimestampMs: maxTimestampMs(batch, 0),
    compression: 'none',
    hasDeleteHorizon: deleteHorizonMs(batch, 0) !== undefined,
  })
  return cut
}
