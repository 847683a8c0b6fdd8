/** Mutants of the storage engine. Each breaks one rule that prevents lost or spurious bytes. */
import { type Mutant } from './mutant.ts'

const storage = 'src/log/storage'
const defaults = { scenario: 'storage', seedCountMax: 60 } as const

export const storageMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'a journal group is acknowledged before it is durable',
    inGate: true,
    file: `${storage}/journal/journal-ring.ts`,
    find: "durable: this.mode === 'ack'",
    replacement: 'durable: false',
  },
  {
    ...defaults,
    name: 'a received frame is freed while the journal writes it',
    file: `${storage}/journal/group-commit.ts`,
    find: 'this.#detached.push(detached)',
    replacement: 'releaseSlice(detached)',
  },
  {
    ...defaults,
    name: 'segment files are written without waiting for durability',
    file: `${storage}/files/segment-files.ts`,
    find: 'durable: isDurable,\n      readsCached',
    replacement: 'durable: false, readsCached',
  },
  {
    ...defaults,
    name: 'table rows reference checkpointed bytes before those bytes are synced',
    file: `${storage}/files/shared-writer.ts`,
    find: 'if (isDurable) await handle.file.sync()',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a shared file is deleted while its bytes are waiting for their table rows',
    file: `${storage}/files/shared-space.ts`,
    find: 'file.live > 0 || file.pending > 0 || file.isOpen',
    replacement: 'file.live > 0 || file.isOpen',
  },
  {
    ...defaults,
    name: 'relocated bytes are recorded although their log was truncated meanwhile',
    file: `${storage}/table/log-table.ts`,
    find: 'const isApplied = mayApply && version === this.version',
    replacement: 'const isApplied = version >= 0',
  },
  {
    ...defaults,
    name: 'recovery discards the acknowledged groups above the commit mark',
    file: `${storage}/recovery/recovery.ts`,
    find: 'trustsOnlyMark: false',
    replacement: 'trustsOnlyMark: true',
  },
  {
    ...defaults,
    name: 'recovery treats journal data that may be only in the page cache as durable',
    file: `${storage}/recovery/recovery.ts`,
    find: 'await mapBounded(concurrentSyncsMax, generations, async ({ file }) => file.file.sync())',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a journal file is reused before its entries are in the table',
    file: `${storage}/journal/journal-ring.ts`,
    find: 'if (generation.heldCount > 0 || index === this.#generations.length - 1) break',
    replacement: 'if (index === this.#generations.length - 1) break',
  },
  {
    ...defaults,
    name: 'a recovery restores journal groups that the previous recovery discarded',
    file: `${storage}/recovery/read-journal.ts`,
    find: 'if (group.number > limit) continue',
    replacement: 'if (limit < 0) continue',
  },
  {
    ...defaults,
    name: 'a checkpoint claims one more journal group than it covered',
    file: `${storage}/maintenance/checkpointer.ts`,
    find: "present(held.at(-1), 'what was settled').group",
    replacement: "present(held.at(-1), 'what was settled').group + 1",
  },
  {
    ...defaults,
    name: 'the directory entry of a new segment file is not synced',
    file: `${storage}/files/segment-files.ts`,
    find: `      await this.#directorySync.run()
      this.#assertOpen()
    })
    const handle`,
    replacement: `      this.#assertOpen()
    })
    const handle`,
  },
  {
    ...defaults,
    name: 'journal replay repeats entries that are already in the table',
    file: `${storage}/recovery/replay.ts`,
    find: 'group.number > state.table.settledThrough',
    replacement: 'group.number > 0',
  },
  {
    ...defaults,
    name: 'writes continue after a failed write',
    file: `${storage}/directory/write-guard.ts`,
    find: 'if (this.#failure !== undefined) throw this.#failure',
    replacement: '',
  },
  {
    ...defaults,
    name: 'the numbers of discarded journal groups are reused',
    file: `${storage}/recovery/read-journal.ts`,
    find: 'nextGroup: Math.max(lastGroup, lastFound, context.lastCheckpointed) + 1',
    replacement: 'nextGroup: lastGroup + 1',
  },
  {
    ...defaults,
    name: 'a truncation leaves the table rows unchanged',
    file: `${storage}/table/log-table.ts`,
    find: 'if (extent !== undefined && extent.next <= offset) {',
    replacement: 'if (extent !== undefined) {',
  },
  {
    ...defaults,
    name: 'compaction drops a tombstone too early',
    file: 'src/log/partitions/core/compaction.ts',
    find: 'horizonMs !== undefined && rules.nowMs >= horizonMs &&',
    replacement: 'horizonMs !== undefined &&',
  },
  {
    ...defaults,
    name: 'compaction drops the newest record of a key',
    file: 'src/log/partitions/core/compaction.ts',
    find: 'return cursor.offset >= rules.keys.find(',
    replacement: 'return cursor.offset > rules.keys.find(',
  },
  {
    ...defaults,
    name: 'table rows reference relocated bytes before those bytes are synced',
    file: 'src/log/storage/maintenance/extent-rewriter.ts',
    find: 'for (const { file } of this.#handles) await this.#deps.guard.run(async () => file.sync())',
    replacement: '',
  },
]
