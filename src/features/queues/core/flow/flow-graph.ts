/**
 * The transitions of the flows in one round of a `__scheduled` leader. A change of a job updates its ancestors at once.
 * It reaches its descendants through a cursor, in as many rounds as they need. `flow-changes.ts` validates the requests,
 * and `README.md` lists the invariants.
 */
import { assert, present } from '../../../../base/assert.ts'
import { offset, partitionIndex } from '../../../../base/id.ts'
import { partitionOfKey } from '../../../../client/core/murmur2.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { withJobIdHeader } from '../../../../protocol/core/record/job-id-header.ts'
import { type FlowJobState, type TicketPosition } from '../api/flows.ts'
import { type JobDescription } from '../api/jobs.ts'
import { decodeEntry, type Entry, ticketMark, ticketOf } from '../schedule/entry.ts'
import { deduplicationKey } from '../schedule/records.ts'
import { scheduleIdOf } from '../api/scheduled.ts'
import {
  type Round,
  type StoredEntry,
  type FlowHooks,
  type TicketOutcome,
} from '../schedule/round.ts'
import { windowMsOf } from '../settings/stored-definition.ts'
import { groupOf, indexOf, isAdopted, jobIdAt, refAt, refOf, ticketHeader } from './flow-ids.ts'
import {
  type DiscardRow,
  expiryName,
  type GroupRow,
  type JobEnd,
  type JobRow,
  lastPartOf,
  listName,
  positionName,
  type RowState,
  type Wait,
  type WatchRow,
} from './flow-rows.ts'
import { type FlowTable } from './flow-table.ts'
import { incarnationOf, isReplaced, listedQueue } from './queue-incarnations.ts'

/** What a round leaves for the leader to follow up. */
export interface FollowUps {
  hasTasks: boolean
  hasDiscards: boolean
  hasWatches: boolean
  /** The earliest new `x` row. */
  expiry: string | undefined
}

const dayMs = 86_400_000
/** A finished flow outlasts every repetition of the request that added it. */
const retentionMsMin = 300_000

export class FlowGraph implements FlowHooks {
  readonly round: Round
  readonly table: FlowTable
  /** The partition of `__scheduled`. */
  readonly partition: number
  readonly followUps: FollowUps = {
    hasTasks: false,
    hasDiscards: false,
    hasWatches: false,
    expiry: undefined,
  }
  /** The flows that have got a task or a discard in this round. */
  readonly busyFlows = new Set<string>()
  /** The share of the round that the current kind of work may fill. */
  loadMax = 1
  /** The records of the jobs that this round has added, which saves decoding them for their tickets. */
  readonly addedEntries = new Map<string, Entry>()
  readonly #tickets: { readonly entry: Entry; readonly ref: string; readonly run: number }[] = []
  readonly #watches = new Map<string, WatchRow & { tickets: [number, string][] }>()

  constructor(round: Round, table: FlowTable, partition: number) {
    this.round = round
    this.table = table
    this.partition = partition
  }

  isFull(): boolean {
    return this.table.load >= this.loadMax
  }

