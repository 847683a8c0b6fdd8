/** Planted bugs of the storage engine: the ways to lose or invent bytes that its rules close. */
import { type Mutant } from './mutant.ts'

const storage = 'src/engine/storage'
const found = { scenario: 'storage', seedCountMax: 60 } as const

/** Each breaks one rule. */
export const storageMutants: readonly Mutant[] = [
  {
    ...found,
    name: 'a group is answered before it is durable',
    inGate: true,
    file: `${storage}/journal/journal-ring.ts`,
    find: "durable: this.mode === 'ack'",
    replacement: 'durable: false',
  },
  {
    ...found,
    name: 'segment files are written without waiting for the disk',
    file: `${storage}/files/segment-files.ts`,
    find: "{ mode: 'create', durable: isDurable }",
    replacement: "{ mode: 'create', durable: false }",
  },
  {
    ...found,
    name: 'settled bytes are named before they are synced',
    file: `${storage}/files/shared-writer.ts`,
    find: 'if (isDurable) await handle.file.sync()',
    replacement: '',
  },
  {
    ...found,
    name: 'a shared file goes while bytes in it wait for their rows',
    file: `${storage}/files/shared-space.ts`,
    find: 'file.live > 0 || file.pending > 0 || file.isOpen',
    replacement: 'file.live > 0 || file.isOpen',
  },
  {
    ...found,
    name: 'bytes are moved though their log was cut meanwhile',
    file: `${storage}/table/log-table.ts`,
    find: 'const isTaken = mayTake && version === this.version',
    replacement: 'const isTaken = version >= 0',
  },
  {
    ...found,
    name: 'recovery vouches for what may be in the page cache alone',
    file: `${storage}/recovery/recovery.ts`,
    find: 'await mapBounded(syncsAtOnce, lives, async ({ file }) => file.file.sync())',
    replacement: '',
  },
  {
    ...found,
    name: 'a journal file is used again before its entries are in the table',
    file: `${storage}/journal/journal-ring.ts`,
    find: 'if (life.heldCount > 0 || index === this.#lives.length - 1) break',
    replacement: 'if (index === this.#lives.length - 1) break',
  },
  {
    ...found,
    name: 'what one recovery cut off, the next one brings back',
    file: `${storage}/recovery/read-journal.ts`,
    find: 'if (group.number > limit) continue',
    replacement: 'if (limit < 0) continue',
  },
  {
    ...found,
    name: 'a settle says that it took a group more than it did',
    file: `${storage}/upkeep/settler.ts`,
    find: "present(held.at(-1), 'what was settled').group",
    replacement: "present(held.at(-1), 'what was settled').group + 1",
  },
  {
    ...found,
    name: 'a new segment file’s name is not synced',
    file: `${storage}/files/segment-files.ts`,
    find: `      await this.#names.run()
      this.#assertOpen()
    })
    const handle`,
    replacement: `      this.#assertOpen()
    })
    const handle`,
  },
  {
    ...found,
    name: 'replay repeats what the table has already',
    file: `${storage}/recovery/replay.ts`,
    find: 'group.number > state.table.settledThrough',
    replacement: 'group.number > 0',
  },
  {
    ...found,
    name: 'writing goes on after a failed write',
    file: `${storage}/directory/guard.ts`,
    find: 'if (this.#failure !== undefined) throw this.#failure',
    replacement: '',
  },
  {
    ...found,
    name: 'numbers of groups that were cut off are used again',
    file: `${storage}/recovery/read-journal.ts`,
    find: 'nextGroup: Math.max(lastGroup, lastFound, judge.lastSettled) + 1',
    replacement: 'nextGroup: lastGroup + 1',
  },
  {
    ...found,
    name: 'a truncation leaves the rows of the table as they are',
    file: `${storage}/table/log-table.ts`,
    find: 'if (extent !== undefined && extent.next <= offset) {',
    replacement: 'if (extent !== undefined) {',
  },
  {
    ...found,
    name: 'compaction drops a tombstone too early',
    file: 'src/core/replica/compaction.ts',
    find: 'horizonMs !== undefined && rules.nowMs >= horizonMs &&',
    replacement: 'horizonMs !== undefined &&',
  },
  {
    ...found,
    name: 'compaction drops the newest record of a key',
    file: 'src/core/replica/compaction.ts',
    find: 'return cursor.offset >= rules.keys.find(',
    replacement: 'return cursor.offset > rules.keys.find(',
  },
  {
    ...found,
    name: 'the active segment is compacted',
    file: 'src/engine/storage/upkeep/cleaner.ts',
    find: 'this.#log.table.segments.slice(0, -1).filter(',
    replacement: 'this.#log.table.segments.filter(',
  },
  {
    ...found,
    name: 'rows name copies before these are synced',
    file: 'src/engine/storage/upkeep/mover.ts',
    find: 'for (const { file } of this.#handles) await guard.run(async () => file.sync())',
    replacement: '',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/partitions/partition-producers.test.ts',
    name: 'a read takes damage that was cut off for a loss of what lies before it',
    file: 'src/engine/storage/log/log-reader.ts',
    find: 'return extents.filter(({ first }) => first < log.tableEnd)',
    replacement: 'return extents',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/partitions/partition-producers.test.ts',
    name: 'the producers of a log skip all of it after a failed read',
    file: 'src/engine/partitions/partition-producers.ts',
    find: 'if (range === undefined) throw cause',
    replacement: 'if (range === undefined) return (state.skipTo(this.#log.endOffset()), true)',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/storage/reopen.test.ts',
    name: 'records that were cut off are settled without their cut',
    file: 'src/engine/storage/log/log-state.ts',
    find: ' && group > (cut?.group ?? -1)',
    replacement: '',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/storage/shared-files.test.ts',
    name: 'with a full disk an evacuation that moved nothing begins again at once',
    file: 'src/engine/storage/files/shared-space.ts',
    find: 'isDiskFull ? !this.#isFullAnswered : this.#mayWaste',
    replacement: 'isDiskFull || this.#mayWaste',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/storage/scrubber.test.ts',
    name: 'a cut of damage makes a log clean, whatever made it unclean',
    file: 'src/engine/storage/log/log-state.ts',
    find: ' && this.#isUncleanByDamage) this.change',
    replacement: ') this.change',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/storage/losses.test.ts',
    name: 'a broken log is cut in the table before it is marked',
    file: 'src/engine/storage/recovery/replay.ts',
    find: '  if (broken.size > 0) await parts',
    replacement:
      '  for (const state of broken) await leaveBehind(state, image, parts)\n  if (broken.size > 0) await parts',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/storage/losses.test.ts',
    name: 'a recovery in place takes only a new mark for a loss',
    file: 'src/engine/storage/log-directory.ts',
    find: 'losses.logIds.has(before.state.logId)',
    replacement: '(now?.state.row.unclean !== undefined && before.state.row.unclean === undefined)',
  },
  {
    ...found,
    stagedIn: 'test/unit/engine/storage/losses.test.ts',
    name: 'a replayed cut makes a log longer',
    file: 'src/engine/storage/recovery/replay.ts',
    find: "entry.kind === 'truncate' && entry.offset > state.end",
    replacement: 'false',
  },
]
