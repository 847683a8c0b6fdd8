/**
 * Reads the committed metadata log, applies its records to the image and publishes the new image, one for
 * each read. Stops with an error at a record that this build does not know: running on a wrong image would be
 * worse than not running.
 */
import { assert } from '../../base/assert.ts'
import { type Epoch, type Offset } from '../../base/id.ts'
import { applyRecords } from '../../core/metadata/delta/apply.ts'
import { emptyDelta, mergeDeltas } from '../../core/metadata/delta/delta.ts'
import { decodeRecord } from '../../core/metadata/record-codec.ts'
import { type MetadataRecord } from '../../core/metadata/records/record.ts'
import {
  baseOffset,
  forEachBatch,
  isControl,
  leaderEpoch,
  nextOffset,
} from '../../core/record/batch-header.ts'
import { readRecords } from '../../core/record/batch-reader.ts'
import { type Clock } from '../ports/clock.ts'
import { StorageFault } from '../ports/fault.ts'
import { sleep } from '../runtime/sleep.ts'
import { type CommittedReader } from './committed-log.ts'
import { type MetadataPublisher } from './metadata-publisher.ts'

/** After a read of this size the node's other work gets a turn: reads from memory would follow each other without one. */
const pauseAfterBytes = 64 * 1024

/**
 * Runs until `signal` aborts; rejects with `StorageFault('corrupt')` at a record it cannot apply. Without a clock it
 * never pauses.
 */
export async function loadMetadata(
  source: Pick<CommittedReader, 'next' | 'takeSnapshot'>,
  publisher: MetadataPublisher,
  signal: AbortSignal,
  clock?: Clock,
): Promise<void> {
  while (!signal.aborted) {
    const before = publisher.current()
    const slices = await source.next(before.offset, signal)
    // Looked at again behind the wait: the log may have begun anew meanwhile.
    const snapshot = source.takeSnapshot(before.offset)
    if (snapshot !== undefined) {
      publisher.publishAnew(snapshot)
      continue
    }
    assertNoGap(slices, before.offset)
    let image = before
    let delta = emptyDelta
    for (const run of runsIn(slices, before.offset)) {
      const applied = applyRecords(image, run.records, run)
      image = applied.image
      delta = mergeDeltas(delta, applied.delta)
    }
    const bytes = slices.reduce((sum, slice) => sum + slice.length, 0)
    if (image.offset > before.offset) publisher.publish(image, delta, bytes)
    if (clock !== undefined && bytes >= pauseAfterBytes) await sleep(clock, 0, signal)
  }
}

/** Records that are missing would make a wrong image, on this node alone. */
function assertNoGap([first]: readonly Uint8Array[], after: Offset): void {
  const start = first === undefined ? after : baseOffset(first, 0)
  assert(start <= after, `the metadata log resumes at ${start}, the image ends at ${after}`)
}

/** Records of one epoch without a gap; a control batch is a run without records that ends at its end. */
interface RecordRun {
  readonly offset: Offset
  readonly epoch: Epoch
  readonly records: MetadataRecord[]
}

/** As few runs as possible: each costs a new image, however little it changes. */
function runsIn(slices: readonly Uint8Array[], after: Offset): readonly RecordRun[] {
  const runs: RecordRun[] = []
  for (const bytes of slices) {
    forEachBatch(bytes, (at) => {
      const end = nextOffset(bytes, at)
      if (end <= after) return
      const epoch = leaderEpoch(bytes, at)
      if (isControl(bytes, at)) {
        runs.push({ offset: end, epoch, records: [] })
        return
      }
      const place = { offset: baseOffset(bytes, at), epoch }
      const last = runs.at(-1)
      const isNext = last?.epoch === epoch && last.offset + last.records.length === place.offset
      const run: RecordRun = last !== undefined && isNext ? last : { ...place, records: [] }
      if (run !== last) runs.push(run)
      // One by one: the batch that fences a broker may have more records than fit as arguments of a call.
      for (const record of decodeAll(bytes, at, place)) run.records.push(record)
    })
  }
  return runs
}

function decodeAll(
  bytes: Uint8Array,
  at: number,
  place: { readonly offset: Offset; readonly epoch: Epoch },
): readonly MetadataRecord[] {
  return readRecords(bytes, at).map((view, index) => {
    const decoded = decodeRecord(view.value() ?? new Uint8Array(0))
    if (!decoded.ok) {
      throw new StorageFault(
        'corrupt',
        `metadata log, offset ${place.offset + index}, epoch ${place.epoch}: ${decoded.message}`,
      )
    }
    return decoded.record
  })
}
