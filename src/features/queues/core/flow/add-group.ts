/**
 * Stores the jobs that one call adds: a new flow, or the children of a running job. They arrive in parts, and the last
 * part seals the group and starts it. A part is validated completely before any row changes.
 */
import { hasShare } from '../../../../base/fair-share.ts'
import { partitionIndex } from '../../../../base/id.ts'
import { requireLevel, safeDefaultsLevel } from '../../../../cluster/metadata/core/features.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { type Outcome, reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { isFlowJobId, isJobId } from '../../../../protocol/core/record/job-id-header.ts'
import {
  type FlowChange,
  type FlowChanged,
  flowItemCountMax,
  flowLimits,
  type FlowPart,
  type FlowRecord,
  flowRecordBytes,
  type NewFlowJob,
  type TicketPosition,
} from '../api/flows.ts'
import { type Entry } from '../schedule/entry.ts'
import { type FlowAccess } from './flow-access.ts'
import { type FlowGraph } from './flow-graph.ts'
import { groupOf, isAdopted, isGroupId, isTicketHeader, refAt, refOf } from './flow-ids.ts'
import { type GroupRow, type JobRow, type Staging } from './flow-rows.ts'
import { present } from '../../../../base/assert.ts'

/** The job for which a group holds the children. */
interface Owner {
  readonly ref: string
  /** Undefined for a plain job. */
  readonly job: JobRow | undefined
  readonly depth: number
}

interface Call {
  readonly graph: FlowGraph
  readonly access: FlowAccess
  readonly change: FlowChange
  readonly part: FlowPart
  readonly owner: Owner | undefined
}

/** What a ticket adds to the headers of its job, at most. */
const ticketBytes = 256
const noStaging: Staging = { topCount: 0, lastParent: -1, depth: 1, levelFirst: 0 }

const done: Outcome<FlowChanged> = { ok: true, value: { isDone: true } }

/** `isDone` is false if the run that wants to suspend is stale. */
export function decidePart(
  graph: FlowGraph,
  access: FlowAccess,
  change: FlowChange,
): Outcome<FlowChanged> {
  const { part, action, queue, jobId, run } = change
  if (part === undefined || !isGroupId(part.group) || part.jobs.length > flowItemCountMax)
    return invalid(`${action} needs a part with a group ID and at most ${flowItemCountMax} jobs`)
  const tooOld = requireLevel(graph.round.validator.image, safeDefaultsLevel, 'A flow')
  if (tooOld !== undefined) return tooOld
  if (action === 'add') return addPart({ graph, access, change, part, owner: undefined })
  if (!isJobId(jobId)) return invalid('suspend needs the ID of a job')
  const ref = refOf(queue, jobId)
  const job = graph.table.get('j', ref)
  const denial = access.toWork(job?.topic ?? change.record?.topic ?? queue)
  if (denial !== undefined) return denial
  if (job?.waits?.at(-1)?.group === part.group) return done
  if (job === undefined && (run > 0 || isFlowJobId(jobId)))
    return reject('INVALID_RECORD', `the flow of job ${jobId} no longer exists`)
  if (job !== undefined && (job.state !== 'queued' || job.run !== run)) {
    const mayBeReplay = isAdopted(ref) && hasLeftQueue(graph, ref, job, change)
    if (!mayBeReplay || change.isReplay !== true)
      return { ok: true, value: { isDone: false, ...(mayBeReplay && { mayBeReplay }) } }
    if (job.children?.cursor !== undefined)
      return reject('NOT_READY', `the children of job ${jobId} are still being cancelled`)
  } else if ((job?.waits?.length ?? 0) >= flowLimits.stepCountMax)
    return tooLarge(`a job can wait for children at most ${flowLimits.stepCountMax} times`)
  return addPart({ graph, access, change, part, owner: { ref, job, depth: depthOf(graph, job) } })
}