  /** Adds the rows and the tickets to the round. */
  finish(): void {
    for (const row of this.#watches.values()) this.table.put('w', positionName(row), row)
    for (const { entry, ref, run } of this.#tickets)
      if (this.#queuedJob(ref, run) !== undefined)
        this.round.add(
          entry,
          entry.name === undefined ? undefined : deduplicationKey(entry.topicId, entry.name),
        )
    this.table.finish(this.round.records)
  }

  /** Starts a job whose ancestors wait for it, or restarts one that has failed. */
  start(ref: string, job: JobRow): void {
    const { children } = job
    const isRetry = job.state === 'dead' || job.state === 'cancelled'
    job.end = job.atMs = undefined
    if (isRetry && this.#isOfDeletedQueue(ref, job)) {
      this.#list(ref, job, -1)
      job.incarnation = incarnationOf(this.round.validator.image, queueOf(job.topic))
      this.#list(ref, job, 1)
    }
    if (children === undefined) {
      this.#release(ref, job)
      return
    }
    children.cursor = 0
    children.isRetrying = isRetry ? true : undefined
    this.#move(ref, job, 'waiting')
    this.#visitChildren(ref, job)
  }

  complete(ref: string, job: JobRow, end: JobEnd | undefined, retentionMs = dayMs): void {
    this.#end(ref, job, 'completed', end)
    if (job.parent === undefined) this.#endFlow(ref, retentionMs)
  }

  fail(ref: string, job: JobRow, end: JobEnd): void {
    this.#end(ref, job, 'dead', end)
    // A dead flow stays until it is retried or cancelled, but nobody can find that of a deleted queue.
    if (job.parent === undefined) this.expireIn(groupOf(ref), dayMs)
    // The flow continues without an optional job, so its descendants have no purpose.
    if (job.isOptional === true) this.#stopChildren(ref, job)
  }

  /** Cancels a job that is unfinished or dead, and its descendants. */
  cancel(ref: string, job: JobRow, releasesWindow?: boolean): void {
    const state = publicStateOf(job)
    assert(state !== 'completed' && state !== 'cancelled', 'a finished job was cancelled')
    if (job.state === 'queued') this.#takeBack(ref, job)
    // A retry of its parent must not run it early.
    if (state === 'scheduled') job.delay = { kind: 'at', ms: job.atMs ?? 0 }
    this.#end(ref, job, 'cancelled', { ...job.end, cancelledIn: state, releasesWindow })
    // Only the flow knows that the job has freed its deduplication ID, so it must outlast the window.
    const windowMs = isAdopted(ref) ? windowMsOf(this.round.validator.image, job.topic) : 0
    if (job.parent === undefined) this.#endFlow(ref, Math.max(dayMs, windowMs))
    this.#stopChildren(ref, job)
  }

  /** Returns a finished root to step 0. It keeps its run, so that its earlier tickets stay stale. */
  reopen(ref: string, job: JobRow): void {
    const root = present(this.table.get('g', groupOf(ref)), 'the group of a root')
    for (const { group } of job.waits ?? []) this.expireIn(group, 0)
    job.waits = job.end = job.atMs = job.bytes = undefined
    root.flowJobCount = 1
    this.chargeFlow(root, 1)
    this.expireIn(groupOf(ref), undefined)
  }

  /** Replaces the delayed ticket of a job with one that is due. Returns false if it is being delivered. */
  endDelay(ref: string, job: JobRow): boolean {
    if (!this.#withdraw(ref, job)) return false
    this.#release(ref, job)
    return true
  }

  /** Makes a running job wait for the top level of a sealed group, once its ticket has left the queue. */
  suspend(ref: string, job: JobRow, wait: Wait, position: TicketPosition): void {
    job.waits = [...(job.waits ?? []), wait]
    job.children = { undoneCount: wait.count, failedCount: 0 }
    job.position = position
    this.#move(ref, job, 'suspending')
    this.#discard(ref, { ...position, topic: job.topic, ref })
  }

  /** Ends a discard. `seen` is what the share coordinator has said since about the ticket of a suspending job. */
  discarded(name: string, seen: JobDescription | undefined): void {
    const row = this.table.get('d', name)
    this.table.put('d', name, undefined)
    const job = row?.ref === undefined ? undefined : this.table.get('j', row.ref)
    if (row?.ref === undefined || job?.state !== 'suspending' || !isAt(job, row)) return
    const { ref, ...ticket } = row
    if (seen?.state !== 'cancelled' && seen?.state !== 'completed' && seen?.state !== 'dead') {
      this.start(ref, job)
      return
    }
    // The ticket was cancelled or ended in another way first. A plain job then stays one.
    this.cancel(ref, job)
    if (isAdopted(ref) && job.run === 0) this.expireIn(groupOf(ref), 0)
    else this.#discard(ref, ticket)
  }

  /** Drops the finished tickets from a watch. Returns those whose jobs are still queued, which stay in it. */
  prune(name: string, isFinished: (at: number) => boolean): WatchRow['tickets'] {
    const row = this.table.get('w', name)
    if (row === undefined) return []
    const tickets = row.tickets.filter(
      ([at, ref]) =>
        !isFinished(at) || this.#jobAt(ref, { ...row, offset: offset(at) }) !== undefined,
    )
    if (tickets.length < row.tickets.length)
      this.table.put('w', name, tickets.length === 0 ? undefined : { ...row, tickets })
    return tickets.filter(([at]) => isFinished(at))
  }

  /** Ends a job whose ticket has left its queue without a report. Without `seen`, its topic was deleted. */
  observe(ref: string, ticket: DiscardRow, seen: JobDescription | undefined): void {
    const job = this.#jobAt(ref, ticket)
    // A purge has overtaken the acknowledgement of a run whose end is reported. A suspension has its own discard.
    if (job === undefined && seen?.state === 'cancelled' && !this.hasDiscard(ref, ticket))
      this.#discard(ref, ticket)
    if (job === undefined) return
    const { state, attempts, lastError, result, successor, isInferred } = seen ?? {}
    // A record that was deleted before it ran also looks completed.
    const isLost =
      state === 'completed' ? isInferred === true : state === 'unknown' && successor === undefined
    if (state === 'completed' && !isLost) {
      job.bytes = result
      this.table.charge(result?.length)
      this.complete(ref, job, { attempts })
    } else if (state === 'cancelled') this.cancel(ref, job)
    else if (state === undefined)
      this.fail(ref, job, { error: `the topic ${job.topic} was deleted` })
    else if (state === 'dead' || isLost) {
      const lost = `its record left ${job.topic} without an outcome, as after a deletion of records or a reset of offsets`
      this.fail(ref, job, { attempts, error: lastError ?? lost })
    }
  }

  /** Continues the work that an earlier round has left. */
  runTask(name: string): void {
    const ref = lastPartOf(name)
    const job = this.table.get('j', ref)
    if (job?.state === 'ready' && this.#awaitsClock(job)) return
    this.table.put('t', name, undefined)
    if (job?.state === 'ready') this.#release(ref, job)
    else if (job?.children?.cursor !== undefined) this.#visitChildren(ref, job)
  }

  /** Sets or, without `ms`, removes the time at which a group expires. */
  expireIn(id: string, ms: number | undefined): void {
    const group = this.table.get('g', id)
    if (group === undefined) return
    if (group.expiresAtMs !== undefined)
      this.table.put('x', expiryName(group.expiresAtMs, id), undefined)
    group.expiresAtMs = ms === undefined ? undefined : this.round.now.timeOfDayMs + ms
    this.table.put('g', id, group)
    if (group.expiresAtMs === undefined) return
    const name = expiryName(group.expiresAtMs, id)
    this.table.put('x', name, {})
    if (name < (this.followUps.expiry ?? '~')) this.followUps.expiry = name
  }

  /** Deletes a group that is due, or as much of it as fits in the round. */
  expire(name: string): void {
    const id = lastPartOf(name)
    const group = this.table.get('g', id)
    if (group === undefined || expiryName(group.expiresAtMs ?? 0, id) !== name) {
      this.table.put('x', name, undefined)
      return
    }
    if (group.flowJobCount !== undefined) {
      this.#checkDeadFlow(id)
      return
    }
    group.isDeleting = true
    for (; group.jobCount > 0 && !this.isFull(); group.jobCount--)
      this.#delete(refAt(id, group.jobCount - 1))
    this.table.put('g', id, group.jobCount > 0 ? group : undefined)
    if (group.jobCount === 0) this.table.put('x', name, undefined)
  }

  /** Counts the jobs of an unfinished flow against the share of its sender. */
  chargeFlow(root: GroupRow, count: number): void {
    for (const [kind, name] of [
      ['p', root.principal],
      ['q', ''],
    ] as const) {
      const sum = (this.table.get(kind, name)?.count ?? 0) + count
      this.table.put(kind, name, sum > 0 ? { count: sum } : undefined)
    }
  }

  flowStateOf({ id, entry }: StoredEntry): 'open' | 'ended' | undefined {
    const ref = refOf(queueOf(entry.topic), scheduleIdOf(this.partition, id))
    const root = this.table.get('g', groupOf(ref))
    return root && (root.flowJobCount === undefined ? 'ended' : 'open')
  }

  /** Records in the group of a new job which incarnation of its queue it belongs to. The caller must `put` the group. */
  noteIncarnation(ref: string, job: JobRow): void {
    if (this.#incarnationOf(ref, job) !== undefined) return
    const group = present(this.table.get('g', groupOf(ref)), 'the group of a new job')
    const queue = queueOf(job.topic)
    const incarnation = incarnationOf(this.round.validator.image, queue)
    if (incarnation !== undefined)
      group.incarnations = [...(group.incarnations ?? []), listedQueue(queue, incarnation)]
  }

  hasDiscard(ref: string, position: TicketPosition): boolean {
    return this.table.get('d', `${this.flowOf(ref)} ${positionName(position)}`) !== undefined
  }

  flowOf(ref: string): string {
    return this.table.get('g', groupOf(ref))?.flow ?? ''
  }

  isStale(entry: Entry): boolean {
    const { ref, run } = ticketOf(entry)
    return this.#queuedJob(ref, run) === undefined
  }

  ended(entry: Entry, outcome: TicketOutcome): void {
    const { ref, run } = ticketOf(entry)
    const job = this.#queuedJob(ref, run)
    if (outcome.outcome === 'delivered') {
      if (outcome.offset === undefined) return
      const { topic, topicId, partition } = entry
      this.#delivered(ref, run, { topic, topicId, partition, offset: outcome.offset })
    } else if (job !== undefined && outcome.outcome === 'dead')
      this.fail(ref, job, { error: outcome.reason })
    else if (job !== undefined) this.cancel(ref, job)
  }

  #delivered(ref: string, run: number, ticket: DiscardRow): void {
    const { topicId, partition, offset: at } = ticket
    const job = this.table.get('j', ref)
    if (job?.run !== run || job.state === 'cancelled' || job.state === 'ready')
      this.#discard(ref, ticket)
    // Otherwise a worker has been faster than this round.
    if (job?.run !== run || job.state !== 'queued') return
    job.position = { topicId, partition, offset: at }
    job.atMs = undefined
    this.table.put('j', ref, job)
    const watch = this.#watches.getOrInsertComputed(`${topicId} ${partition}`, () => ({
      ...ticket,
      tickets: [],
    }))
    watch.tickets.push([at, ref])
    this.followUps.hasWatches = true
  }

  #queuedJob(ref: string, run: number): JobRow | undefined {
    const job = this.table.get('j', ref)
    return job?.state === 'queued' && job.run === run ? job : undefined
  }

  #jobAt(ref: string, position: TicketPosition): JobRow | undefined {
    const job = this.table.get('j', ref)
    this.table.charge()
    return job?.state === 'queued' && isAt(job, position) ? job : undefined
  }

