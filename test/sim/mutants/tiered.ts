/** Mutants of tiered storage, and of restoring from a backup. */
import { type Mutant } from './mutant.ts'

const defaults = { scenario: 'tiered', seedCountMax: 20 } as const

/** Edits of `test/integration/engine/tiered`, `test/integration/engine/backup` and the handlers that distinguish the local from the remote log start. */
export const tieredMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'brokers delete local records that are not uploaded yet',
    inGate: true,
    file: 'src/engine/tiered/tier-maintenance.ts',
    find: 'const highWatermark = minOffset(leader.highWatermark(), endOf(manifest))',
    replacement: 'const highWatermark = leader.highWatermark()',
  },
  {
    ...defaults,
    name: 'the manifest references an object whose upload failed',
    file: 'src/engine/tiered/uploader.ts',
    find: '[...runs, index])',
    replacement: '[...runs, index]).catch(() => undefined)',
  },
  {
    ...defaults,
    name: 'records of open transactions are uploaded',
    file: 'src/engine/tiered/uploader.ts',
    find: 'const upTo = hosted.lastDecidedOffset()',
    replacement: 'const upTo = hosted.state.highWatermark()',
  },
  {
    ...defaults,
    name: 'remote reads use the aborted transactions of the local log',
    file: 'src/engine/broker/handlers/fetch-reads.ts',
    find: 'aborted && isRemote ? read.aborted : aborted',
    replacement: 'aborted',
  },
  {
    ...defaults,
    name: 'a manifest is overwritten without checking its version',
    file: 'src/engine/tiered/stored-partition.ts',
    find: 'const next = await bucket.swap(prefix + manifestName, encodeManifest(manifest), version)',
    replacement:
      "await bucket.put(prefix + manifestName, [encodeManifest(manifest)]); const next = 'any' as string | undefined",
  },
  {
    ...defaults,
    name: 'a leader trusts its cached manifest after a write with unknown outcome',
    stagedIn: 'test/integration/engine/tiered/unknown-outcome.test.ts',
    file: 'src/engine/tiered/manifest-store.ts',
    find: 'this.#written = undefined // the outcome of the write may remain unknown',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a leader that has not read the manifest reports the local start as the log start offset',
    file: 'src/engine/tiered/tiered-partition.ts',
    find: 'return minOffset(this.#manifests.cached()?.start ?? offset(0), this.#hosted.log.startOffset())',
    replacement: 'return this.#hosted.log.startOffset()',
  },
  {
    ...defaults,
    name: 'the objects of failed uploads are never swept',
    file: 'src/engine/tiered/sweeper.ts',
    find: 'if (this.#runsUntilList-- <= 0) {',
    replacement: 'if (false) {',
  },
  {
    ...defaults,
    name: 'the CRC of a remote block is not checked',
    file: 'src/core/tiered/object-index.ts',
    find: ' && crc32c(bytes) === block.crc',
    replacement: '',
  },
  {
    ...defaults,
    name: 'DeleteRecords does not update the manifest',
    file: 'src/engine/broker/handlers/admin/delete-records.ts',
    find: 'const problem = await remote.deleteBefore(start, until.deadlineAtMs)',
    replacement: 'const problem = undefined as string | undefined',
  },
  {
    ...defaults,
    name: 'a deletion from a lost log history also deletes records of later epochs',
    file: 'src/core/tiered/manifest.ts',
    find: 'later?.startOffset ?? epochStart',
    replacement: 'epochStart',
    stagedIn: 'test/integration/engine/tiered/leaders.test.ts',
  },
  {
    ...defaults,
    name: 'a follower loads producer state from a manifest that it read before a truncation',
    file: 'src/engine/tiered/tier-maintenance.ts',
    find: 'const truncationCount = partition.producers.generation()',
    replacement:
      'const truncationCount = this.#refreshedTruncationCount = partition.producers.generation()',
    stagedIn: 'test/integration/engine/tiered/leaders.test.ts',
  },
  {
    ...defaults,
    name: 'records deleted while tiered storage was disabled reappear when it is enabled',
    file: 'src/engine/tiered/manifest-store.ts',
    find: 'plan(this.#inGeneration(manifest))',
    replacement: 'plan(manifest)',
    stagedIn: 'test/integration/engine/tiered/topics.test.ts',
  },
  {
    ...defaults,
    name: 'a restore looks for an abort marker only in the object before the gap',
    file: 'src/engine/restore/backup-reader.ts',
    find: '{ ...known, open, aborted }',
    replacement: '{ ...known, open }',
    stagedIn: 'test/integration/engine/backup/restore.test.ts',
  },
  {
    ...defaults,
    name: 'a restore drops the metadata of committed offsets',
    file: 'src/engine/restore/restore.ts',
    find: 'offset: at, metadata }',
    replacement: "offset: at, metadata: '' }",
  },
  {
    ...defaults,
    name: 'a restore keeps an offset beyond the end of the backup',
    file: 'src/engine/restore/restore.ts',
    find: 'restoredPosition(isFromStart === true ? range.start : committed, range)',
    replacement: 'offset(isFromStart === true ? range.start : committed)',
  },
  {
    ...defaults,
    name: 'a broker without a store reports remote records as deleted',
    file: 'src/engine/tiered/missing-store.ts',
    find: 'if (!isStoreRequired(image)) return undefined',
    replacement: 'return undefined',
    stagedIn: 'test/integration/engine/tiered/unavailable.test.ts',
  },
  {
    name: 'a restore gets an acknowledgement for batches that the log rejected',
    file: 'src/engine/broker/handlers/admin/restore-records.ts',
    // The failed write also ends the leadership, so either check alone prevents the acknowledgement.
    find: `appended, context.deadlineAtMs)
  if (!isCommitted || hosted.state.leader() !== leader)`,
    replacement: `{ ...appended, endOffset: log.endOffset() }, context.deadlineAtMs)
  if (!isCommitted)`,
    scenario: 'tiered',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/broker/storage/rejected-appends.test.ts',
  },
]