/** Whether a job has finished, and the share coordinator has stored the end of its first record, which this change is about. */
function hasLeftQueue(
  graph: FlowGraph,
  ref: string,
  { state }: JobRow,
  { run, position }: FlowChange,
): boolean {
  if (run > 0 || position === undefined || (state !== 'completed' && state !== 'cancelled'))
    return false
  return !graph.hasDiscard(ref, position)
}

function addPart(call: Call): Outcome<FlowChanged> {
  const { graph, access, part, owner } = call
  const flow =
    owner === undefined ? part.group : owner.job ? graph.flowOf(owner.ref) : groupOf(owner.ref)
  const group = graph.table.get('g', part.group) ?? {
    ...access.caller,
    flow,
    jobCount: 0,
    queues: [],
    staging: noStaging,
  }
  if (group.principal !== access.caller.principal || group.flow !== flow)
    return invalid(`the group ID ${part.group} is taken`)
  if (group.staging === undefined || part.first < group.jobCount) return done
  if (part.first > group.jobCount || group.isDeleting === true) {
    const message = `no job was added, because the next ones did not arrive within ${flowLimits.stagingMsMax / 60_000} minutes: produce the children faster`
    return reject('INVALID_RECORD', message)
  }
  const staging = stagingAfter(group.staging, call)
  if (!staging.ok) return staging
  const entries = entriesOf(
    call,
    part.jobs.map(({ record }) => record),
  )
  if (!entries.ok) return entries
  const queues = [
    ...new Set([...group.queues, ...entries.value.map(({ topic }) => queueOf(topic))]),
  ]
  const jobCount = group.jobCount + part.jobs.length
  const rejection = rejectDelays(call) ?? rejectTotals(call, { ...group, queues, jobCount })
  if (rejection !== undefined) return rejection
  const adopted = part.isLast && owner !== undefined ? validateOwner(call, owner) : undefined
  if (adopted?.ok === false) return adopted

  Object.assign(group, { queues, jobCount, staging: staging.value })
  graph.table.put('g', part.group, group)
  storeJobs(call, entries.value)
  graph.expireIn(part.group, part.isLast ? undefined : flowLimits.stagingMsMax)
  if (part.isLast) seal(call, group, adopted?.value)
  return done
}

/** Checks that the jobs continue their group level by level. */
function stagingAfter(before: Staging, { part, owner }: Call): Outcome<Staging> {
  let { topCount, lastParent, depth, levelFirst } = before
  for (const [at, { parent = -1 }] of part.jobs.entries()) {
    const index = part.first + at
    if (parent < lastParent || parent >= index || (!owner && parent < 0 && index > 0))
      return invalid(`job ${index} of a group is out of order: list the jobs level by level`)
    if (parent < 0) topCount += 1
    if (parent >= levelFirst) [depth, levelFirst] = [depth + 1, index]
    lastParent = parent
  }
  if (owner === undefined && topCount === 0) return invalid('a flow needs a root')
  if (topCount > 0 && depth + (owner?.depth ?? 0) > flowLimits.depthMax)
    return tooLarge(
      `a flow can have at most ${flowLimits.depthMax} levels, and a chain as many jobs`,
    )
  return { ok: true, value: { topCount, lastParent, depth, levelFirst } }
}

