/**
 * Passes several jobs to one call of a handler. Each job still has its own attempt in `JobProcessor`, which sees a handler
 * that ends when the job is settled. Retries, results, limits and acknowledgements are therefore those of single jobs.
 *
 * Invariant: a batch has at most one call in progress. Jobs that repeat an attempt after an outage share a further one.
 */
import { Notifier } from '../../../../runtime/notifier.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { withTimeLimit } from '../../../../client/handler/attempt.ts'
import { type InstrumentedHandler } from '../../../../client/handler/instrument-handler.ts'
import { PendingWrites } from '../../../../client/handler/pending-writes.ts'
import { type Job, type StartGate } from './job.ts'
import { type QueueContext, type QueuedRecord, type QueueHandler } from './queue-options.ts'

/** One job of a call. `complete` and `fail` throw `INVALID_ARGUMENT` if it is settled already. */
export interface BatchItem<K, V> {
  readonly record: QueuedRecord<K, V>
  readonly context: QueueContext
  readonly complete: (result: unknown) => void
  readonly fail: (error: unknown) => void
}

export interface Batching<K, V> {
  readonly size: number
  readonly waitMs: number
  readonly timeoutMs: number | undefined
  readonly handler: InstrumentedHandler<
    readonly BatchItem<K, V>[],
    { readonly signal: AbortSignal }
  >
}

export interface JobBatchDeps<K, V> {
  readonly cluster: ClusterView
  readonly batching: Batching<K, V>
  /** What a call must wait for, besides its jobs. */
  readonly gate: StartGate<K, V> | undefined
  readonly onAbandoned: (error: SluiceError) => void
}

interface Member<K, V> extends Pick<BatchItem<K, V>, 'record' | 'context'> {
  readonly job: Job<K, V>
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
  isSettled: boolean
}

export class JobBatch<K, V> implements StartGate<K, V> {
  readonly #deps: JobBatchDeps<K, V>
  readonly #changed = new Notifier()
  /** The jobs that have no acknowledgement yet, with their positions in the batch. */
  readonly #unfinished: Map<Job<K, V>, number>
  readonly #waiting = new Set<Job<K, V>>()
  readonly #passed = new Set<Job<K, V>>()
  #members: Member<K, V>[] = []
  #call: Promise<void> | undefined
  /** Shared by the waiting jobs. */
  #nextChange: Promise<void> | undefined

  constructor(deps: JobBatchDeps<K, V>, jobs: readonly Job<K, V>[]) {
    this.#deps = deps
    this.#unfinished = new Map(jobs.map((job, index) => [job, index]))
  }

