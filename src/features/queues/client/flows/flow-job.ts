/**
 * Describes the jobs of a flow before they are added, and sends them as one group. The tree is walked level by level
 * and sent in parts, so children from a generator are never all in memory.
 */
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { rejectOption } from '../../../../client/handler/options.ts'
import { callOptionNames } from '../../../../client/ignored-arguments.ts'
import { checkIsObject, checkNames } from '../../../../client/option-checks.ts'
import { type RecordHeader } from '../../../../protocol/core/record/batch-writer.ts'
import {
  type FlowChange,
  type FlowChanged,
  flowItemCountMax,
  flowLimits,
  flowPartBytes,
  type FlowRecord,
  flowRecordBytes,
  type NewFlowJob,
} from '../../core/api/flows.ts'
import { jobIdAt, newGroupId, refAt } from '../../core/flow/flow-ids.ts'
import { type FlowClient } from './flow-client.ts'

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

interface FlowNode {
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

/** Adds a flow, and returns the ID of its root. Each request has its own deadline. */
export async function addFlow(
  client: FlowClient,
  { queue, root }: { readonly queue: string; readonly root: FlowJob },
  deadline: () => Deadline,
): Promise<string> {
  const writer = new GroupWriter(client, { action: 'add', queue, jobId: '', run: 0 }, deadline)
  const { partition } = await writer.write([root])
  return jobIdAt(partition, refAt(writer.group, 0))
}

/** Sends the jobs of one group. */
export class GroupWriter {
  readonly group: string
  readonly #client: FlowClient
  readonly #deadline: () => Deadline
  readonly #isReplay: (() => Promise<boolean>) | undefined
  #change: FlowChange
  /** The parents whose children have yet to be sent. */
  readonly #parents: { readonly index: number; readonly node: FlowNode }[] = []
  #jobs: NewFlowJob[] = []
  #bytes = 0
  #sentCount = 0
  #partition: number | undefined

  /** `isReplay` is called if the job that wants to suspend has already finished. */
  constructor(
    client: FlowClient,
    change: FlowChange,
    deadline: () => Deadline,
    isReplay?: () => Promise<boolean>,
  ) {
    const { clock, entropy } = client.cluster.ports
    this.group = newGroupId(clock.wallMs(), entropy.uuid())
    this.#client = client
    this.#change = change
    this.#deadline = deadline
    this.#isReplay = isReplay
  }

  /** `isDone` is false if the run that wants to suspend is stale. Nothing is added unless the last part arrives. */
  async write(top: FlowJobs): Promise<{ readonly partition: number; readonly isDone: boolean }> {
    await this.#addAll(top, undefined)
    for (const { index, node } of this.#parents) {
      for (const chain of node.chains)
        await this.#add(FlowJob.nodeOf(chain.at(-1), chain.slice(0, -1)), index)
      if (node.children !== undefined) await this.#addAll(node.children, index)
    }
    return this.#send(true)
  }

  async #addAll(jobs: FlowJobs, parent: number | undefined): Promise<void> {
    markUsed(jobs)
    if (Symbol.asyncIterator in jobs)
      for await (const job of jobs) await this.#add(FlowJob.nodeOf(job), parent)
    else
      for (const job of jobs) {
        const waiting = this.#add(FlowJob.nodeOf(job), parent)
        if (waiting !== undefined) await waiting
      }
  }

  /** Returns a promise only if it must wait, which would otherwise cost every job a suspension. */
  #add(node: FlowNode, parent: number | undefined): Promise<unknown> | undefined {
    const encoded = node.encode()
    if ('then' in encoded)
      return encoded.then(async (job) => this.#add({ ...node, encode: () => job }, parent))
    const index = this.#sentCount + this.#jobs.length
    if (index >= flowLimits.jobCountMax)
      rejectOption(
        `no job was added, because a flow can have at most ${flowLimits.jobCountMax} jobs: split the work into several flows`,
      )
    const bytes = flowRecordBytes(encoded.record)
    if (bytes > flowLimits.jobBytesMax) {
      const message = `a job of ${encoded.record.topic} has ${bytes} bytes, and one in a flow can have at most ${flowLimits.jobBytesMax}: store its data elsewhere, and pass the location`
      throw new SluiceError('MESSAGE_TOO_LARGE', message)
    }
    this.#jobs.push({
      ...encoded,
      ...(parent !== undefined && { parent }),
      ...(node.isParent && { isParent: true }),
      ...(node.isOptional && { isOptional: true }),
    })
    if (node.isParent) this.#parents.push({ index, node })
    this.#bytes += bytes
    return this.#jobs.length >= flowItemCountMax || this.#bytes >= flowPartBytes
      ? this.#send(false)
      : undefined
  }

  async #send(isLast: boolean): Promise<{ readonly partition: number; readonly isDone: boolean }> {
    const deadline = this.#deadline()
    const partition = (this.#partition ??= await this.#client.partitionFor(this.#change, deadline))
    const part = { group: this.group, first: this.#sentCount, jobs: this.#jobs, isLast }
    this.#sentCount += this.#jobs.length
    this.#jobs = []
    this.#bytes = 0
    const send = async (): Promise<FlowChanged> =>
      this.#client.change({ ...this.#change, part }, deadline, partition)
    const { isDone, mayBeReplay } = await send()
    if (mayBeReplay !== true || part.first > 0 || (await this.#isReplay?.()) !== true)
      return { partition, isDone }
    this.#change = { ...this.#change, isReplay: true }
    return { partition, isDone: (await send()).isDone }
  }
}

const usedIterators = new WeakSet()

/** A generator that is passed again would yield nothing, and its parent would run without its children. */
function markUsed(jobs: FlowJobs): void {
  if (!('next' in jobs)) return
  if (usedIterators.has(jobs))
    rejectOption('this generator of children has been used: create a new one for each call')
  usedIterators.add(jobs)
}