  /** Gives a job its next ticket. */
  #release(ref: string, job: JobRow): void {
    const { now, validator } = this.round
    const { delay } = job
    job.children = job.position = undefined
    if (this.isFull() || this.#awaitsClock(job)) {
      this.#move(ref, job, 'ready')
      this.#addTask(ref)
      return
    }
    const body = this.table.get('b', ref)?.bytes
    const topicId = this.#isOfDeletedQueue(ref, job)
      ? undefined
      : validator.image.topicIds.get(job.topic)
    const count =
      topicId === undefined ? undefined : validator.image.topics.get(topicId)?.partitions.length
    if (body === undefined || topicId === undefined || count === undefined) {
      this.fail(ref, job, { error: `the topic ${job.topic} was deleted` })
      return
    }
    const stored = this.addedEntries.get(ref) ?? decodeEntry(body)
    const run = job.run + 1
    const id = jobIdAt(this.partition, ref)
    const header = ticketHeader({ run, step: job.waits?.length ?? 0 })
    const { topic, principal, peer, timestampMs, key, value } = stored
    const entry: Entry = {
      topic,
      principal,
      peer,
      timestampMs,
      key,
      value,
      topicId,
      // The jobs of one round share a partition, and so a delivery batch.
      partition: partitionIndex(
        key === undefined ? now.elapsedMs % count : partitionOfKey(key, count),
      ),
      kind: delay?.kind ?? 'delay',
      // The elapsed time is rounded down, so add 1 ms to ensure that no delay is shorter than requested.
      dueMs: delay?.kind === 'at' ? delay.ms : now.elapsedMs + (delay ? delay.ms + 1 : 0),
      reason: ticketMark(ref, run),
      headers: [...withJobIdHeader(stored.headers, id), header],
      name: delay && id,
    }
    this.#tickets.push({ entry, ref, run })
    this.table.charge(body.length)
    job.run = run
    job.atMs = delay && (delay.kind === 'at' ? delay.ms : now.timeOfDayMs + delay.ms)
    job.delay = undefined
    this.#move(ref, job, 'queued')
  }

  /** A delay that began now would end early, once an outage is added to the elapsed time. */
  #awaitsClock({ delay }: JobRow): boolean {
    return delay?.kind === 'delay' && this.round.now.lacksOutage === true
  }

  /** Keeps a queued job from starting. Any other ticket is dropped or discarded when it is found stale. */
  #takeBack(ref: string, job: JobRow): void {
    if (job.position === undefined) this.#withdraw(ref, job)
    else this.#discard(ref, { ...job.position, topic: job.topic })
  }

  /** Deletes a delayed ticket, which has the job's ID as its deduplication ID until it joins a delivery batch. */
  #withdraw(ref: string, job: JobRow): boolean {
    const topicId = this.round.validator.image.topicIds.get(job.topic)
    if (job.atMs === undefined || topicId === undefined) return false
    const name = jobIdAt(this.partition, ref)
    const stored = this.round.named(deduplicationKey(topicId, name), name)
    if (stored?.entry.reason !== ticketMark(ref, job.run)) return false
    this.round.withdraw(stored)
    return true
  }

  #discard(ref: string, row: DiscardRow): void {
    const flow = this.flowOf(ref)
    this.table.put('d', `${flow} ${positionName(row)}`, row)
    this.busyFlows.add(flow)
    this.followUps.hasDiscards = true
  }

  #addTask(ref: string): void {
    const flow = this.flowOf(ref)
    this.table.put('t', `${flow} ${ref}`, {})
    this.busyFlows.add(flow)
    this.followUps.hasTasks = true
  }

  #end(ref: string, job: JobRow, state: RowState, end: JobEnd | undefined): void {
    job.end = end
    job.atMs = this.round.now.timeOfDayMs
    job.position = undefined
    this.#move(ref, job, state)
  }

  /** Every change of a state passes through here, to keep the lists and the parent's counts right. */
  #move(ref: string, job: JobRow, state: RowState): void {
    const before = standingOf(job)
    const wasUnfinishedDead = isUnfinishedDead(job)
    this.#list(ref, job, -1)
    job.state = state
    this.#list(ref, job, 1)
    this.table.put('j', ref, job)
    this.#countUnfinishedDead(job, wasUnfinishedDead)
    const after = standingOf(job)
    if (before === after || job.parent === undefined) return
    const parent = this.table.get('j', job.parent)
    if (parent?.children === undefined) return
    const { children } = parent
    const wasParentUnfinishedDead = isUnfinishedDead(parent)
    children.undoneCount += Number(before === 'done') - Number(after === 'done')
    children.failedCount += Number(after === 'failed') - Number(before === 'failed')
    if (after === 'failed' && parent.state !== 'cancelled')
      children.cause = (state === 'dead' ? job.children?.cause : undefined) ?? ref
    this.table.put('j', job.parent, parent)
    this.#countUnfinishedDead(parent, wasParentUnfinishedDead)
    this.#settle(job.parent, parent)
  }

  /** Updates the ancestors of a job after a change. `wasCounted` is what `isUnfinishedDead` returned before it. */
  #countUnfinishedDead(job: JobRow, wasCounted: boolean): void {
    if (isUnfinishedDead(job) === wasCounted || job.parent === undefined) return
    const parent = this.table.get('j', job.parent)
    if (parent?.children === undefined) return
    const wasParentCounted = isUnfinishedDead(parent)
    const count = (parent.children.unfinishedDeadCount ?? 0) + (wasCounted ? -1 : 1)
    parent.children.unfinishedDeadCount = count > 0 ? count : undefined
    this.table.put('j', job.parent, parent)
    this.#countUnfinishedDead(parent, wasParentCounted)
  }

  /** Makes a parent's state follow its counts. During its visits they are incomplete. */
  #settle(ref: string, job: JobRow): void {
    const { children } = job
    if (children === undefined || children.cursor !== undefined) return
    if (job.state === 'dead' && children.failedCount === 0) {
      job.end = job.atMs = undefined
      this.#move(ref, job, 'waiting')
    }
    if (job.state !== 'waiting') return
    if (children.failedCount > 0) this.fail(ref, job, {})
    else if (children.undoneCount === 0) this.#release(ref, job)
  }

  #stopChildren(ref: string, job: JobRow): void {
    if (job.children === undefined) return
    job.children.cursor = 0
    this.#visitChildren(ref, job)
  }

  #visitChildren(ref: string, job: JobRow): void {
    const { children } = job
    const wait = job.waits?.at(-1)
    if (children === undefined || wait === undefined) return
    this.table.put('j', ref, job)
    while (children.cursor !== undefined && children.cursor < wait.count) {
      if (this.isFull()) {
        this.#addTask(ref)
        return
      }
      const childRef = refAt(wait.group, wait.first + children.cursor++)
      const child = this.table.get('j', childRef)
      this.table.charge()
      if (child !== undefined) this.#visit(job, childRef, child)
    }
    children.cursor = children.isRetrying = undefined
    this.#settle(ref, job)
  }

  #visit(parent: JobRow, ref: string, child: JobRow): void {
    const { state } = child
    if (parent.state === 'waiting') {
      const hasFailed = state === 'dead' || state === 'cancelled'
      if (state === 'new' || (hasFailed && parent.children?.isRetrying === true))
        this.start(ref, child)
      return
    }
    if (state === 'completed' || state === 'cancelled') return
    if (state !== 'dead' || parent.state === 'cancelled') this.cancel(ref, child)
    // A dead job under a dead parent keeps its error.
    else this.#stopChildren(ref, child)
  }

  #incarnationOf(ref: string, { topic, incarnation }: JobRow): string | undefined {
    if (incarnation !== undefined) return incarnation
    const prefix = listedQueue(queueOf(topic))
    const { incarnations } = this.table.get('g', groupOf(ref)) ?? {}
    return incarnations?.find((name) => name.startsWith(prefix))?.slice(prefix.length)
  }

  /** Whether another queue has taken the name of the job's own. */
  #isOfDeletedQueue(ref: string, job: JobRow): boolean {
    const { image } = this.round.validator
    return isReplaced(image, queueOf(job.topic), this.#incarnationOf(ref, job))
  }

  #list(ref: string, job: JobRow, sign: 1 | -1): void {
    const { state, topic } = job
    if (state !== 'waiting' && state !== 'dead' && state !== 'cancelled') return
    const queue = listedQueue(queueOf(topic), this.#incarnationOf(ref, job))
    const counts = this.table.get('c', queue) ?? {}
    counts[state] = (counts[state] ?? 0) + sign
    const { waiting = 0, dead = 0, cancelled = 0 } = counts
    this.table.put('c', queue, waiting + dead + cancelled > 0 ? counts : undefined)
    this.table.put('l', listName(queue, state, ref), sign > 0 ? {} : undefined)
  }

  #endFlow(ref: string, retentionMs: number): void {
    const root = this.table.get('g', groupOf(ref))
    if (root === undefined) return
    this.chargeFlow(root, -(root.flowJobCount ?? 0))
    root.flowJobCount = undefined
    this.expireIn(groupOf(ref), Math.max(retentionMs, retentionMsMin))
  }

  #checkDeadFlow(id: string): void {
    const ref = refAt(id, 0)
    const root = this.table.get('j', ref)
    if (root?.state !== 'dead') this.expireIn(id, undefined)
    else if (
      this.round.validator.image.topicIds.has(root.topic) &&
      !this.#isOfDeletedQueue(ref, root)
    )
      this.expireIn(id, dayMs)
    else this.cancel(ref, root)
  }

  #delete(ref: string): void {
    const job = this.table.get('j', ref)
    if (job !== undefined) this.#list(ref, job, -1)
    for (const { group } of job?.waits ?? []) if (group !== groupOf(ref)) this.expireIn(group, 0)
    this.table.put('j', ref, undefined)
    this.table.put('b', ref, undefined)
  }
}

