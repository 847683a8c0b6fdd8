/** Replaces data files of one branch of a table: to merge them, or to remove rows. */
import { present } from '../../../base/assert.ts'
import { type EncodedFile, type RowFilter } from '../core/rows/requests.ts'
import { type LiveFile, type Removal } from '../core/table/maintenance.ts'
import { sumFiles } from '../core/table/manifest.ts'
import { type Branch, currentSchema } from '../core/table/table-metadata.ts'
import { type TablePolicy } from '../core/table/table-policy.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type AddedFile, type FileChange } from './manifest-files.ts'
import { type OwnedTable } from './owned-table.ts'
import { encoderOf } from './row-encoding.ts'
import { type TableDeps } from './table-deps.ts'

const readConcurrency = 8

/** Every method needs an owned table, and commits at most once. */
export class FileRewriter {
  readonly #deps: TableDeps
  readonly #table: OwnedTable
  readonly #policy: TablePolicy
  readonly #branch: Branch

  constructor(deps: TableDeps, table: OwnedTable, policy: TablePolicy, branch: Branch) {
    this.#deps = deps
    this.#table = table
    this.#policy = policy
    this.#branch = branch
  }

  async merge(groups: readonly (readonly LiveFile[])[]): Promise<void> {
    const added: AddedFile[] = []
    for (const group of groups) added.push(await this.#upload(group, await this.#encode(group)))
    await this.#commit({ operation: 'replace', added, removed: groups.flat() })
  }

  /** Returns the number of removed rows, and the files that hold the other rows of the rewritten ones. */
  async remove(
    removals: readonly Removal[],
  ): Promise<{ readonly rowCount: number; readonly added: readonly AddedFile[] }> {
    const added: AddedFile[] = []
    const removed: LiveFile[] = []
    for (const { file, without } of removals) {
      const rest = without && (await this.#encode([file], without))
      if (rest?.rowCount === file.rowCount) continue
      removed.push(file)
      if (rest !== undefined && rest.rowCount > 0) added.push(await this.#upload([file], rest))
    }
    if (removed.length > 0)
      await this.#commit({ operation: added.length > 0 ? 'overwrite' : 'delete', added, removed })
    return { rowCount: sumFiles(removed).rowCount - sumFiles(added).rowCount, added }
  }

  async #encode(group: readonly LiveFile[], without?: RowFilter): Promise<EncodedFile> {
    const { partitionValue } = present(group[0], 'a file to rewrite')
    const files = await mapBounded(readConcurrency, group, async ({ path }) =>
      this.#table.store.read(path, (bytes) => bytes),
    )
    const schema = currentSchema(this.#table.branch(this.#branch))
    return encoderOf(this.#deps).merge({
      schema,
      files,
      partitionValue,
      ...(without && { without }),
    })
  }

  async #upload(group: readonly LiveFile[], file: EncodedFile): Promise<AddedFile> {
    const { partitioning, hasUntimed, version } = present(
      group.at(-1),
      'the newest file to rewrite',
    )
    const times = group.flatMap(({ appendedAtMs }) => appendedAtMs ?? [])
    const added = await this.#table.files.writeData(
      this.#table.branch(this.#branch),
      partitioning,
      file,
      times.length === 0 ? undefined : Math.max(...times),
    )
    return hasUntimed ? { ...added, version } : added
  }

  async #commit(change: Omit<FileChange, 'schema'>): Promise<void> {
    const metadata = this.#table.branch(this.#branch)
    const snapshot = await this.#table.files.writeSnapshot(metadata, {
      ...change,
      schema: currentSchema(metadata),
    })
    await this.#table.commit(this.#policy, { snapshot, branch: this.#branch })
    this.#deps.ports.telemetry.log('debug', 'table-maintained', {
      topic: metadata.topic,
      operation: change.operation,
      fileCount: change.removed.length,
    })
  }
}
