/** Mutants of tiered storage, and of restoring from a backup. */
import { type Mutant } from './mutant.ts'

const defaults = { scenario: 'tiered', seedCountMax: 20 } as const

export const tieredMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'brokers delete local records that are not uploaded yet',
    inGate: true,
    file: 'src/features/tiered-storage/broker/tiered/tier-maintenance.ts',
    find: 'const highWatermark = minOffset(leader.highWatermark(), endOf(manifest))',
    replacement: 'const highWatermark = leader.highWatermark()',
  },
  {
    ...defaults,
    name: 'the manifest references an object whose upload failed',
    file: 'src/features/tiered-storage/broker/tiered/uploader.ts',
    find: '[...runs, index])',
    replacement: '[...runs, index]).catch(() => undefined)',
  },
  {
    ...defaults,
    name: 'records of open transactions are uploaded',
    file: 'src/features/tiered-storage/broker/tiered/uploader.ts',
    find: 'const upTo = hosted.lastDecidedOffset()',
    replacement: 'const upTo = hosted.state.highWatermark()',
  },
  {
    ...defaults,
    name: 'remote reads use the aborted transactions of the local log',
    file: 'src/log/broker/handlers/fetch-reads.ts',
    find: 'aborted && isRemote ? read.aborted : aborted',
    replacement: 'aborted',
  },
  {
    ...defaults,
    name: 'a manifest is overwritten without checking its version',
    file: 'src/features/tiered-storage/broker/tiered/stored-partition.ts',
    find: 'const next = await bucket.swap(prefix + manifestName, encodeManifest(manifest), version)',
    replacement:
      "await bucket.put(prefix + manifestName, [encodeManifest(manifest)]); const next = 'any' as string | undefined",
  },
  {
    ...defaults,
    name: 'a leader that has not read the manifest reports the local start as the log start offset',
    file: 'src/features/tiered-storage/broker/tiered/tiered-partition.ts',
    find: 'return minOffset(this.#manifests.cached()?.start ?? offset(0), this.#hosted.log.startOffset())',
    replacement: 'return this.#hosted.log.startOffset()',
  },
  {
    ...defaults,
    name: 'the objects of failed uploads are never swept',
    file: 'src/features/tiered-storage/broker/tiered/tier-maintenance.ts',
    find: 'if (this.#runsUntilList-- <= 0) {',
    replacement: 'if (false) {',
  },
  {
    ...defaults,
    name: 'the CRC of a remote block is not checked',
    file: 'src/features/tiered-storage/core/tiered/object-index.ts',
    find: ' && crc32c(bytes) === block.crc',
    replacement: '',
  },
  {
    ...defaults,
    name: 'DeleteRecords does not update the manifest',
    file: 'src/log/broker/handlers/admin/delete-records.ts',
    find: 'const problem = await remote.deleteBefore(start, until.deadlineAtMs)',
    replacement: 'const problem = undefined as string | undefined',
  },
  {
    ...defaults,
    name: 'a restore drops the metadata of committed offsets',
    file: 'src/features/tiered-storage/restore/restore.ts',
    find: 'offset: at, metadata }',
    replacement: "offset: at, metadata: '' }",
  },
  {
    ...defaults,
    name: 'a restore keeps an offset beyond the end of the backup',
    file: 'src/features/tiered-storage/restore/restore.ts',
    find: 'restoredPosition(isFromStart === true ? range.start : committed, range)',
    replacement: 'offset(isFromStart === true ? range.start : committed)',
  },
]
