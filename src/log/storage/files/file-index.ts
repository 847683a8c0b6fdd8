/**
 * Finds the live extents of a shared file by reading only that file's rows. The result is complete if the extents add
 * up to the file's live bytes. Otherwise rows are missing, and one scan of the table lists
 * the contents of all such files.
 */
import { mapBounded } from '../../../runtime/semaphore.ts'
import { decodeExtent, type Extent } from '../table/extent.ts'
import { decodeContentsRow } from '../table/rows.ts'
import { extentKey, idOf, rangeOfContents, rangeOfKind } from '../table/keys.ts'
import { allRows, pagesOf } from '../table/scan-rows.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { type SharedSpace } from './shared-space.ts'
import { type LogExtent } from './shared-tally.ts'

interface FileIndexDeps extends TableDeps {
  readonly shared: SharedSpace
}

export interface FileContents {
  /** In file order. */
  readonly extents: readonly LogExtent[]
  readonly bytes: number
  /** True if no durable row refers to any other byte of the file. */
  readonly isComplete: boolean
}

const concurrentGetsMax = 2
/** Each further attempt follows a deletion in the same file. */
const attemptsMax = 8
const listedPerBatch = 2048

export class FileIndex {
  readonly #deps: FileIndexDeps
  /** The files for which a scan of the table has not helped. */
  readonly #scanned = new Set<number>()

  constructor(deps: FileIndexDeps) {
    this.#deps = deps
  }

  /** The file must be sealed, so that its extents can only become fewer. */
  async contentsOf(fileId: number): Promise<FileContents> {
    const { shared, table } = this.#deps
    for (let attempt = 1; ; attempt++) {
      const liveBytes = shared.liveBytesOf(fileId)
      await table.flush() // The count changes before its batch is written.
      const extents = await this.#listedExtents(fileId)
      const bytes = extents.reduce((sum, { extent }) => sum + extent.length, 0)
      const isComplete = bytes === liveBytes
      if (isComplete) this.#scanned.delete(fileId)
      if (isComplete || attempt === attemptsMax) return { extents, bytes, isComplete }
      if (liveBytes !== shared.liveBytesOf(fileId)) continue
      if (this.#scanned.has(fileId)) return { extents, bytes, isComplete }
      await this.#listContents(new Set([fileId, ...shared.unverifiedFiles()]))
      this.#scanned.add(fileId)
    }
  }

  async #listedExtents(fileId: number): Promise<readonly LogExtent[]> {
    const { store } = this.#deps.table
    const rows = await allRows(store, rangeOfContents(fileId))
    const refs = rows.flatMap((row) => decodeContentsRow(row) ?? [])
    const byPosition = new Map<number, LogExtent>()
    await mapBounded(concurrentGetsMax, refs, async ({ logId, lastOffset }) => {
      const key = extentKey('extent', logId, lastOffset)
      const value = await store.get(key)
      const extent: Extent | undefined = value && decodeExtent({ key, value })
      if (extent?.fileId === fileId) byPosition.set(extent.position, { logId, extent })
    })
    return [...byPosition.values()].sort((a, b) => a.extent.position - b.extent.position)
  }

  async #listContents(fileIds: ReadonlySet<number>): Promise<void> {
    const { table, guard } = this.#deps
    const listed: LogExtent[] = []
    const write = async (): Promise<void> => {
      table.enqueue({ rows: [], listed: listed.splice(0) })
      await table.flush()
    }
    for await (const page of pagesOf(table.store, rangeOfKind('extent'))) {
      guard.assertWritable()
      for (const row of page) {
        const extent = decodeExtent(row)
        if (extent !== undefined && fileIds.has(extent.fileId))
          listed.push({ logId: idOf(row.key), extent })
      }
      if (listed.length >= listedPerBatch) await write()
    }
    await write()
  }
}
