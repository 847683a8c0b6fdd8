/**
 * Carries out the plans of `core/iceberg/table/maintenance.ts`. It runs between the writer's commits, so it never
 * conflicts with one.
 */
import { present } from '../../base/assert.ts'
import { dynamicSetting } from '../../core/config/effective-config.ts'
import {
  findGarbage,
  type LiveFile,
  planExpiry,
  planMerges,
} from '../../core/iceberg/table/maintenance.ts'
import { type DataFile } from '../../core/iceberg/table/manifest.ts'
import { currentSchema, retainedSnapshots } from '../../core/iceberg/table/table-metadata.ts'
import { type TablePolicy } from '../../core/iceberg/table/table-policy.ts'
import { mapBounded } from '../runtime/semaphore.ts'
import { type FileChange } from './manifest-files.ts'
import { type OwnedTable } from './owned-table.ts'
import { encoderOf } from './row-encoding.ts'
import { type TableDeps } from './table-deps.ts'

const requestConcurrency = 8
/** The most files that one step deletes, so that the next commit is not late. */
const removalsPerStep = 500

export class TableMaintenance {
  readonly #deps: TableDeps
  readonly #table: OwnedTable
  /** When each unreferenced file was first seen, oldest first. A new writer starts the delay again. */
  readonly #garbage = new Map<string, number>()
  #checkedFenceCount = 1
  #listedAtMs = -Infinity

  constructor(deps: TableDeps, table: OwnedTable) {
    this.#deps = deps
    this.#table = table
  }

  /** Needs an owned table. Returns true if another step may have work to do at once. */
  async step(policy: TablePolicy): Promise<boolean> {
    const hasCommitted = await this.#rewrite(policy)
    await this.#markGarbage(policy)
    return (await this.#removeGarbage()) || hasCommitted
  }

  async #rewrite(policy: TablePolicy): Promise<boolean> {
    const { metadata } = this.#table.current()
    const files = await this.#table.files.liveFiles(metadata)
    const expired = planExpiry(files, { ...policy, wallMs: this.#deps.time.now().wallMs })
    if (expired.length > 0) {
      await this.#commit(policy, { operation: 'delete', added: [], removed: expired })
      return true
    }
    const fileBytes = this.#setting('iceberg.file.bytes')
    const groups = planMerges(files, { version: metadata.version, fileBytes })
    if (groups.length === 0) return false
    const added: DataFile[] = []
    for (const group of groups) added.push(await this.#merge(group))
    await this.#commit(policy, { operation: 'replace', added, removed: groups.flat() })
    return true
  }

  async #merge(group: readonly LiveFile[]): Promise<DataFile> {
    const { metadata } = this.#table.current()
    const { partitioning, partitionValue } = present(group[0], 'a file to merge')
    const files = await mapBounded(requestConcurrency, group, async ({ path }) =>
      this.#table.store.read(path, (bytes) => bytes),
    )
    const merged = await encoderOf(this.#deps).merge({
      schema: currentSchema(metadata),
      files,
      partitionValue,
    })
    return this.#table.files.writeData(metadata, partitioning, merged)
  }

  async #commit(policy: TablePolicy, change: Omit<FileChange, 'schema'>): Promise<void> {
    const { metadata } = this.#table.current()
    const snapshot = await this.#table.files.writeSnapshot(metadata, {
      ...change,
      schema: currentSchema(metadata),
    })
    await this.#table.commit(policy, { snapshot })
    this.#deps.ports.telemetry.log('debug', 'table-maintained', {
      topic: metadata.topic,
      operation: change.operation,
      fileCount: change.removed.length,
    })
  }

  async #markGarbage(policy: TablePolicy): Promise<void> {
    const { ports, time } = this.#deps
    if (ports.clock.nowMs() - this.#listedAtMs < this.#setting('iceberg.file.delete.delay.ms') / 2)
      return
    const { snapshots } = this.#table.current().metadata
    const retained = retainedSnapshots(snapshots, { policy, wallMs: time.now().wallMs })
    if (retained.length < snapshots.length) await this.#table.commit(policy, {})
    const current = this.#table.current()
    const referenced = await this.#table.files.referenced(current)
    const garbage = findGarbage(await this.#table.store.list(), {
      version: current.version,
      referenced,
    })
    const nowMs = ports.clock.nowMs()
    for (const path of garbage) if (!this.#garbage.has(path)) this.#garbage.set(path, nowMs)
    this.#listedAtMs = nowMs
  }

  /** The writer also fences when the warehouse has returned to another state, which may still reference the garbage. */
  async #recheckGarbage(): Promise<void> {
    const fenceCount = this.#table.fenceCount()
    if (fenceCount !== this.#checkedFenceCount && this.#garbage.size > 0)
      for (const path of await this.#table.files.referenced(this.#table.current()))
        this.#garbage.delete(path)
    this.#checkedFenceCount = fenceCount
  }

  async #removeGarbage(): Promise<boolean> {
    await this.#recheckGarbage()
    const seenBeforeMs =
      this.#deps.ports.clock.nowMs() - this.#setting('iceberg.file.delete.delay.ms')
    const due: string[] = []
    for (const [path, seenAtMs] of this.#garbage) {
      if (seenAtMs > seenBeforeMs || due.length === removalsPerStep) break
      due.push(path)
    }
    await mapBounded(requestConcurrency, due, async (path) => {
      await this.#table.store.remove(path)
      this.#garbage.delete(path)
    })
    return due.length === removalsPerStep
  }

  #setting(key: 'iceberg.file.bytes' | 'iceberg.file.delete.delay.ms'): number {
    return dynamicSetting(this.#deps.metadata.current(), this.#deps.nodeConfig, key)
  }
}
