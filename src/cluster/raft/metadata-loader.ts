/**
 * Replays the committed metadata log and publishes one new image per read, like Kafka's `MetadataLoader`. It fails on a
 * record that this build does not know, because running with a wrong image would be worse than stopping.
 */
import { assert } from '../../base/assert.ts'
import { type Epoch, type Offset } from '../../base/id.ts'
import { applyRecords } from '../metadata/core/delta/apply.ts'
import { emptyDelta, mergeDeltas } from '../metadata/core/delta/delta.ts'
import { decodeRecord } from '../metadata/core/record-codec.ts'
import { type MetadataRecord } from '../metadata/core/records/record.ts'
import {
  baseOffset,
  forEachBatch,
  isControl,
  leaderEpoch,
  nextOffset,
} from '../../protocol/core/record/batch-header.ts'
import { readRecords } from '../../protocol/core/record/batch-reader.ts'
import { type Clock } from '../../ports/clock.ts'
import { StorageFault } from '../../ports/fault.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type CommittedReader } from './committed-log.ts'
import { type MetadataPublisher } from './metadata-publisher.ts'

/** The loader yields after a read of this size. Reads from memory would otherwise starve the node's other work. */
const pauseAfterBytes = 64 * 1024

/**
 * Runs until `signal` aborts. Rejects with `StorageFault('corrupt')` on a record that it cannot decode. Without a
 * clock, it never yields.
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
    // Check after the wait, because a snapshot may have replaced the log in the meantime.
    const snapshot = source.takeSnapshot(before.offset)
    if (snapshot !== undefined) {
      publisher.publishSnapshot(snapshot)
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

/** A gap would make this node's image silently differ from the others. */
function assertNoGap([first]: readonly Uint8Array[], after: Offset): void {
  const start = first === undefined ? after : baseOffset(first, 0)
  assert(start <= after, `the metadata log resumes at ${start}, the image ends at ${after}`)
}

/** Consecutive records of one epoch. A control batch becomes an empty run at its end offset. */
interface RecordRun {
  readonly offset: Offset
  readonly epoch: Epoch
  readonly records: MetadataRecord[]
}

/** Merges batches into as few runs as possible, because each run allocates a new image however little it changes. */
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
      const position = { offset: baseOffset(bytes, at), epoch }
      const last = runs.at(-1)
      const isNext = last?.epoch === epoch && last.offset + last.records.length === position.offset
      const run: RecordRun = last !== undefined && isNext ? last : { ...position, records: [] }
      if (run !== last) runs.push(run)
      // Push one by one: the batch that fences a broker may have more records than a call can take as arguments.
      for (const record of decodeAll(bytes, at, position)) run.records.push(record)
    })
  }
  return runs
}

function decodeAll(
  bytes: Uint8Array,
  at: number,
  position: { readonly offset: Offset; readonly epoch: Epoch },
): readonly MetadataRecord[] {
  return readRecords(bytes, at).map((view, index) => {
    const decoded = decodeRecord(view.value() ?? new Uint8Array(0))
    if (!decoded.ok) {
      throw new StorageFault(
        'corrupt',
        `metadata log, offset ${position.offset + index}, epoch ${position.epoch}: ${decoded.message}`,
      )
    }
    return decoded.record
  })
}