  /** Holds a job until all others have arrived or left, so that their starts count toward a rate limit together. */
  // oxlint-disable-next-line typescript/promise-function-async -- the last job passes without a suspension
  pass(job: Job<K, V>): Promise<void> | undefined {
    if (this.#passed.delete(job)) return undefined
    this.#waiting.add(job)
    if (this.#waiting.size < this.#unfinished.size || this.#call !== undefined)
      return (this.#nextChange ??= this.#changed.wait())
    const notReady = this.#deps.gate?.pass(job)
    if (notReady !== undefined) return notReady
    for (const other of this.#waiting) this.#passed.add(other)
    this.#waiting.clear()
    this.#wake()
    return this.pass(job)
  }

  handlerOf(job: Job<K, V>): QueueHandler<K, V> {
    return async (record, context) =>
      new Promise((resolve, reject) => {
        this.#members.push({ job, record, context, resolve, reject, isSettled: false })
        this.#callIfComplete()
      })
  }

  /** Called when a job has its acknowledgement, whether or not it has reached the handler. */
  leave(job: Job<K, V>): void {
    this.#unfinished.delete(job)
    this.#waiting.delete(job)
    this.#passed.delete(job)
    if (this.#waiting.size === this.#unfinished.size) this.#wake()
    this.#callIfComplete()
  }

  /** A handler may run on after it has settled all its jobs. */
  async ended(): Promise<void> {
    await this.#call
  }

  #indexOf({ job }: Member<K, V>): number {
    return this.#unfinished.get(job) ?? 0
  }

  #wake(): void {
    this.#nextChange = undefined
    this.#changed.notify()
  }

  #callIfComplete(): void {
    const members = this.#members
    if (members.length === 0 || members.length < this.#unfinished.size) return
    this.#members = []
    members.sort((left, right) => this.#indexOf(left) - this.#indexOf(right))
    this.#call = callHandler(this.#deps, members).then(() => {
      this.#call = undefined
      this.#wake()
    })
  }
}

/** Settles every member, and never rejects. */
async function callHandler<K, V>(
  { cluster, batching, onAbandoned }: JobBatchDeps<K, V>,
  members: readonly Member<K, V>[],
): Promise<void> {
  const { timeoutMs, handler } = batching
  const call = new BatchCall(members)
  const run = async (signal: AbortSignal): Promise<void> => {
    try {
      await handler(call.items(), { signal }, call.writes)
    } catch (error) {
      // The handler's own error comes first, but the jobs that it has completed still need their writes.
      await call.confirmWrites()
      throw error
    }
    const failure = await call.confirmWrites()
    if (failure !== undefined) throw failure
  }
  const stopping = call.stopping.signal
  const limited = async (): Promise<void> =>
    timeoutMs === undefined
      ? run(stopping)
      : withTimeLimit(run, { cluster, timeoutMs, stopping, onAbandoned })
  try {
    await (cluster.ports.clock.virtual?.runHandler(limited, timeoutMs !== undefined) ?? limited())
    call.end(undefined)
  } catch (error) {
    call.end({ error })
  }
}

/** The outcomes of the jobs in one call of the handler. */
class BatchCall<K, V> {
  readonly writes = new PendingWrites()
  /** Aborts once all unsettled jobs are aborted. One cancelled job must not stop the others. */
  readonly stopping = new AbortController()
  readonly #members: readonly Member<K, V>[]
  /** The results that wait for the handler's writes. */
  readonly #unconfirmed = new Map<Member<K, V>, unknown>()
  #phase: 'running' | 'returned' | 'failed' = 'running'

  constructor(members: readonly Member<K, V>[]) {
    this.#members = members
    const onAbort = (reason: unknown): void => {
      if (members.every((one) => one.isSettled || one.job.isAborted())) this.stopping.abort(reason)
    }
    for (const { job } of members) job.onAbort = onAbort
  }

  items(): readonly BatchItem<K, V>[] {
    return this.#members.map((member) => ({
      record: member.record,
      context: member.context,
      complete: (result) => {
        if (!this.#settles(member)) return
        if (this.writes.mayFail) this.#unconfirmed.set(member, result)
        else member.resolve(result)
      },
      fail: (error) => {
        if (this.#settles(member)) member.reject(error)
      },
    }))
  }

  /** Called when the handler has ended. Resolves with the failure of a write that it has not awaited. */
  async confirmWrites(): Promise<SluiceError | undefined> {
    const failure = await this.writes.close()
    for (const [member, result] of this.#unconfirmed)
      if (failure === undefined) member.resolve(result)
      else member.reject(failure)
    return failure
  }

  /** Settles the remaining jobs. A handler may have skipped an aborted job, so its return does not complete that one. */
  end(failure: { readonly error: unknown } | undefined): void {
    this.#phase = failure === undefined ? 'returned' : 'failed'
    for (const { job, resolve, reject } of this.#members) {
      job.onAbort = undefined
      if (failure !== undefined) reject(failure.error)
      else if (job.isAborted()) reject(job.signal.reason)
      else resolve(undefined)
    }
  }

  /** After a throw or a timeout, the handler's other work may still settle jobs that have failed by then. */
  #settles(member: Member<K, V>): boolean {
    if (this.#phase === 'failed') return false
    const problem = member.isSettled
      ? 'is settled already: call complete or fail once'
      : this.#phase === 'returned' &&
        'was completed when its handler returned: await all work before the handler returns'
    if (problem !== false)
      throw new SluiceError('INVALID_ARGUMENT', `job ${member.record.id} ${problem}`)
    member.isSettled = true
    return true
  }
}
