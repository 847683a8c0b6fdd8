/**
 * A worker's side of flows. Before an attempt it checks that a ticket is current, and afterwards it reports the outcome
 * to the flow. The ticket is acknowledged only once the flow has stored that, but its handler's slot is free meanwhile.
 */
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { isCancelledOrClosed, SluiceError } from '../../../../client/errors.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import {
  type FlowChange,
  type FlowFound,
  flowItemCountMax,
  type FlowQuery,
} from '../../core/api/flows.ts'
import { type JobReport } from '../../core/api/jobs.ts'
import { type Ticket } from '../../core/flow/flow-ids.ts'
import { JobLookups } from '../admin/jobs/job-lookups.ts'
import { type AckDecision, type JobOutcome, type Job } from '../worker/job.ts'
import { type OriginalRecord } from '../worker/retry-topic.ts'
import { type FlowClient, flowClientOf } from './flow-client.ts'
import { type FlowJobs, flowRecordOf } from './flow-job.ts'
import { GroupWriter } from './group-writer.ts'
import { type FlowSlot, type ParentState } from './running-job.ts'

/** One attempt at a job. */
export interface FlowAttempt<K, V> {
  readonly job: Job<K, V>
  readonly id: string
  readonly report: JobReport
  /** Undefined for a plain job. */
  readonly ticket: Ticket | undefined
}

interface FlowWorkerDeps {
  readonly cluster: ClusterView
  readonly group: string
  readonly topic: { readonly name: string }
  /** Aborts when no more handlers may start. */
  readonly ending: AbortSignal
}

const retryDelayMs = 200
const returned: AckDecision = { type: 'return' }
const accepted: AckDecision = { type: 'accept' }
/** The request is sent once, and fails within seconds. */
const oneTry: Deadline = { atMs: Infinity }

export class FlowWorker<K, V> {
  readonly #deps: FlowWorkerDeps
  readonly #client: FlowClient
  #hasLoggedDead = false

  constructor(deps: FlowWorkerDeps) {
    this.#deps = deps
    this.#client = flowClientOf(deps.cluster)
  }

