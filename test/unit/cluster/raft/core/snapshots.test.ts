/** Tests which metadata snapshots are kept, when they are taken, and which one a node starts from. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { type SnapshotId } from '../../../../../src/protocol/core/api/quorum.ts'
import { planStart, type LogStart } from '../../../../../src/cluster/raft/core/raft-start.ts'
import {
  logBeginning,
  Snapshots,
  isTrimDue,
  isSnapshotDue,
  msToSnapshot,
} from '../../../../../src/cluster/raft/core/snapshots.ts'
import { EpochHistory } from '../../../../../src/protocol/core/record/epoch-history.ts'

function id(last: number, end: number): SnapshotId {
  return { epoch: epoch(last), endOffset: offset(end) }
}

const unrestricted = { mayTrim: true, neededFrom: Infinity }

test('the log is trimmed at the older of two snapshots', () => {
  const snapshots = new Snapshots(logBeginning, [])
  snapshots.add(id(1, 10), unrestricted)
  expect(snapshots.start()).toEqual(logBeginning)
  snapshots.add(id(1, 20), unrestricted)
  expect(snapshots.start()).toEqual(id(1, 10))
  snapshots.add(id(2, 30), unrestricted)
  expect([snapshots.start(), snapshots.oldestEnd(), snapshots.newest()]).toEqual([
    id(1, 20),
    20,
    id(2, 30),
  ])
})

test('a snapshot that a follower is downloading is kept, along with the log after it', () => {
  const snapshots = new Snapshots(id(1, 10), [id(1, 10), id(1, 20)])
  for (const end of [30, 40, 50]) snapshots.add(id(1, end), { mayTrim: true, neededFrom: 20 })
  expect([snapshots.start(), snapshots.has(id(1, 20))]).toEqual([id(1, 20), true])
  snapshots.add(id(1, 60), unrestricted)
  expect([snapshots.start(), snapshots.has(id(1, 20))]).toEqual([id(1, 50), false])
})

test('a local snapshot is ignored if a newer one was installed from the leader', () => {
  const snapshots = new Snapshots(logBeginning, [id(1, 10)])
  snapshots.replaceBy(id(3, 40))
  snapshots.add(id(1, 20), unrestricted)
  expect([snapshots.start(), snapshots.newest()]).toEqual([id(3, 40), id(3, 40)])
})

test('a download resumes only for the same snapshot', () => {
  const snapshots = new Snapshots(logBeginning, [])
  snapshots.setDownloadPosition(id(1, 10), 500)
  expect([id(1, 10), id(2, 10), id(1, 11)].map((one) => snapshots.downloadPositionOf(one))).toEqual(
    [500, 0, 0],
  )
})

/** Plans the start of a log that ends at 30, with epoch 1 from offset 0 and epoch 2 from offset 20. */
function started(start: number, ...snapshots: readonly SnapshotId[]): LogStart {
  const epochs = new EpochHistory([
    { epoch: epoch(1), startOffset: offset(0) },
    { epoch: epoch(2), startOffset: offset(20) },
  ])
  epochs.truncateStart(offset(start), offset(30))
  return planStart({ startOffset: offset(start), endOffset: offset(30), epochs, snapshots })
}

test('a node starts from the newest snapshot that its log reaches', () => {
  expect(started(0)).toEqual({ type: 'whole', start: logBeginning, snapshots: [] })
  const both = [id(1, 10), id(2, 25)]
  expect(started(0, ...both)).toEqual({ type: 'whole', start: logBeginning, snapshots: both })
  expect(started(10, ...both)).toEqual({ type: 'whole', start: id(1, 10), snapshots: both })
  // The older snapshot is corrupt, so the entries before the newer one are unusable.
  expect(started(10, id(2, 25))).toMatchObject({ type: 'whole', start: id(2, 25) })
})

test('a snapshot beyond the log or diverging from it replaces the log', () => {
  expect(started(0, id(2, 31))).toEqual({ type: 'superseded', by: id(2, 31) })
  expect(started(0, id(3, 25))).toEqual({ type: 'superseded', by: id(3, 25) })
})

test('the state is lost if no snapshot reaches the log start offset', () => {
  expect(started(10)).toEqual({ type: 'lost' })
  expect(started(10, id(1, 5))).toEqual({ type: 'lost' })
})

const limits = { bytesMax: 1000, intervalMs: 60, retentionBytes: 5000, retentionMs: 700 }

test('a snapshot is due after enough bytes, or after the interval if anything was appended', () => {
  const due = [
    { bytes: 999, ms: 59 },
    { bytes: 1000, ms: 0 },
    { bytes: 1, ms: 60 },
    { bytes: 0, ms: 1e9 },
  ]
  expect(due.map((since) => isSnapshotDue(since, limits))).toEqual([false, true, true, false])
  expect(isSnapshotDue({ bytes: 1, ms: 1e9 }, { ...limits, intervalMs: 0 })).toBe(false)
  expect(msToSnapshot({ bytes: 1, ms: 20 }, limits)).toBe(40)
})

test('the log is trimmed when it is too large or too old', () => {
  const logs = [
    { bytes: 5000, oldestMs: 700 },
    { bytes: 5001, oldestMs: 0 },
    { bytes: 0, oldestMs: 701 },
  ]
  expect(logs.map((log) => isTrimDue(log, limits))).toEqual([false, true, true])
})
