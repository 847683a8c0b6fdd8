/**
 * Erases rows from a table: it rewrites the files that have them, expires the snapshots that still do, and deletes the
 * unreferenced files without the usual delay. It works in steps, between which the writer commits. It can be repeated.
 */
import { counted } from '../../../base/counted.ts'
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import { type RowFilter } from '../core/rows/requests.ts'
import { findGarbage, firstRewrites } from '../core/table/maintenance.ts'
import { branchesOf } from '../core/table/table-metadata.ts'
import { type TablePolicy } from '../core/table/table-policy.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { FileRewriter } from './file-rewriter.ts'
import { type OwnedTable } from './owned-table.ts'
import { type TableDeps } from './table-deps.ts'

export type CommandOutcome = Outcome<Apis['alter-table']['response']>

/** Returns true once the erasure is complete. */
type Step = (table: OwnedTable, policy: TablePolicy) => Promise<boolean>

interface Erasure {
  readonly rows: RowFilter
  readonly deadlineAtMs: number
  /** Runs a step on the owned table, while nothing else uses it. */
  readonly inTurn: (step: Step) => Promise<boolean>
}

const removeConcurrency = 16

/** Rejects with a fault that `reasonOf` accepts. */
export async function eraseRows(
  deps: TableDeps,
  { rows, deadlineAtMs, inTurn }: Erasure,
): Promise<CommandOutcome> {
  const cleanPaths = new Set<string>()
  let erasedRowCount = 0
  const step: Step = async (table, policy) => {
    const branches = branchesOf(table.current().metadata)
    for (const branch of branches) {
      const unchecked = (await table.files.liveFiles(table.branch(branch))).filter(
        ({ path }) => !cleanPaths.has(path),
      )
      const files = firstRewrites(unchecked)
      const rewriter = new FileRewriter(deps, table, policy, branch)
      const { rowCount, added } = await rewriter.remove(
        files.map((file) => ({ file, without: rows })),
      )
      if (branch === branches.at(-1)) erasedRowCount += rowCount
      for (const { path } of [...files, ...added]) cleanPaths.add(path)
      if (files.length < unchecked.length) return false
    }
    await table.commit(policy, { branch: 'served', forgetsRemovedRows: true })
    await removeGarbage(table)
    deps.ports.telemetry.log('info', 'table-altered', {
      topic: table.branch().topic,
      action: 'erase',
    })
    return true
  }
  while (deps.ports.clock.nowMs() < deadlineAtMs)
    if (await inTurn(step)) return { ok: true, value: { isChanged: true, erasedRowCount } }
  return reject(
    'REQUEST_TIMED_OUT',
    `The erasure is incomplete after ${counted(erasedRowCount, 'row')}. Repeat it with a longer timeout.`,
  )
}

/** Metadata files hold no rows, and a broker may be about to read one. */
async function removeGarbage(table: OwnedTable): Promise<void> {
  const current = table.current()
  const referenced = await table.files.referenced(current)
  const garbage = findGarbage(await table.store.list(), { version: current.version, referenced })
  await mapBounded(
    removeConcurrency,
    garbage.filter((path) => !path.endsWith('.json')),
    async (path) => table.store.remove(path),
  )
}