  /**
   * Asks the flow about a ticket. Returns the acknowledgement of one that must not run, an error if the job cannot run,
   * or else what its handler needs.
   */
  async begin(attempt: FlowAttempt<K, V>): Promise<AckDecision | SluiceError | FlowSlot> {
    const { run = 0, step = 0 } = attempt.ticket ?? {}
    const found = await this.#persist(attempt, async () =>
      this.#read(attempt, { run, step, first: 0 }),
    )
    if (found === undefined) return returned
    const { job: view, children } = found
    // A restore point can have a ticket without its flow.
    if (view === undefined)
      return step === 0
        ? {}
        : new SluiceError(
            'JOB_NOT_FOUND',
            'the flow of this job no longer exists, nor do the results of its children',
          )
    if (view.run !== run || (view.state !== 'queued' && view.state !== 'scheduled'))
      return view.run === run && view.state === 'completed'
        ? completion(attempt)
        : leftToFlow('accept', attempt)
    const read: ParentState['read'] = async (wanted, first) =>
      wanted === step && first === 0 ? children : this.#page(attempt, { run, step: wanted, first })
    return { parent: { step, childCounts: view.childCounts, read } }
  }

  /** `plain` applies if the job's flow no longer exists. */
  complete(attempt: FlowAttempt<K, V>, plain: AckDecision): JobOutcome {
    return { later: this.#end('complete', attempt, () => plain) }
  }

  /** `ifPlain` handles a job whose flow no longer exists. */
  fail(attempt: FlowAttempt<K, V>, ifPlain: () => Promise<AckDecision>): JobOutcome {
    return { later: this.#end('fail', attempt, ifPlain) }
  }

  /** Adds the children of a job. Rejects if they are invalid, which fails the attempt. */
  async suspend(
    attempt: FlowAttempt<K, V>,
    { record }: OriginalRecord<K, V>,
    children: FlowJobs,
    signal: AbortSignal,
  ): Promise<void> {
    const { group: queue, topic } = this.#deps
    const { job, id: jobId, ticket, report } = attempt
    const { topicId, partition, offset } = report.job ?? {
      ...job.source,
      offset: job.record.offset,
    }
    const { key, value = new Uint8Array(0) } = record.raw()
    const change: FlowChange = {
      action: 'suspend',
      queue,
      jobId,
      run: ticket?.run ?? 0,
      position: { topicId, partition, offset },
      ...(ticket === undefined && {
        record: flowRecordOf(topic.name, { key, value, headers: record.headers }),
      }),
    }
    const deadline = (): Deadline => ({ atMs: Infinity, signal })
    // A worker that has merely lost its lock finds that the record has left the queue.
    const isReplay = async (): Promise<boolean> => {
      const lookups = new JobLookups(this.#deps.cluster)
      const { state } = await lookups.describe(queue, { topicId, partition, offset }, deadline())
      return state === 'waiting' || state === 'running' || state === 'retrying'
    }
    await new GroupWriter(this.#client, change, deadline, isReplay).write(children)
  }

  async #end(
    action: 'complete' | 'fail',
    attempt: FlowAttempt<K, V>,
    ifPlain: () => AckDecision | Promise<AckDecision>,
  ): Promise<AckDecision> {
    const {
      id: jobId,
      ticket,
      report: { job: _position, ...report },
    } = attempt
    const change = { action, queue: this.#deps.group, jobId, run: ticket?.run ?? 0, report }
    const ended = await this.#persist(attempt, async () => this.#client.change(change, oneTry))
    if (ended === undefined) return returned
    if (ended.state === undefined) return ifPlain()
    if (!ended.isDone) return leftToFlow('accept', attempt)
    if (action === 'complete') return completion(attempt)
    this.#logDead(attempt)
    return leftToFlow('reject', attempt)
  }

  /** Repeats a request through an outage. Returns undefined once the worker stops, or no longer has the job. */
  async #persist<T>({ job }: FlowAttempt<K, V>, request: () => Promise<T>): Promise<T | undefined> {
    const { cluster, ending } = this.#deps
    for (;;) {
      try {
        return await request()
      } catch (cause) {
        if (isCancelledOrClosed(cause)) return undefined
        if (!(cause instanceof SluiceError) || !cause.isRetriable) throw cause
      }
      if (ending.aborted || job.isAborted()) return undefined
      await sleep(cluster.ports.clock, retryDelayMs, ending)
    }
  }

  async #page(
    attempt: FlowAttempt<K, V>,
    at: Ticket & { readonly first: number },
  ): Promise<FlowFound['children']> {
    return (await this.#read(attempt, at, { atMs: Infinity, signal: attempt.job.signal })).children
  }

  async #read(
    { id: jobId }: FlowAttempt<K, V>,
    { run, step, first }: Ticket & { readonly first: number },
    deadline = oneTry,
  ): Promise<FlowFound> {
    const page = { step, first, countMax: flowItemCountMax }
    const query: FlowQuery = {
      queue: this.#deps.group,
      jobId,
      run,
      valueBytesMax: 0,
      wantsResults: true,
      page,
    }
    return this.#client.describe(query, deadline)
  }

  #logDead({ id, report }: FlowAttempt<K, V>): void {
    if (this.#hasLoggedDead) return
    this.#hasLoggedDead = true
    const { cluster, group } = this.#deps
    const reason = `Job ${id} of queue ${group} is dead, and stays in its flow: ${report.failure ?? ''}. Further such jobs are not logged.`
    cluster.ports.telemetry.log('warn', 'flow-job-dead', { group, reason })
  }
}

/** The first attempt at a job without children needs nothing from its flow, whose brokers discard a stale ticket. */
export function isFresh({
  ticket,
  report,
}: Pick<FlowAttempt<unknown, unknown>, 'ticket' | 'report'>): boolean {
  return ticket?.step === 0 && report.attempts === 1 && report.job === undefined
}

/** The share coordinator forgets the ticket, so that the job is listed only in its present state. */
export function leftToFlow(
  type: 'accept' | 'reject',
  { report: { job } }: Pick<FlowAttempt<unknown, unknown>, 'report'>,
): AckDecision {
  return { type, report: { continuesInFlow: true, ...(job && { job }) } }
}

/** The flow has the result. The share coordinator needs a report only to end a status that it already has, or after a purge. */
function completion<K, V>({ job, report }: FlowAttempt<K, V>): AckDecision {
  const { job: position, attempts = 1, failure, progress } = report
  if (!job.isReported && !job.isAborted() && (position ?? failure ?? progress) === undefined)
    return accepted
  return {
    type: 'accept',
    report: {
      attempts,
      ...(position && { job: position }),
      ...(failure !== undefined && { failure }),
    },
  }
}
