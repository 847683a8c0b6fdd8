/**
 * Seals mirror partitions, which is the leader's part of a promotion. The leader stores the cutover offset and the
 * transactions that are open there, appends the abort markers and the batch that resets producer state, and marks the
 * partition as sealed once those are committed. A new leader resumes from the last stored step.
 */
import { offset, type Offset } from '../../../base/id.ts'
import { type MirrorPartitionReport } from '../core/api/mirrors.ts'
import { type UnfinishedTransaction } from '../../../protocol/core/api/mirror-state.ts'
import { CommitSearch } from '../core/torn-transactions.ts'
import { baseOffset, maxTimestampMs } from '../../../protocol/core/record/batch-header.ts'
import { type HostedPartition } from '../../../log/partitions/hosted-partition.ts'
import { type Clock } from '../../../ports/clock.ts'
import { ObjectStoreFault, StorageFault } from '../../../ports/fault.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type MirrorPartition, type MirrorUpdate, storeUpdates } from './mirror-partition.ts'
import { type MirrorDeps } from './mirror-deps.ts'

const readBytesMax = 1024 * 1024
/** A read of remote data only starts the download, so it is retried after this time. */
const downloadPauseMs = 10

/** Performs the next sealing step for each partition that is ready for one. */
export async function advanceSealing(
  deps: MirrorDeps,
  partitions: readonly MirrorPartition[],
): Promise<void> {
  const updates: MirrorUpdate[] = []
  for (const mirror of partitions) {
    if (!mirror.isLeader() || mirror.isBackingOff() || mirror.appendBlocker() !== undefined)
      continue
    mirror.clearProblem()
    const { hosted } = mirror
    const copy = mirror.stored()
    const endOffset = hosted.log.endOffset()
    if (hosted.state.highWatermark() < endOffset || copy.isSealed) continue
    if (copy.cut === undefined) {
      const aborted: UnfinishedTransaction[] = []
      for (const open of hosted.producers.openTransactions())
        aborted.push({ ...open, sinceMs: await timestampAt(hosted, open.first) })
      updates.push({ mirror, copy: { ...copy, cut: { endOffset, aborted } } })
    } else if (mirror.isTakenOver) updates.push({ mirror, copy: { ...copy, isSealed: true } })
    else {
      mirror.isTakenOver = true
      deps.appender.finishImport(hosted, mirror.leader)
      deps.announcer.partitionChanged(hosted)
      deps.announcer.flush()
    }
  }
  await storeUpdates(deps, updates)
}

/**
 * Searches the mirrored records, including remote data, for commits of the `aborted` transactions. Returns undefined if
 * not all records could be read in time.
 */
export async function findCommits(
  mirror: MirrorPartition,
  aborted: readonly UnfinishedTransaction[],
  until: { readonly clock: Clock; readonly deadlineAtMs: number },
): Promise<MirrorPartitionReport['commits'] | undefined> {
  const { hosted } = mirror
  const search = new CommitSearch(aborted)
  const upTo = mirror.stored().cut?.endOffset ?? hosted.state.highWatermark()
  const timestampMs = aborted.reduce((least, { sinceMs }) => Math.min(least, sinceMs), Infinity)
  try {
    const times = hosted.remote()?.times(until.deadlineAtMs) ?? hosted.log
    if (upTo <= times.startOffset()) return []
    const first = await times.batchAtTime({ timestampMs, from: times.startOffset(), upTo })
    let from =
      first === undefined ? upTo : offset(Math.max(baseOffset(first, 0), times.startOffset()))
    while (from < upTo) {
      const query = { from, upTo, bytesMax: readBytesMax, verifiesBodies: true }
      const remote = from < hosted.log.startOffset() ? hosted.remote()?.read(query) : undefined
      const read = remote ?? (await hosted.log.read(query))
      if (remote?.fault !== undefined || until.clock.nowMs() > until.deadlineAtMs) return undefined
      if (remote?.slices.length === 0) await sleep(until.clock, downloadPauseMs)
      else if (read.nextOffset <= from) break
      for (const slice of read.slices) search.scan(slice)
      from = read.nextOffset
    }
    return search.found()
  } catch (cause) {
    if (cause instanceof StorageFault || cause instanceof ObjectStoreFault) return undefined
    throw cause
  }
}

/** Returns the timestamp of the batch at an offset, or 0 if the batch cannot be read. */
async function timestampAt({ log }: HostedPartition, at: Offset): Promise<number> {
  try {
    const [batch] = (await log.read({ from: at, bytesMax: 1 })).slices
    return batch === undefined ? 0 : Math.max(0, maxTimestampMs(batch, 0))
  } catch (cause) {
    if (cause instanceof StorageFault) return 0
    throw cause
  }
}