function entriesOf(
  { graph, access }: Call,
  records: readonly FlowRecord[],
): Outcome<readonly Entry[]> {
  const { validator, now } = graph.round
  const entries: Entry[] = []
  for (const record of records) {
    const { topic, key, value } = record
    const denial = access.toAdd(topic)
    if (denial !== undefined) return denial
    const bytes = flowRecordBytes(record)
    if (bytes > flowLimits.jobBytesMax) {
      const message = `a job of ${topic} has ${bytes} bytes, and one in a flow can have at most ${flowLimits.jobBytesMax}: store its data elsewhere, and pass the location`
      return reject('MESSAGE_TOO_LARGE', message)
    }
    const entry: Entry = {
      topicId: present(validator.image.topicIds.get(topic), 'a writable topic'),
      partition: partitionIndex(0),
      kind: 'delay',
      dueMs: 0,
      topic,
      principal: access.caller.principal,
      peer: access.caller.peer,
      reason: '',
      timestampMs: -1,
      key,
      value,
      headers: record.headers
        .filter(({ header }) => !isTicketHeader(header))
        .map((one) => ({ name: one.header, value: one.value })),
    }
    const rejection = validator.validateRecord(entry, now.timeOfDayMs, bytes + ticketBytes)
    if (rejection !== undefined) return rejection
    entries.push(entry)
  }
  return { ok: true, value: entries }
}

function rejectDelays({ graph: { round }, part }: Call): Rejection | undefined {
  for (const { record, delayMs, deliverAtMs } of part.jobs) {
    if ((delayMs ?? deliverAtMs) === undefined) continue
    const waitMs = delayMs ?? (deliverAtMs ?? 0) - round.now.timeOfDayMs
    if (waitMs <= round.validator.delayMsMax()) continue
    const message = `a job of ${record.topic} is due in ${waitMs} ms, but scheduled.delay.max.ms is ${round.validator.delayMsMax()}: use a shorter delay or raise the limit`
    return reject('INVALID_RECORD', message)
  }
  return undefined
}

function rejectTotals({ graph, change, owner }: Call, group: GroupRow): Rejection | undefined {
  const root = owner && graph.table.get('g', group.flow)
  const { jobCountMax, queueCountMax } = flowLimits
  if ((root?.flowJobCount ?? (owner ? 1 : 0)) + group.jobCount > jobCountMax)
    return tooLarge(`a flow can have at most ${jobCountMax} jobs`)
  if (new Set([change.queue, ...group.queues, ...(root?.queues ?? [])]).size > queueCountMax)
    return tooLarge(`a flow can use at most ${queueCountMax} queues`)
  const { principal } = root ?? group
  const ownCount = graph.table.get('p', principal)?.count ?? 0
  const total = graph.table.get('q', '')?.count ?? 0
  const countMax = graph.round.validator.pendingCountMax()
  if (hasShare(ownCount + group.jobCount - 1, total + group.jobCount - 1, countMax))
    return undefined
  const message = `${principal} has ${ownCount} of the ${total} jobs of unfinished flows in a partition of __scheduled, so ${group.jobCount} more exceed its share of scheduled.pending.max.records (${countMax}): wait, cancel dead flows or raise the limit`
  return reject('POLICY_VIOLATION', message)
}

/** Returns the entry of a plain job, which the flow must write again when it continues. */
function validateOwner(call: Call, { job }: Owner): Outcome<Entry | undefined> {
  const { position, record, queue } = call.change
  const topic = job?.topic ?? record?.topic
  if (position === undefined || topic === undefined || queueOf(topic) !== queue)
    return invalid('the last part of suspend needs the position and the record of its job')
  if (call.graph.round.validator.image.topics.get(position.topicId)?.name !== topic)
    return reject('INVALID_RECORD', `the topic ${topic} was deleted`)
  if (job !== undefined || record === undefined) return { ok: true, value: undefined }
  const entries = entriesOf(call, [record])
  return entries.ok ? { ok: true, value: entries.value[0] } : entries
}

function storeJobs({ graph, part, owner }: Call, entries: readonly Entry[]): void {
  const { table } = graph
  for (const [at, spec] of part.jobs.entries()) {
    const index = part.first + at
    const parent = spec.parent === undefined ? owner?.ref : refAt(part.group, spec.parent)
    const job = newJob(spec, parent)
    if (spec.isParent === true) makeParent(job, part.group)
    storeJob(graph, refAt(part.group, index), job, present(entries[at], 'an entry'))
    if (parent === undefined || spec.parent === undefined) continue
    const parentJob = present(table.get('j', parent), 'an earlier job of the group')
    const { wait, children } = makeParent(parentJob, part.group)
    if (wait.count++ === 0) wait.first = index
    children.undoneCount += 1
    table.put('j', parent, parentJob)
  }
}

