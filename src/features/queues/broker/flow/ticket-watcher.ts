/**
 * Finds the tickets that have left their queue without a report to their flow: by a purge, a reset of offsets, the
 * deletion of the topic, or a worker that knows no flows. Their parents would otherwise wait forever. One request per
 * partition returns its unfinished offsets, so the cost does not grow with the backlog.
 */
import { offset } from '../../../../base/id.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type JobRange } from '../../core/api/jobs.ts'
import { type WatchRow } from '../../core/flow/flow-rows.ts'
import { currentPosition } from '../../core/flow/flow-views.ts'
import { rangeWith } from '../../core/coordinator/evicted-backoffs.ts'
import {
  decideEach,
  describeTickets,
  type FollowUpContext,
  lookupTimeoutMs,
  Passes,
} from './follow-up.ts'

const pauseMs = 2000
const rowCountMax = 50
const endOfLog = offset(Number.MAX_SAFE_INTEGER)

export class TicketWatcher {
  readonly #context: FollowUpContext
  readonly #passes: Passes

  constructor(context: FollowUpContext) {
    this.#context = context
    this.#passes = new Passes(context, async () => this.#pass())
  }

  wake(): void {
    this.#passes.wake()
  }

  async #pass(): Promise<boolean> {
    const { deps, rows, signal } = this.#context
    if (!(await rows.has('w', ''))) return false
    await sleep(longTermOf(deps.ports.clock), pauseMs, signal)
    for (let from = ''; !signal.aborted;) {
      const [name] = await rows.names('w', { from }, 1)
      if (name === undefined) break
      const prefix = name.slice(0, name.lastIndexOf(' ') + 1)
      const first = rows.get('w', name)
      const unfinished = first && (await this.#unfinished(first))
      if (unfinished !== undefined) await this.#checkPartition(prefix, name, unfinished)
      from = `${prefix}~`
    }
    return true
  }

  /** In ascending order. None if the topic was deleted, and undefined if the share coordinator does not respond. */
  async #unfinished(row: WatchRow): Promise<readonly JobRange[] | undefined> {
    const { metadata, readJobs, ports } = this.#context.deps
    const at = currentPosition(metadata.current(), row.topic, row)
    if (at === undefined) return []
    const unfinishedBefore = [{ partition: at.partition, offset: endOfLog }]
    const request = { groupId: queueOf(row.topic), topicId: at.topicId, jobs: [], unfinishedBefore }
    const read = await readJobs(request, ports.clock.nowMs() + lookupTimeoutMs)
    return read.ok
      ? read.value.unfinished?.toSorted((one, other) => one.first - other.first)
      : undefined
  }

  async #checkPartition(
    prefix: string,
    firstName: string,
    unfinished: readonly JobRange[],
  ): Promise<void> {
    const { rows, signal } = this.#context
    const isFinished = (at: number): boolean => rangeWith(unfinished, at) === undefined
    const undelivered = unfinished.at(-1)?.first ?? Infinity
    for (let from = firstName; !signal.aborted;) {
      const names = await rows.names('w', { prefix, from }, rowCountMax)
      const page = names.flatMap((name) => {
        const row = rows.get('w', name)
        return row === undefined ? [] : { name, row }
      })
      const due = page.filter(({ row }) => row.tickets.some(([at]) => isFinished(at)))
      if (!(await this.#resolve(due, isFinished))) return
      const last = page.at(-1)
      if (last === undefined || last.row.offset >= undelivered) return
      from = `${last.name}\0`
    }
  }

  /** Returns false if it must be tried again later. */
  async #resolve(
    watches: readonly { readonly name: string; readonly row: WatchRow }[],
    isFinished: (at: number) => boolean,
  ): Promise<boolean> {
    const context = this.#context
    const suspects: { readonly row: WatchRow; readonly tickets: WatchRow['tickets'] }[] = []
    const isPruned = await decideEach(context, watches, (graph, { name, row }) => {
      const tickets = graph.prune(name, isFinished)
      if (tickets.length > 0) suspects.push({ row, tickets })
    })
    if (!isPruned) return false
    for (const { row, tickets } of suspects) {
      const stored = tickets.map(([at, ref]) => ({ ref, position: { ...row, offset: offset(at) } }))
      const image = context.deps.metadata.current()
      const current = stored.flatMap(
        ({ position }) => currentPosition(image, row.topic, position) ?? [],
      )
      const seen = await describeTickets(context, row.topic, current)
      if (seen === undefined) return false
      const byOffset = new Map(seen.map((job) => [job.offset, job]))
      const isObserved = await decideEach(context, stored, (graph, { ref, position }) => {
        graph.observe(ref, position, byOffset.get(position.offset))
      })
      if (!isObserved) return false
    }
    return true
  }
}
