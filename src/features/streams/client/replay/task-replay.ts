/**
 * Gives a task's dropped records to their operators again, when `replayDroppedRecords` asks for it. The task commits its
 * position in the topic of dropped records with its offsets, as `r=TOPIC:OFFSET`, so each record is replayed once. A
 * record that its operator rejects is appended to that topic again, where the next replay finds it.
 */
import { textOf, utf8 } from '../../../../base/bytes.ts'
import { copyOf } from '../../../../base/deep-copy.ts'
import { droppedRecordsTopic } from '../../../../cluster/ownership/core/names.ts'
import { type GraphNode } from '../../core/topology/graph.ts'
import { entryOf, hashOf } from '../../core/topology/offset-metadata.ts'
import { type DroppedRecord, type DropReason, type Missed } from '../../core/topology/operator.ts'
import { HeldRecordCodec } from '../../core/topology/reorder/held-record.ts'
import { type Task } from '../../core/topology/task.ts'
import { toOperatorError } from '../../core/topology/topology-error.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { readRange } from '../changes/read-range.ts'
import { type PlannedTask } from '../plan/task-plan.ts'
import { type FailedRecord } from '../streams-options.ts'
import { dropCodes } from '../tasks/error-handler.ts'
import { bytesRecordOf } from '../tasks/partition-input.ts'
import { type TaskContext } from '../tasks/task-context.ts'

/** The most offsets that one request reads, and the most records that one step replays. */
const readCountMax = 10_000
const stepCountMax = 256

/** `topic` is the hash of the topic's ID. With `to` 0, the request only asks for the status. */
export interface ReplayRequest {
  readonly topic: string
  readonly from: number
  readonly to: number
}

export interface ReplayStatus {
  readonly taskCount: number
  /** See `ReplayHeader`. */
  readonly owners: readonly string[]
  /** The task has committed the replay of its records below this offset. */
  readonly offset: number
  readonly error?: Pick<SluiceError, 'code' | 'message'> | undefined
}

/** The header `dead-letter-replay`. `owner` names the operator, its partition and its state, which a reset replaces. */
type ReplayHeader = readonly [owner: string, missed: Missed, record: string]

/** A request has the form of a query of the store without a name, which a release without replays ignores. */
export function encodeReplayRequest({ topic, from, to }: ReplayRequest): string {
  return JSON.stringify(['', topic, null, null, from, to])
}

export function decodeReplayRequest(text: string): ReplayRequest | undefined {
  if (!text.startsWith('[""')) return undefined
  const [, topic, , , from, to] = JSON.parse(text) as ['', string, null, null, number, number]
  return { topic, from, to }
}

/** Returns the last header `dead-letter-NAME`. An earlier one belongs to the input record. */
export function fieldOf({ headers }: FailedRecord, name: string): string | undefined {
  const value = headers.findLast((header) => header.name === `dead-letter-${name}`)?.value
  return value && textOf(value)
}

/** Returns undefined if the record cannot be replayed. */
export function replayHeaderOf(record: FailedRecord): ReplayHeader | undefined {
  const isOwn = record.headers.at(-2)?.name === 'dead-letter-replay'
  try {
    const header: unknown = JSON.parse((isOwn ? fieldOf(record, 'replay') : undefined) ?? 'null')
    return Array.isArray(header) ? (header as unknown as ReplayHeader) : undefined // `headerOf` wrote it
  } catch {
    return undefined // any client may write to the topic
  }
}

interface Owner {
  readonly id: string
  readonly node: GraphNode
  readonly codec: HeldRecordCodec
}

interface Pending {
  readonly record: FailedRecord
  readonly header: ReplayHeader
  readonly owner: Owner
}

export class TaskReplay {
  readonly #context: TaskContext
  readonly #owners: readonly Owner[]
  #topic = ''
  #readOffset = 0
  #replayedOffset = 0
  #flushedOffset = 0
  #committedOffset = 0
  #isReading = false
  #pending: Pending[] = []
  #current: (Pending & { isRejected: boolean }) | undefined

