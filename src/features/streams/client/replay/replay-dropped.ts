/**
 * `replayDroppedRecords`, which asks the tasks of a running application to replay their dropped records. It needs no
 * topology: it reaches the tasks as a query does, and reads the outcome from the topic of dropped records.
 */
import { remainingRecordsOptions } from '../../../../config/client-defaults.ts'
import { droppedRecordsTopic, tasksTopic } from '../../../../cluster/ownership/core/names.ts'
import { hashOf } from '../../core/topology/offset-metadata.ts'
import { cancelled } from '../../../../client/cluster/deadline.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { FetchCollector } from '../../../../client/consumer/fetch-collector.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { keepAlive } from '../../../../runtime/background.ts'
import { Lifecycle } from '../../../../runtime/lifecycle.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { readRange } from '../changes/read-range.ts'
import { type TaskTopic } from '../plan/task-plan.ts'
import { QueryChannel } from '../queries/query-channel.ts'
import { type FailedRecord, type StreamsClient } from '../streams-options.ts'
import {
  encodeReplayRequest,
  fieldOf,
  replayHeaderOf,
  type ReplayRequest,
  type ReplayStatus,
} from './task-replay.ts'

const concurrentTaskCountMax = 8
const pollIntervalMs = 100
/** The longest wait for a task's next commit. */
const stallMsMax = 60_000
const lookupTimeoutMs = 30_000

const rebuild = 'To include them, reset the application, which reprocesses its input'
const explanations: Readonly<Record<string, string>> = {
  late: `A stream-stream join or a versioned table no longer has the state of their time, or they hold class instances without a serde. For later records, raise graceMs or historyMs, or pass a serde. ${rebuild}`,
  expired: `Their window is older than its retentionMs. Raising that helps only later records. ${rebuild}`,
  'final-result': `They would change a final result that another operator has used, or the bounds of a final session. ${rebuild}`,
  'out-of-order': `The newer records of their key are no longer stored. If the order cannot change the result, as in a sum without ttlMs, pass ordered: false and replay again. In toTable, a deletion may have replaced them: write the row again with a current time if it is valid. Raising graceMs helps only later records. ${rebuild}`,
  'row-replaced': `The table no longer has the row of their time. Give it historyMs. ${rebuild}`,
  'newer-row': 'The table has no row of their time. Write such a row, and replay again',
  'late-row': `The table has applied these rows, but a join cannot take back its earlier results. ${rebuild}`,
  future: 'Their time was too far ahead. Write them to the input again, with the right time',
  'no-key': 'They have no key. Write them to the input again, with a key',
  failed: 'An operator failed, and onError skipped them. Fix it, and replay again',
  reset:
    'The operator or its state has been replaced since, as by a reset, which reads the input again',
}

/** The dropped records of one operator that a replay has rejected for one reason. */
export interface RejectedRecords {
  /** The operator that dropped them. */
  readonly operator: string
  /** A value of the header `dead-letter-reason`, or `reset`. */
  readonly reason: string
  /** The reason in words, with the next step. */
  readonly message: string
  /** The number of records. */
  readonly count: number
}

/** The result of `replayDroppedRecords`. */
export interface ReplayResult {
  /** The number of records that their operators have applied. */
  readonly replayedCount: number
  /** The records that stay in the topic. */
  readonly rejected: readonly RejectedRecords[]
}

/**
 * Gives the records in `APPLICATION-dropped-records` to their operators again, which correct and emit their
 * results where that is still possible. Each record is applied once, however often this is called.
 * Resolves when the application has committed. Rejects with `GROUP_ID_NOT_FOUND` unless it is running.
 *
 * @example
 * const { replayedCount, rejected } = await replayDroppedRecords(client, 'billing')
 */
export async function replayDroppedRecords(
  client: StreamsClient,
  applicationId: string,
  options: { readonly signal?: AbortSignal } = {},
): Promise<ReplayResult> {
  // Fetches run in the background, so a process with no other work would exit.
  const keepAliveTimer = keepAlive(client.connection().ports.clock)
  try {
    return await replay(client, applicationId, options.signal ?? new AbortController().signal)
  } finally {
    keepAliveTimer?.cancel()
  }
}

