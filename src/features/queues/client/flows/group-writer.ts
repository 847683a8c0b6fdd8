/**
 * Sends the jobs of one call as a group. The tree is walked level by level and sent in parts, so children from a
 * generator are never all in memory.
 */
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { createdHeaders } from '../../../../client/producer/send-trace.ts'
import { endWith, type Span } from '../../../../ports/tracer.ts'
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
import {
  checkJobIndex,
  FlowJob,
  type FlowJobs,
  type FlowNode,
  flowRecordOf,
  markUsed,
} from './flow-job.ts'

interface Written {
  readonly partition: number
  /** False if the run that wants to suspend is stale. */
  readonly isDone: boolean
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
  #span: Span | undefined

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

  /** Nothing is added unless the last part arrives. */
  async write(top: FlowJobs): Promise<Written> {
    const { action, queue } = this.#change
    const tracer = this.#client.cluster.ports.diagnostics?.tracer()
    this.#span = tracer?.start({ name: 'send', topic: action === 'add' ? queue : undefined })
    const written = this.#write(top)
    return this.#span === undefined
      ? written
      : endWith(this.#span, written, () => ({ recordCount: this.#sentCount }))
  }

  async #write(top: FlowJobs): Promise<Written> {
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
    checkJobIndex(index)
    const record = this.#span === undefined ? encoded.record : traced(this.#span, encoded.record)
    const bytes = flowRecordBytes(record)
    if (bytes > flowLimits.jobBytesMax) {
      const message = `a job of ${record.topic} has ${bytes} bytes, and one in a flow can have at most ${flowLimits.jobBytesMax}: store its data elsewhere, and pass the location`
      throw new SluiceError('MESSAGE_TOO_LARGE', message)
    }
    this.#jobs.push({
      ...encoded,
      record,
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

  async #send(isLast: boolean): Promise<Written> {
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

/** Like a record of `sendMany`, a job gets a `create` span, unless it carries a trace context. */
function traced(span: Span, record: FlowRecord): FlowRecord {
  const headers = record.headers.map(({ header: name, value }) => ({ name, value }))
  const added = createdHeaders(span, { topic: record.topic, headers })
  const missing = added.filter(({ name }) => headers.every((own) => own.name !== name))
  return flowRecordOf(record.topic, { ...record, headers: [...headers, ...missing] })
}