/** Whether a job is among the children of its parent's last step. */
export function isInLastStep(ref: string, parent: JobRow): boolean {
  const wait = parent.waits?.at(-1)
  return wait?.group === groupOf(ref) && indexOf(ref) >= wait.first
}

export function publicStateOf(job: JobRow): FlowJobState {
  const { state } = job
  if (state === 'waiting' || state === 'suspending') return 'waiting-children'
  if (state === 'new' || state === 'ready') return job.children ? 'waiting-children' : 'queued'
  return state === 'queued' && job.atMs !== undefined ? 'scheduled' : state
}

/** A parent dies with its first failed child, while its other descendants keep running. */
export function isDeadWithUnfinishedDescendants({ state, children }: JobRow): boolean {
  if (state !== 'dead' || children === undefined) return false
  return children.undoneCount > children.failedCount || children.unfinishedDeadCount !== undefined
}

/** Whether a job is in its parent's `unfinishedDeadCount`. The descendants of an optional one are being cancelled. */
function isUnfinishedDead(job: JobRow): boolean {
  return isDeadWithUnfinishedDescendants(job) && job.isOptional !== true
}

/** What a job means to its parent. */
function standingOf({ state, isOptional }: JobRow): 'open' | 'done' | 'failed' {
  if (state === 'completed') return 'done'
  if (state !== 'dead' && state !== 'cancelled') return 'open'
  return isOptional === true ? 'done' : 'failed'
}

function isAt({ position }: JobRow, at: TicketPosition): boolean {
  return (
    position?.offset === at.offset &&
    position.partition === at.partition &&
    position.topicId === at.topicId
  )
}