async function replay(
  client: StreamsClient,
  applicationId: string,
  signal: AbortSignal,
): Promise<ReplayResult> {
  const { members } = await client.admin.groups.describe(applicationId)
  const tasks = await findTopic(client, tasksTopic(applicationId), signal)
  if (members.length === 0 || tasks === undefined) {
    const message = `Application ${applicationId} is not running. Its own tasks replay the records: start it first`
    throw new SluiceError('GROUP_ID_NOT_FOUND', message)
  }
  const dropped = await findTopic(client, droppedRecordsTopic(applicationId), signal)
  if (dropped === undefined) return { replayedCount: 0, rejected: [] }
  const offsetOf = async (type: 'earliest' | 'latest'): Promise<number> =>
    (await client.admin.listOffsets(dropped.name, { type }, { signal }))[0]?.offset ?? 0
  const [from, to] = [await offsetOf('earliest'), await offsetOf('latest')]
  const starts = await runTasks(client, tasks, { topic: hashOf(dropped.id), from, to }, signal)
  const range = { topic: dropped.name, partition: 0, from, to: await offsetOf('latest') }
  return outcomeOf(readRange(client.connection(), range, signal), starts, to)
}

async function findTopic(
  client: StreamsClient,
  name: string,
  signal: AbortSignal,
): Promise<TaskTopic | undefined> {
  const cluster = client.connection()
  const atMs = cluster.ports.clock.nowMs() + lookupTimeoutMs
  const { id, partitions = [] } = (await existingTopic(cluster, name, { atMs, signal })) ?? {}
  return id === undefined
    ? undefined
    : { name, fullName: name, id, partitionCount: partitions.length }
}

/** Returns the offset at which each owner began. */
async function runTasks(
  client: StreamsClient,
  topic: TaskTopic,
  request: ReplayRequest,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const cluster = client.connection()
  const { clock, telemetry } = cluster.ports
  const lifecycle = new Lifecycle(telemetry, () => undefined) // a request then times out
  const isClosed = (): boolean => lifecycle.isClosing
  const reading = new FetchCollector(cluster, remainingRecordsOptions, { isClosed })
  const producer = client.producer({ lingerMs: 0 })
  const answer = async (): Promise<undefined> => Promise.resolve(undefined)
  cluster.use(topic.name)
  const channel = new QueryChannel({
    cluster,
    lifecycle,
    tasksTopic: topic,
    producer,
    reading,
    answer,
  })
  const ask = async (task: number, to: number): Promise<ReplayStatus> => {
    if (signal.aborted) throw cancelled('the replay', 'unknown')
    const text = await channel.ask(task, encodeReplayRequest({ ...request, to }))
    const status = JSON.parse(text) as ReplayStatus // `TaskReplay.serve` wrote it
    if (status.error !== undefined) throw new SluiceError(status.error.code, status.error.message)
    return status
  }
  const run = async (task: number): Promise<readonly (readonly [string, number])[]> => {
    const { owners, offset: first } = await ask(task, 0)
    let reached = { offset: first, atMs: clock.nowMs() }
    while (owners.length > 0 && reached.offset < request.to) {
      const { offset } = await ask(task, request.to)
      if (offset > reached.offset) reached = { offset, atMs: clock.nowMs() }
      else if (clock.nowMs() - reached.atMs < stallMsMax) await sleep(clock, pollIntervalMs, signal)
      else {
        const message = `task ${task} of ${topic.name} has not committed for ${stallMsMax} ms. If the application is paused, resume it and replay again`
        throw new SluiceError('TIMED_OUT', message)
      }
    }
    return owners.map((owner) => [owner, first])
  }
  try {
    const { taskCount } = await ask(0, 0)
    const starts = await mapBounded(concurrentTaskCountMax, [...Array(taskCount).keys()], run)
    return new Map(starts.flat())
  } finally {
    await reading.fetcher.close()
    await lifecycle.close()
    await producer.close()
    cluster.release(topic.name)
  }
}

/** The records at or above `end` are new, or the copies of those that this replay has rejected. */
async function outcomeOf(
  batches: AsyncIterable<readonly FailedRecord[]>,
  starts: ReadonlyMap<string, number>,
  end: number,
): Promise<ReplayResult> {
  let replayedCount = 0
  const rejected = new Map<string, RejectedRecords>()
  const reject = (record: FailedRecord, reason = fieldOf(record, 'reason') ?? ''): void => {
    const operator = fieldOf(record, 'operator') ?? ''
    const count = (rejected.get(`${operator} ${reason}`)?.count ?? 0) + 1
    const message = explanations[reason] ?? 'The application did not write them'
    rejected.set(`${operator} ${reason}`, { operator, reason, message, count })
  }
  for await (const records of batches)
    for (const record of records) {
      const [owner] = replayHeaderOf(record) ?? []
      const start = owner === undefined ? undefined : starts.get(owner)
      const original = Number(fieldOf(record, 'replayed') ?? Infinity)
      const isCopy = start !== undefined && original >= start && original < end
      if (record.offset >= end && !isCopy) continue
      if (record.offset >= end) replayedCount--
      if (record.offset >= end || owner === undefined) reject(record)
      else if (start !== undefined) replayedCount += Number(record.offset >= start)
      else if (original === Infinity) reject(record, 'reset')
    }
  return { replayedCount, rejected: [...rejected.values()] }
}