function storeJob(graph: FlowGraph, ref: string, job: JobRow, entry: Entry): void {
  const { table, round, addedEntries } = graph
  const bytes = round.encode(entry)
  graph.noteIncarnation(ref, job)
  addedEntries.set(ref, entry)
  table.put('j', ref, job)
  table.put('b', ref, { bytes })
  table.charge(bytes.length)
}

function seal(
  { graph, change, part, owner }: Call,
  group: GroupRow,
  adopted: Entry | undefined,
): void {
  const { table } = graph
  const wait = { group: part.group, first: 0, count: group.staging?.topCount ?? 0 }
  group.staging = undefined
  if (owner !== undefined && adopted !== undefined) {
    const { principal, peer, topic } = adopted
    const own = { principal, peer, flow: group.flow, jobCount: 1, flowJobCount: 1 }
    const root = { ...own, queues: [change.queue] }
    table.put('g', group.flow, root)
    graph.chargeFlow(root, 1)
    storeJob(graph, owner.ref, newJob({ record: { topic } }, undefined), adopted)
  }
  if (owner?.job !== undefined && owner.job.state !== 'queued') graph.reopen(owner.ref, owner.job)
  const root = present(table.get('g', group.flow), 'the group of the root of a flow')
  root.queues = [...new Set([...root.queues, ...group.queues])]
  // The flow may have been cancelled, with the cancellation still on its way to this job.
  if (owner === undefined || root.flowJobCount !== undefined) {
    root.flowJobCount = (root.flowJobCount ?? 0) + group.jobCount
    graph.chargeFlow(root, group.jobCount)
  }
  table.put('g', group.flow, root)
  const ref = owner?.ref ?? refAt(part.group, 0)
  const job = present(table.get('j', ref), 'the job that a group belongs to')
  if (owner === undefined) graph.start(ref, job)
  else
    graph.suspend(ref, job, wait, present<TicketPosition>(change.position, 'a validated position'))
}

function newJob(
  spec: Pick<NewFlowJob, 'isOptional' | 'delayMs' | 'deliverAtMs'> & {
    readonly record: Pick<FlowRecord, 'topic'>
  },
  parent: string | undefined,
): JobRow {
  const { record, isOptional, delayMs = 0, deliverAtMs } = spec
  const at = deliverAtMs === undefined ? undefined : ({ kind: 'at', ms: deliverAtMs } as const)
  return {
    topic: record.topic,
    parent,
    isOptional: parent === undefined ? undefined : isOptional,
    state: 'new',
    run: 0,
    delay: delayMs > 0 ? { kind: 'delay', ms: delayMs } : at,
    position: undefined,
    atMs: undefined,
    waits: undefined,
    children: undefined,
    end: undefined,
    bytes: undefined,
  }
}

function makeParent(
  job: JobRow,
  group: string,
): {
  readonly wait: NonNullable<JobRow['waits']>[number]
  readonly children: NonNullable<JobRow['children']>
} {
  job.waits ??= [{ group, first: 0, count: 0 }]
  job.children ??= { undoneCount: 0, failedCount: 0 }
  return { wait: present(job.waits[0], 'the first step of a parent'), children: job.children }
}

function depthOf({ table }: FlowGraph, job: JobRow | undefined): number {
  let depth = 1
  for (let at = job; at?.parent !== undefined; at = table.get('j', at.parent)) depth += 1
  return depth
}

function invalid(message: string): Rejection {
  return reject('INVALID_REQUEST', message)
}

function tooLarge(limit: string): Rejection {
  return reject(
    'INVALID_RECORD',
    `no job was added, because ${limit}: split the work into several flows`,
  )
}
