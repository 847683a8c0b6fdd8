/** Describes the jobs of a flow before they are added. A handler's thread does that too, so this needs no client. */
import { rejectOption } from '../../../../client/handler/options.ts'
import { callOptionNames } from '../../../../client/ignored-arguments.ts'
import { checkIsObject, checkNames } from '../../../../client/option-checks.ts'
import { type RecordHeader } from '../../../../protocol/core/record/batch-writer.ts'
import { flowLimits, type FlowRecord, type NewFlowJob } from '../../core/api/flows.ts'

/** Jobs from `queue.job`: an array, or a generator that produces them one at a time. */
export type FlowJobs = Iterable<FlowJob> | AsyncIterable<FlowJob>

/** The options that make a job the parent of others. */
export interface ParentOptions {
  /** The job runs once these have completed, and can read their results. Default: none. */
  readonly children?: FlowJobs | undefined
  /** These run one after another, before the job. Each is the child of the next. Default: none. */
  readonly chain?: readonly FlowJob[] | undefined
}

/** Options of `queue.job`. */
export interface FlowJobOptions extends ParentOptions {
  /** One of the queue's `priorities`. Default `normal`. */
  readonly priority?: string | undefined
  /** The job is due this many ms after it has become ready. Default: at once. */
  readonly delayMs?: number | undefined
  /** The job is not due before this time, in ms since the Unix epoch. Default: at once. */
  readonly deliverAtMs?: number | undefined
  /** Replaces the queue's `ttlMs`. It counts from when the job is due. */
  readonly ttlMs?: number | undefined
  /**
   * The parent runs even if this job is dead or cancelled. Default `false`.
   *
   * If it fails, its unfinished descendants are cancelled. In a chain, only the first job can be optional.
   */
  readonly optional?: boolean | undefined
}

/** Returns a promise only while the job's queue has yet to be looked up. */
type Encode = () => NewFlowJob | Promise<NewFlowJob>

const flowNames = ['priority', 'delayMs', 'deliverAtMs', 'ttlMs', 'children', 'chain']
const refusals: Readonly<Record<string, string>> = {
  uniqueId: 'add a plain job with that ID, and let its handler call waitFor',
  deduplicationId: 'add a plain job with that ID, and let its handler call waitFor',
  transaction: 'add a plain job in the transaction, and let its handler call waitFor',
}
const hints = {
  delay: 'use delayMs',
  attempts: 'use client.jobs(name, { retry })',
  backoff: 'use client.jobs(name, { retry })',
  ignoreDependencyOnFailure: 'use optional: true',
  removeDependencyOnFailure: 'use optional: true',
  failParentOnFailure: 'a child fails its parent unless it has optional: true',
}

/** A job that is not added yet. Create it with `queue.job`, and pass it in `children`, in a `chain` or to `waitFor`. */
export class FlowJob {
  readonly #encode: Encode
  readonly #options: FlowJobOptions

  /** @internal */
  constructor(encode: Encode, options: FlowJobOptions) {
    this.#encode = encode
    this.#options = options
  }

  /**
   * `earlier` are the jobs of a chain that run before this one.
   *
   * @internal
   */
  static nodeOf(job: unknown, earlier: readonly FlowJob[] = []): FlowNode {
    if (!(job instanceof FlowJob))
      return rejectOption('a child must be the result of queue.job(value), such as pages.job(page)')
    const { children, chain = [], optional } = job.#options
    // The earlier jobs are its descendants, so their failure would be ignored too.
    if (optional === true && earlier.length > 0)
      rejectOption('only the first job of a chain can be optional: catch the error in its handler')
    const chains = [earlier, chain].filter(({ length }) => length > 0)
    const isParent = chains.length > 0 || (children ?? job.#options.chain) !== undefined
    return { encode: job.#encode, isOptional: optional === true, isParent, chains, children }
  }
}

export interface FlowNode {
  readonly encode: Encode
  readonly isOptional: boolean
  readonly isParent: boolean
  /** The last job of each is a child. */
  readonly chains: readonly (readonly FlowJob[])[]
  readonly children: FlowJobs | undefined
}

/** Throws `INVALID_ARGUMENT`. The root of a flow has the options of its call, and no parent. */
export function checkFlowOptions(call: 'add' | 'job', options: FlowJobOptions): void {
  checkIsObject(options, `${call}(value, { priority: 'high' })`)
  for (const [name, advice] of Object.entries(refusals))
    if (Reflect.get(options, name) !== undefined)
      rejectOption(`a job in a flow cannot have a ${name}: ${advice}`)
  checkNames(
    call,
    options,
    [...flowNames, ...(call === 'add' ? callOptionNames : ['optional'])],
    hints,
  )
  const { children, chain, optional }: Record<string, unknown> = { ...options }
  if (children !== undefined) checkFlowJobs('children', children)
  if (chain !== undefined && !Array.isArray(chain))
    rejectOption('chain must be an array, such as [fetch.job(url), parse.job(url)]')
  if (optional !== undefined && typeof optional !== 'boolean')
    rejectOption('optional must be true or false')
}

export function checkFlowJobs(what: string, jobs: unknown): void {
  const isIterable =
    typeof jobs === 'object' &&
    jobs !== null &&
    (Symbol.iterator in jobs || Symbol.asyncIterator in jobs)
  if (!isIterable) rejectOption(`${what} must be an array or a generator of queue.job(value)`)
}

export function flowRecordOf(
  topic: string,
  {
    key,
    value,
    headers,
  }: {
    readonly key?: Uint8Array | undefined
    readonly value: Uint8Array
    readonly headers: readonly RecordHeader[]
  },
): FlowRecord {
  const named = headers.map((one) => ({ header: one.name, ...(one.value && { value: one.value }) }))
  return { topic, ...(key && { key }), value, headers: named }
}

/** `index` counts the jobs of one call. It ends a generator that never does. */
export function checkJobIndex(index: number): void {
  if (index >= flowLimits.jobCountMax)
    rejectOption(
      `no job was added, because a flow can have at most ${flowLimits.jobCountMax} jobs: split the work into several flows`,
    )
}

const usedIterators = new WeakSet()

/** A generator that is passed again would yield nothing, and its parent would run without its children. */
export function markUsed(jobs: FlowJobs): void {
  if (!('next' in jobs)) return
  if (usedIterators.has(jobs))
    rejectOption('this generator of children has been used: create a new one for each call')
  usedIterators.add(jobs)
}
