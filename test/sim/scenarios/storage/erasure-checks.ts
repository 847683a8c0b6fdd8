/** Runs erasure passes beside the storage actors, and searches the raw files for records that no log has any more. */
import { compareBytes } from '../../../../src/base/bytes.ts'
import {
  batchHeaderBytes,
  completeBatchBytes,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { type LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { batchesOf, bodiesAreValid } from '../../../../src/log/storage/log/run.ts'
import { readAll, type StorageFixture } from './storage-fixture.ts'

const magicAt = 16
/** The log ID in the header of a segment file, which is 0 if the file is shared. */
const owner = { from: 44, to: 48 } as const

/** Keeps the batch that spans a log start offset whole, because the model compares bytes. */
export async function eraseWholeBatches(directory: LogDirectory): Promise<readonly string[]> {
  return directory.eraser().erase({ trimBatch: async (batch) => Promise.resolve(batch) })
}

/**
 * Erases an idle directory, and describes a batch that remains in a journal or a shared file although no log returns it.
 * Dedicated files are not searched, because they keep truncated batches.
 */
export async function checkErasure(
  fixture: StorageFixture,
  directory: LogDirectory,
): Promise<string | undefined> {
  await directory.removeStrays()
  const [problem] = await eraseWholeBatches(directory)
  if (problem !== undefined) return `erasure is incomplete: ${problem}`
  const { journals, segments } = fixture.rawContents()
  const live: Uint8Array[] = []
  for (const log of directory.logs()) live.push(...(await readAll(log)).flatMap(batchesOf))
  const shared = [...segments].filter(([, bytes]) =>
    bytes.subarray(owner.from, owner.to).every((byte) => byte === 0),
  )
  for (const [name, bytes] of [...journals, ...shared])
    for (let at = bytes.indexOf(2, magicAt); at >= 0; at = bytes.indexOf(2, at + 1)) {
      const start = at - magicAt
      const batch = bytes.subarray(start, start + (completeBatchBytes(bytes, start) ?? 0))
      if (batch.length <= batchHeaderBytes || !bodiesAreValid(batch)) continue
      if (!live.some((each) => compareBytes(each, batch) === 0))
        return `file ${name} has a deleted batch at ${start} after erasure`
    }
  return undefined
}
