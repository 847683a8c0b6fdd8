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
import { decideEach, describeTickets, type FollowUpContext, lookupTimeoutMs } from './follow-up.ts'

interface Progress {
  /** In ascending order. None if the topic was deleted. */
  readonly unfinished: readonly JobRange[]
  readonly purgedEnd: number
}

const pauseMs = 2000
const rowCountMax = 50
const endOfLog = offset(Number.MAX_SAFE_INTEGER)

export class TicketWatcher {
  readonly #context: FollowUpContext

  constructor(context: FollowUpContext) {
    this.#context = context
  }

  readonly pass = async (): Promise<boolean> => {
    const { deps, rows, signal } = this.#context
    if (!(await rows.has('w', ''))) return false
    await sleep(longTermOf(deps.ports.clock), pauseMs, signal)
    for (let from = ''; !signal.aborted;) {
      const [name] = await rows.names('w', { from }, 1)
      if (name === undefined) break
      const prefix = name.slice(0, name.lastIndexOf(' ') + 1)
      const first = rows.get('w', name)
      const progress = first && (await this.#progressOf(first))
      if (progress !== undefined) await this.#checkPartition(prefix, name, progress)
      from = `${prefix}~`
    }
    return true
  }

  /** Undefined if the share coordinator does not respond. */
  async #progressOf(row: WatchRow): Promise<Progress | undefined> {
    const { metadata, readJobs, ports } = this.#context.deps
    const at = currentPosition(metadata.current(), row.topic, row)
    if (at === undefined) return { unfinished: [], purgedEnd: 0 }
    const unfinishedBefore = [{ partition: at.partition, offset: endOfLog }]
    const request = { groupId: queueOf(row.topic), topicId: at.topicId, jobs: [], unfinishedBefore }
    const read = await readJobs(request, ports.clock.nowMs() + lookupTimeoutMs)
    const { unfinished, purgedEnd = 0 } = read.ok ? read.value : {}
    return (
      unfinished && {
        unfinished: unfinished.toSorted((one, other) => one.first - other.first),
        purgedEnd,
      }
    )
  }

  async #checkPartition(
    prefix: string,
    firstName: string,
    { unfinished, purgedEnd }: Progress,
  ): Promise<void> {
    const { rows, signal } = this.#context
    const isFinished = (at: number): boolean => rangeWith(unfinished, at) === undefined
    const undelivered = unfinished.at(-1)?.first ?? Infinity
    for (let from = firstName; !signal.aborted;) {
      const page = await rows.page('w', { prefix, from }, rowCountMax)
      const due = page.filter(({ row }) => row.tickets.some(([at]) => isFinished(at)))
      // These come first, because a reported one then leaves its watch.
      for (const { row } of due) {
        const purged = row.tickets.filter(([at]) => at < purgedEnd && isFinished(at))
        if (!(await this.#observe(row, purged))) return
      }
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
    const suspects: { readonly row: WatchRow; readonly tickets: WatchRow['tickets'] }[] = []
    const isPruned = await decideEach(this.#context, watches, (graph, { name, row }) => {
      const tickets = graph.prune(name, isFinished)
      if (tickets.length > 0) suspects.push({ row, tickets })
    })
    if (!isPruned) return false
    for (const { row, tickets } of suspects) if (!(await this.#observe(row, tickets))) return false
    return true
  }

  async #observe(
    { topic, topicId, partition }: WatchRow,
    tickets: WatchRow['tickets'],
  ): Promise<boolean> {
    const context = this.#context
    const stored = tickets.map(([at, ref]) => ({
      ref,
      ticket: { topic, topicId, partition, offset: offset(at) },
    }))
    const image = context.deps.metadata.current()
    const current = stored.flatMap(({ ticket }) => currentPosition(image, topic, ticket) ?? [])
    const seen = await describeTickets(context, topic, current)
    if (seen === undefined) return false
    return decideEach(context, stored, (graph, { ref, ticket }) => {
      graph.observe(ref, ticket, seen.get(ticket.offset))
    })
  }
}
