/**
 * A snapshot of the metadata log as bytes: record batches, as Kafka's snapshots are (KIP-630).
 *
 *     voters (control) | records of the image … | footer (control)
 *
 * Each batch has its checksum, offsets are dense, and without its footer a snapshot is not whole. The same state
 * gives the same bytes on every node of one build, so that a copy can go on from another node.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { int32At } from '../../../base/fields.ts'
import { epoch as epochOf, offset, type Offset } from '../../../base/id.ts'
import { type SnapshotId } from '../../api/quorum.ts'
import { VoterSet } from '../../raft/voter-set.ts'
import {
  baseOffset,
  batchBytes,
  isControl,
  nextOffset,
  verifyBatch,
} from '../../record/batch-header.ts'
import { readRecords } from '../../record/batch-reader.ts'
import { encodeBatch, type RecordToEncode } from '../../record/batch-writer.ts'
import {
  decodeControlRecord,
  encodeControlRecord,
  type VoterAddress,
} from '../../record/control-record.ts'
import { applyRecords } from '../delta/apply.ts'
import { emptyImage } from '../image/empty.ts'
import { type MetadataImage } from '../image/image.ts'
import { decodeRecord, encodeRecord } from '../record-codec.ts'
import { type MetadataRecord } from '../records/record.ts'
import { imageRecords } from './image-records.ts'

/** The state that a snapshot keeps. */
export interface SnapshotContents {
  readonly image: MetadataImage
  /** The voter set in force at its end. */
  readonly voters: VoterSet
}

/** A batch is small, so that making or reading one does not hold up a node: it takes about a millisecond. */
const recordCountMax = 100
const recordBytesMax = 64 * 1024

/** The batches one by one: whoever writes them lets others work in between. */
export function* encodeSnapshot({ image, voters }: SnapshotContents): Generator<Uint8Array> {
  let end = offset(0)
  const batch = (records: readonly RecordToEncode[], isControlBatch: boolean): Uint8Array => {
    const place = { baseOffset: end, leaderEpoch: image.epoch, isControl: isControlBatch }
    end = offset(end + records.length)
    return encodeBatch({ records, ...place })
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

/** Puts the state together again, from whole batches in order. */
export class SnapshotReader {
  readonly #id: SnapshotId
  #image = emptyImage
  #end: Offset = offset(0)
  #voters: readonly VoterAddress[] | undefined
  #hasFooter = false

  constructor(id: SnapshotId) {
    this.#id = id
  }

  /** The state below the end of the snapshot; throws `MalformedBytesError` when a part is missing. */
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
   * Takes whole batches and yields after each of them, so that others can work in between. Throws
   * `MalformedBytesError` for one that is damaged, out of order, or unknown to this build.
   */
  *add(bytes: Uint8Array): Generator<undefined, void> {
    for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
      const wrong = verifyBatch(bytes, at)
      if (wrong !== undefined) throw new MalformedBytesError(wrong)
      if (baseOffset(bytes, at) !== this.#end || this.#hasFooter) {
        throw new MalformedBytesError(`a batch at ${baseOffset(bytes, at)} after ${this.#end}`)
      }
      // The checksum does not cover the epoch, so it may be no epoch at all.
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
    const place = { offset: this.#image.offset, epoch: epochOf(0) }
    this.#image = applyRecords(this.#image, records, place).image
  }
}
