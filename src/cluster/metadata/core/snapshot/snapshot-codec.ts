/**
 * Encodes and decodes metadata snapshots. As in Kafka (KIP-630), a snapshot is a sequence of record batches:
 *
 *     voters (control) | records of the image … | footer (control)
 *
 * Each batch has a checksum, offsets have no gaps, and a snapshot without its footer is incomplete. Nodes of the same
 * build encode the same state to the same bytes, so an interrupted download can resume from another node.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { int32At } from '../../../../base/big-endian.ts'
import { epoch as epochOf, offset, type Offset } from '../../../../base/id.ts'
import { type SnapshotId } from '../../../../protocol/core/api/quorum.ts'
import { VoterSet } from '../../../raft/core/voter-set.ts'
import {
  baseOffset,
  batchBytes,
  isControl,
  nextOffset,
} from '../../../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../../../protocol/core/record/verify-batch.ts'
import { readRecords } from '../../../../protocol/core/record/batch-reader.ts'
import { encodeBatch, type RecordToEncode } from '../../../../protocol/core/record/batch-writer.ts'
import {
  decodeControlRecord,
  encodeControlRecord,
  type VoterAddress,
} from '../../../../protocol/core/record/control-record.ts'
import { applyRecords } from '../delta/apply.ts'
import { emptyImage } from '../image/empty.ts'
import { type MetadataImage } from '../image/image.ts'
import { decodeRecord, encodeRecord } from '../record-codec.ts'
import { type MetadataRecord } from '../records/record.ts'
import { imageRecords } from './image-records.ts'

export interface SnapshotContents {
  readonly image: MetadataImage
  /** The voter set at the snapshot's end offset. */
  readonly voters: VoterSet
}

/** Batches are small, so that encoding or decoding one blocks the node for only about a millisecond. */
const recordCountMax = 100
const recordBytesMax = 64 * 1024

/** Yields one batch at a time, so that the caller can run other work in between. */
export function* encodeSnapshot({ image, voters }: SnapshotContents): Generator<Uint8Array> {
  let end = offset(0)
  const batch = (records: readonly RecordToEncode[], isControlBatch: boolean): Uint8Array => {
    const batchHeader = { baseOffset: end, leaderEpoch: image.epoch, isControl: isControlBatch }
    end = offset(end + records.length)
    return encodeBatch({ records, ...batchHeader })
  }
  yield batch([encodeControlRecord({ type: 'voters', voters: voters.voters }, 0)], true)
  let [records, bytes]: [RecordToEncode[], number] = [[], 0]
  for (const record of imageRecords(image)) {
    const value = encodeRecord(record)
    records.push({ value, timestampMs: 0 })
    bytes += value.length
    if (records.length < recordCountMax && bytes < recordBytesMax) continue
    yield batch(records, false)
    ;[records, bytes] = [[], 0]
  }
  if (records.length > 0) yield batch(records, false)
  yield batch([encodeControlRecord({ type: 'snapshot-footer' }, 0)], true)
}

/** Rebuilds the state from complete batches, added in order. */
export class SnapshotReader {
  readonly #id: SnapshotId
  #image = emptyImage
  #end: Offset = offset(0)
  #voters: readonly VoterAddress[] | undefined
  #hasFooter = false

  constructor(id: SnapshotId) {
    this.#id = id
  }

  /** Returns the snapshot's contents. Throws `MalformedBytesError` if the snapshot is incomplete. */
  finish(): SnapshotContents {
    const { endOffset, epoch } = this.#id
    if (!this.#hasFooter || this.#voters === undefined) {
      throw new MalformedBytesError('it is truncated')
    }
    return {
      image: { ...this.#image, offset: endOffset, epoch },
      voters: new VoterSet(this.#voters),
    }
  }

  /**
   * Applies complete batches, and yields after each so that the caller can run other work. Throws `MalformedBytesError`
   * for a batch that is corrupt, out of order, or unknown to this build.
   */
  *add(bytes: Uint8Array): Generator<undefined, void> {
    for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
      const problem = verifyBatch(bytes, at)
      if (problem !== undefined) throw new MalformedBytesError(problem)
      if (baseOffset(bytes, at) !== this.#end || this.#hasFooter) {
        throw new MalformedBytesError(`a batch at ${baseOffset(bytes, at)} after ${this.#end}`)
      }
      // The checksum does not cover the epoch, so it is read as a raw integer that may be invalid.
      const epoch = int32At(bytes, at + 12)
      if (epoch !== this.#id.epoch) throw new MalformedBytesError(`a batch of epoch ${epoch}`)
      this.#end = nextOffset(bytes, at)
      if (isControl(bytes, at)) this.#control(bytes, at)
      else this.#apply(bytes, at)
      yield
    }
  }

  #control(bytes: Uint8Array, at: number): void {
    for (const view of readRecords(bytes, at)) {
      const record = decodeControlRecord(view)
      if (record.type === 'voters') this.#voters = record.voters
      if (record.type === 'snapshot-footer') this.#hasFooter = true
    }
  }

  #apply(bytes: Uint8Array, at: number): void {
    const records: MetadataRecord[] = []
    for (const view of readRecords(bytes, at)) {
      const decoded = decodeRecord(view.value() ?? new Uint8Array(0))
      if (!decoded.ok) throw new MalformedBytesError(decoded.message)
      records.push(decoded.record)
    }
    const batchHeader = { offset: this.#image.offset, epoch: epochOf(0) }
    this.#image = applyRecords(this.#image, records, batchHeader).image
  }
}
