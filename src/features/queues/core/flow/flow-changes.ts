/** Validates and authorizes the changes that clients request, and applies them to the flows of a round. Each can be repeated. */
import { lenientTextOf } from '../../../../base/bytes.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type FlowChange, type FlowChanged } from '../api/flows.ts'
import { isValidReport } from '../api/jobs.ts'
import { decidePart } from './add-group.ts'
import { type FlowAccess } from './flow-access.ts'
import {
  type FlowGraph,
  isDeadWithUnfinishedDescendants,
  isInLastStep,
  publicStateOf,
} from './flow-graph.ts'
import { groupOf, isAdopted, refAt, refOf } from './flow-ids.ts'
import { type JobRow, type RowSource } from './flow-rows.ts'

export function decideFlowChange(
  graph: FlowGraph,
  access: FlowAccess,
  change: FlowChange,
): FlowChanged {
  const { action, queue, jobId } = change
  graph.table.charge()
  if (action === 'add' || action === 'suspend') {
    const decided = decidePart(graph, access, change)
    return decided.ok ? decided.value : failure(decided)
  }
  const ref = refOf(queue, jobId)
  const job = visibleJob(graph.table, ref, queue)
  const denial = access.toWork(job?.topic ?? queue)
  if (denial !== undefined) return failure(denial)
  if (job === undefined) return { isDone: false }
  if (action === 'complete' || action === 'fail') return endRun(graph, ref, job, change)
  const state = publicStateOf(job)
  if (state === 'completed' || (change.onlyIfDead && state !== 'dead'))
    return { isDone: false, state }
  if (action === 'supersede') return { isDone: supersede(graph, ref, job, change.run), state }
  const flowDenial = denialToChangeFlow(graph.table, access, ref)
  if (flowDenial !== undefined) return failure(flowDenial)
  if (action === 'retry') return { isDone: retry(graph, ref, job), state }
  if (change.onlyIfDead && isDeadWithUnfinishedDescendants(job)) return { isDone: false, state }
  if (state === 'cancelled')
    return { isDone: true, isRepeated: true, state: job.end?.cancelledIn ?? 'queued' }
  graph.cancel(ref, job, change.releasesWindow)
  return { isDone: true, state }
}

/** The cancellation or retry of a job can reach every queue of its flow. */
export function denialToChangeFlow(
  rows: RowSource,
  access: FlowAccess,
  ref: string,
): Rejection | undefined {
  const flow = rows.get('g', groupOf(ref))?.flow ?? ''
  for (const queue of rows.get('g', flow)?.queues ?? []) {
    const denial = access.toWork(queue)
    if (denial !== undefined) return denial
  }
  return undefined
}

/** Returns a job of this queue, unless its group is unsealed or is being deleted. */
export function visibleJob(rows: RowSource, ref: string, queue: string): JobRow | undefined {
  const job = rows.get('j', ref)
  if (job === undefined || queueOf(job.topic) !== queue) return undefined
  if (job.state === 'queued') return job
  const group = rows.get('g', groupOf(ref))
  return group === undefined || (group.staging ?? group.isDeleting) !== undefined ? undefined : job
}

function endRun(graph: FlowGraph, ref: string, job: JobRow, change: FlowChange): FlowChanged {
  const { action, run, report = {} } = change
  const state = publicStateOf(job)
  if (!isValidReport(report))
    return failure(reject('INVALID_REQUEST', 'A job report must be within the size limits.'))
  if (job.run !== run) return { isDone: false, state }
  if (job.state !== 'queued')
    return { isDone: state === (action === 'complete' ? 'completed' : 'dead'), state }
  const { attempts, failure: error, resultError, result, retentionMs } = report
  const progress = report.progress && lenientTextOf(report.progress)
  const end = { attempts, error, progress, resultError }
  // The parent could never get this result, and retrying the parent would not run the job again.
  if (action === 'complete' && resultError !== undefined && job.parent !== undefined) {
    graph.fail(ref, job, { attempts, error: `its handler returned, but ${resultError}` })
    return { isDone: false, state }
  }
  if (action === 'fail') graph.fail(ref, job, end)
  else {
    job.bytes = result
    graph.table.charge(result?.length)
    graph.complete(ref, job, end, retentionMs)
  }
  return { isDone: true, state }
}

/** Fails if the job was retried after this run. A queued job is one whose ticket has been cancelled. */
function supersede({ table }: FlowGraph, ref: string, job: JobRow, run: number): boolean {
  if (job.state === 'cancelled') return true
  if (!isAdopted(ref) || job.run !== run || (job.state !== 'dead' && job.state !== 'queued'))
    return false
  job.isSuperseded = true
  table.put('j', ref, job)
  return true
}

function retry(graph: FlowGraph, ref: string, job: JobRow): boolean {
  if (job.state === 'queued') return graph.endDelay(ref, job)
  if (!isRestartable(graph.table, ref, job)) return false
  graph.start(ref, job)
  return true
}

/** Whether a job is dead, and a retry would run it again. */
export function isRestartable(rows: RowSource, ref: string, job: JobRow): boolean {
  if (job.state !== 'dead' || !isAwaited(rows, ref, job)) return false
  // The retry of any job makes the root unfinished again.
  const root = refAt(rows.get('g', groupOf(ref))?.flow ?? '', 0)
  return rows.get('j', root)?.isSuperseded !== true
}

/** Whether every ancestor of a job still waits for it, or would once the job is restarted. */
function isAwaited(rows: RowSource, first: string, firstJob: JobRow): boolean {
  for (let [ref, job] = [first, firstJob]; job.parent !== undefined;) {
    const parent = rows.get('j', job.parent)
    if (parent?.children === undefined || !isInLastStep(ref, parent)) return false
    const isRevivable = parent.state === 'dead' && parent.isOptional !== true
    if (parent.state !== 'waiting' && !isRevivable) return false
    ;[ref, job] = [job.parent, parent]
  }
  return true
}

function failure({ code, message }: Rejection): FlowChanged {
  return { isDone: false, error: { code, message } }
}