  constructor({ part, partition, topics, changelogs }: PlannedTask, context: TaskContext) {
    this.#context = context
    const inputIds = topics.map(({ id }) => id).sort()
    this.#owners = part.nodes.flatMap((node) => {
      const [store = node.time.history] = node.stores()
      const changelog = store && changelogs.get(store)
      const parent = part.nodes.find(({ children }) => children.includes(node))
      if (changelog === undefined || parent === undefined) return []
      const id = `${node.name} ${partition} ${hashOf([changelog.id, ...inputIds].join())}`
      return { id, node, codec: new HeldRecordCodec(parent) }
    })
  }

  /** True if `run` has work. */
  get isReady(): boolean {
    return this.#replayedOffset < this.#readOffset
  }

  resume(metadata: readonly string[]): void {
    for (const each of metadata) {
      const [, topic, offset] = /^(\w+):(\d{1,16})$/.exec(entryOf(each, 'r=') ?? '') ?? []
      if (topic !== undefined && Number(offset) > this.#readOffset)
        this.#seek(topic, Number(offset))
    }
  }

  /** Returns the entries for the metadata of the task's offsets. */
  commit(): readonly string[] {
    this.#flushedOffset = this.#replayedOffset
    return this.#flushedOffset === 0 ? [] : [`r=${this.#topic}:${this.#flushedOffset}`]
  }

  markCommitted(): void {
    this.#committedOffset = this.#flushedOffset
  }

  /** Returns the value of the header `dead-letter-replay`, or undefined if the record cannot be replayed. */
  headerOf(operator: string, { record, missed }: DroppedRecord): string | undefined {
    const owner = this.#owners.find(({ node }) => node.name === operator)
    const bytes = record && missed && owner?.codec.encode(record)
    return bytes && JSON.stringify([owner?.id, missed, textOf(bytes)])
  }

  /** Reads the task's next dropped records, unless some still wait for `run`. */
  async serve(
    request: ReplayRequest,
    cluster: ClusterView,
    signal: AbortSignal,
  ): Promise<ReplayStatus> {
    let error: ReplayStatus['error']
    if (!this.#isReading && !this.isReady) {
      if (request.topic !== this.#topic) this.#seek(request.topic, 0) // the topic is new
      this.#isReading = true
      try {
        await this.#read(request, cluster, signal)
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
        if (!signal.aborted) error = { code: cause.code, message: cause.message }
      } finally {
        this.#isReading = false
      }
    }
    const taskCount = this.#context.plan.tasks.length
    const offset = request.topic === this.#topic ? this.#committedOffset : 0
    return { taskCount, owners: this.#owners.map(({ id }) => id), offset, error }
  }

  /** Replays one step of records. */
  run(task: Task, onError: (error: unknown) => void): void {
    for (const pending of this.#pending.splice(0, stepCountMax)) {
      const { owner, header } = pending
      this.#current = { ...pending, isRejected: false }
      try {
        this.#replay(task, owner, header)
      } catch (error) {
        onError(toOperatorError(owner.node.name, 'process', error))
        this.#reject('failed', header[1])
      }
      this.#current = undefined
      this.#replayedOffset = pending.record.offset + 1
    }
    if (this.#pending.length === 0) this.#replayedOffset = this.#readOffset
  }

  /** Returns false unless the operator drops the record that is being replayed. */
  rejects(operator: string, reason: DropReason, { missed }: DroppedRecord): boolean {
    if (this.#current?.owner.node.name !== operator || missed === undefined) return false
    this.#reject(dropCodes[reason] ?? 'late', missed)
    return true
  }

  #replay(task: Task, { node, codec }: Owner, [, missed, text]: ReplayHeader): void {
    const isWindow = missed.retentionMs !== undefined
    const finals = isWindow ? this.#context.plan.time.finalResultsOf(node) : 'none'
    if (finals === 'used') this.#reject('final-result', missed)
    else task.replay(node, codec.decode(utf8(text)), { ...missed, isFinal: finals !== 'none' })
  }

  #reject(reason: string, missed: Missed): void {
    const current = this.#current
    if (current === undefined || current.isRejected) return
    current.isRejected = true
    const { record, header } = current
    const { applicationId, collector, clock } = this.#context
    const fields = {
      reason,
      replayed: String(record.offset),
      replay: JSON.stringify([header[0], missed, header[2]]),
      group: applicationId,
    }
    const added = Object.entries(fields).map(([name, text]) => ({
      name: `dead-letter-${name}`,
      value: utf8(text),
    }))
    const kept = record.headers.filter(({ name }) => added.every((each) => each.name !== name))
    const content = copyOf(bytesRecordOf(record, [...kept, ...added]))
    const topic = droppedRecordsTopic(applicationId)
    collector.addDeadLetter({ record: { ...content, topic }, failedAtMs: clock.wallMs() })
  }

  async #read(request: ReplayRequest, cluster: ClusterView, signal: AbortSignal): Promise<void> {
    const from = Math.max(this.#readOffset, request.from)
    const to = Math.min(request.to, from + readCountMax)
    const topic = droppedRecordsTopic(this.#context.applicationId)
    const pending: Pending[] = []
    for await (const records of readRange(cluster, { topic, partition: 0, from, to }, signal))
      for (const record of records) {
        const header = replayHeaderOf(record)
        const owner = this.#owners.find(({ id }) => id === header?.[0])
        if (header !== undefined && owner !== undefined) pending.push({ record, header, owner })
      }
    this.#pending = pending
    this.#readOffset = Math.max(this.#readOffset, to)
  }

  #seek(topic: string, offset: number): void {
    this.#topic = topic
    this.#readOffset = offset
    this.#replayedOffset = offset
    this.#flushedOffset = offset
    this.#committedOffset = offset
  }
}
