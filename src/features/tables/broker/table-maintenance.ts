/**
 * Carries out the plans of `features/tables/core/table/maintenance.ts`. It runs between the writer's commits, so it never
 * conflicts with one.
 */
import { dynamicSetting } from '../../../config/effective-config.ts'
import { findGarbage, planExpiry, planMerges } from '../core/table/maintenance.ts'
import { type Branch, branchesOf, retainedSnapshots } from '../core/table/table-metadata.ts'
import { type TablePolicy } from '../core/table/table-policy.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { FileRewriter } from './file-rewriter.ts'
import { type OwnedTable } from './owned-table.ts'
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
  #listedVersion: number | undefined

  constructor(deps: TableDeps, table: OwnedTable) {
    this.#deps = deps
    this.#table = table
  }

  /** Needs an owned table. Returns true if another step may have work to do at once. */
  async step(policy: TablePolicy, { merges } = { merges: true }): Promise<boolean> {
    let hasCommitted = false
    for (const branch of branchesOf(this.#table.current().metadata))
      if (await this.#rewrite(policy, branch, merges && branch === 'written')) hasCommitted = true
    await this.#markGarbage(policy)
    return (await this.#removeGarbage()) || hasCommitted
  }

  /** After a step: whether files await their deletion. */
  hasGarbage(): boolean {
    return this.#garbage.size > 0 || this.#listedVersion !== this.#table.current().version
  }

  async #rewrite(policy: TablePolicy, branch: Branch, merges: boolean): Promise<boolean> {
    const { metadata } = this.#table.current()
    const rewriter = new FileRewriter(this.#deps, this.#table, policy, branch)
    const files = await this.#table.files.liveFiles(this.#table.branch(branch))
    const expired = planExpiry(files, metadata, { ...policy, wallMs: this.#deps.time.now().wallMs })
    if (expired.length > 0)
      return (
        (await this.#table.hasLatestLimits(policy)) && (await rewriter.remove(expired)).rowCount > 0
      )
    const groups = merges
      ? planMerges(files, { ...metadata, fileBytes: this.#setting('iceberg.file.bytes') })
      : []
    if (groups.length > 0) await rewriter.merge(groups)
    return groups.length > 0
  }

  async #markGarbage(policy: TablePolicy): Promise<void> {
    const { ports, time } = this.#deps
    if (ports.clock.nowMs() - this.#listedAtMs < this.#setting('iceberg.file.delete.delay.ms') / 2)
      return
    const { snapshots } = this.#table.current().metadata
    const retained = retainedSnapshots(snapshots, { policy, wallMs: time.now().wallMs })
    if (retained.length < snapshots.length && (await this.#table.hasLatestLimits(policy)))
      await this.#table.commit(policy, { branch: 'served' })
    const current = this.#table.current()
    const referenced = await this.#table.files.referenced(current)
    const garbage = findGarbage(await this.#table.store.list(), {
      version: current.version,
      referenced,
    })
    const nowMs = ports.clock.nowMs()
    for (const path of garbage) if (!this.#garbage.has(path)) this.#garbage.set(path, nowMs)
    this.#listedAtMs = nowMs
    this.#listedVersion = current.version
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
