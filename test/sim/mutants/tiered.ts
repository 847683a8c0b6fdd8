/** Planted bugs around the object store. */
import { type Mutant } from './mutant.ts'

const found = { scenario: 'tiered', seedCountMax: 20 } as const

/** Edits of `engine/tiered`, and of the handlers that know of two starts. */
export const tieredMutants: readonly Mutant[] = [
  {
    ...found,
    name: 'brokers delete records that the store does not have yet',
    inGate: true,
    file: 'src/engine/tiered/tier-upkeep.ts',
    find: 'const highWatermark = lesser(leader.highWatermark(), endOf(manifest))',
    replacement: 'const highWatermark = leader.highWatermark()',
  },
  {
    ...found,
    name: 'the manifest names an object whose upload failed',
    file: 'src/engine/tiered/uploader.ts',
    find: '[...runs, index])',
    replacement: '[...runs, index]).catch(() => undefined)',
  },
  {
    ...found,
    name: 'records of open transactions are uploaded',
    file: 'src/engine/tiered/uploader.ts',
    find: 'const upTo = hosted.lastSureOffset()',
    replacement: 'const upTo = hosted.state.highWatermark()',
  },
  {
    ...found,
    name: 'old records are shown by the aborted ranges that the log still knows',
    file: 'src/engine/broker/handlers/fetch.ts',
    find: 'aborted && isOld ? read.aborted : aborted',
    replacement: 'aborted',
  },
  {
    ...found,
    name: 'a manifest is written whatever its version',
    file: 'src/engine/tiered/stored-partition.ts',
    find: 'const next = await bucket.swap(prefix + manifestName, encodeManifest(manifest), version)',
    replacement:
      "await bucket.put(prefix + manifestName, [encodeManifest(manifest)]); const next = 'any' as string | undefined",
  },
  {
    ...found,
    name: 'a leader trusts its manifest after a write without an answer',
    file: 'src/engine/tiered/manifest-keeper.ts',
    find: 'this.#written = undefined // the outcome may stay unknown',
    replacement: '',
  },
  {
    ...found,
    name: 'a leader that has not seen the manifest takes the local start for the first offset',
    file: 'src/engine/tiered/partition-tier.ts',
    find: 'return lesser(this.#keeper.copy()?.start ?? offset(0), this.#hosted.log.startOffset())',
    replacement: 'return this.#hosted.log.startOffset()',
  },
  {
    ...found,
    name: 'nobody looks for the objects of failed uploads',
    file: 'src/engine/tiered/sweeper.ts',
    find: 'if (this.#turnsLeft-- <= 0) {',
    replacement: 'if (false) {',
  },
  {
    ...found,
    name: 'a block is not checked',
    file: 'src/core/tiered/object-index.ts',
    find: ' && crc32c(bytes) === block.crc',
    replacement: '',
  },
  {
    ...found,
    name: 'a deletion of records leaves the manifest as it is',
    file: 'src/engine/broker/handlers/delete-records.ts',
    find: 'const why = await old.deleteBefore(start, until.deadlineAtMs)',
    replacement: 'const why = undefined as string | undefined',
  },
  {
    ...found,
    name: 'a deletion in a lost history takes records of the next',
    file: 'src/core/tiered/manifest.ts',
    find: 'later?.startOffset ?? epochStart',
    replacement: 'epochStart',
    stagedIn: 'test/unit/engine/tiered/leaders.test.ts',
  },
  {
    ...found,
    name: 'a follower learns producers from a manifest that it read before its log was cut',
    file: 'src/engine/tiered/tier-upkeep.ts',
    find: 'const cutCount = partition.producers.cutCount()',
    replacement: 'const cutCount = this.#lookedCutCount = partition.producers.cutCount()',
    stagedIn: 'test/unit/engine/tiered/leaders.test.ts',
  },
  {
    ...found,
    name: 'records that were deleted while the store was turned off come back with it',
    file: 'src/engine/tiered/manifest-keeper.ts',
    find: 'plan(this.#inGeneration(manifest))',
    replacement: 'plan(manifest)',
    stagedIn: 'test/unit/engine/tiered/topics.test.ts',
  },
  {
    ...found,
    name: 'a restore looks for an abort only in the object before the gap',
    file: 'src/engine/backup/backups.ts',
    find: '{ ...known, open, aborted }',
    replacement: '{ ...known, open }',
    stagedIn: 'test/unit/engine/backup/restore.test.ts',
  },
  {
    name: 'a restore is told that the log has kept batches that it refused',
    file: 'src/engine/broker/handlers/restore-records.ts',
    find: 'appender.committed(hosted, landed, ',
    replacement: 'appender.committed(hosted, { ...landed, endOffset: log.endOffset() }, ',
    scenario: 'tiered',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/refused-appends.test.ts',
  },
]
