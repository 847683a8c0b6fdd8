/**
 * Prepares the check of the partitioners of joined and grouped topics. It samples their newest keys, because a task may process one
 * side of a join before it has seen a record of the other, as after every restart.
 */
import { internalName } from '../../../../cluster/ownership/core/names.ts'
import { TopicPartitioning } from './partitioner-check.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { offAbort, onAbort } from '../../../../runtime/on-abort.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { readRange } from '../changes/read-range.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type FailedRecord, type StreamsClient } from '../streams-options.ts'
import { type PlanDeps, type TaskPlan, type TaskTopic } from './task-plan.ts'

const sampledPartitionCountMax = 16
const sampledOffsetCount = 50
/** An unavailable partition does not prevent the start. The tasks learn from their records too. */
const sampleMsMax = 3000

/** Other processes read the other partitions, so only a sample shows a key that has appeared there. */
const sampleIntervalMs = 5000
const groupingKinds = ['count', 'reduce', 'aggregate', 'cogroup', 'toTable']

type Checks = Pick<TaskPlan, 'joinedTopics' | 'groupedTopics'>
type Reader = Pick<PlanDeps, 'admin' | 'cluster'>

export async function sampleJoinedTopics(
  { coPartitions, nodes }: Topology,
  { tasks, time }: Pick<TaskPlan, 'tasks' | 'time'>,
  deps: PlanDeps,
): Promise<Checks> {
  const found = new Map(tasks.flatMap(({ topics }) => topics).map((topic) => [topic.name, topic]))
  const all = new Map<string, TopicPartitioning>()
  const partitioningOf = (topic: TaskTopic): TopicPartitioning => {
    const { name, fullName, partitionCount } = topic
    return all.getOrInsertComputed(
      name,
      () => new TopicPartitioning(fullName, partitionCount, name !== fullName),
    )
  }
  for (const { operator, topics: names } of coPartitions) {
    // The response of a foreign-key join returns to the partition of its row, whatever the key.
    const topics = [...new Set(names)]
      .flatMap((name) => found.get(name) ?? [])
      .filter((topic) => topic.partitionCount > 1 && !isResponseTopic(topic))
    const sides = topics.length > 1 ? topics.map(partitioningOf) : []
    for (const side of sides) for (const other of sides) side.joinWith(other, operator)
  }
  const groupedTopics = new Map<string, readonly TopicPartitioning[]>()
  for (const node of nodes.filter(({ kind = '' }) => groupingKinds.includes(kind))) {
    const topics = time
      .inputsOf(node)
      .flatMap((name) => found.get(name) ?? [])
      .filter((topic) => !isResponseTopic(topic))
    const isSplit = topics.some(({ partitionCount }) => partitionCount > 1)
    if (isSplit && topics.some(({ name, fullName }) => name === fullName))
      groupedTopics.set(node.name, topics.map(partitioningOf))
  }
  await sampleAll([...all.values()], deps, deps.deadline.signal)
  return { joinedTopics: all, groupedTopics }
}

/** See `TaskOptions.keyCheckOf`. */
export function keyCheckOf(
  { groupedTopics }: Checks,
  operator: string,
  inputOf: () => FailedRecord | undefined,
): (() => void) | undefined {
  const topics = groupedTopics.get(operator)
  if (topics === undefined) return undefined
  const grouping = { operator, topics }
  return () => {
    const input = inputOf()
    const key = input?.raw().key
    if (input === undefined || key === undefined || key.length === 0) return
    const own = topics.find(({ name }) => name === input.topic)
    own?.checkGrouped({ key, partition: input.partition }, grouping)
  }
}

/** Samples the input topics of an aggregate again while it gets keys of another partitioner, until `signal` aborts. */
export async function watchPartitioners(
  { groupedTopics }: Checks,
  client: StreamsClient,
  signal: AbortSignal,
): Promise<void> {
  const reader = { admin: client.admin, cluster: client.connection() }
  while (groupedTopics.size > 0 && !signal.aborted) {
    await sleep(longTermOf(reader.cluster.ports.clock), sampleIntervalMs, signal)
    const due = [...groupedTopics.values()].filter((all) => all.some((one) => one.needsSample))
    await sampleAll([...new Set(due.flat())], reader, signal)
  }
}

async function sampleAll(
  topics: readonly TopicPartitioning[],
  reader: Reader,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (topics.length === 0 || signal?.aborted === true) return
  const ended = new AbortController()
  const end = (): void => {
    ended.abort()
  }
  const timer = reader.cluster.ports.clock.after(sampleMsMax, end)
  onAbort(signal, end)
  try {
    for (const topic of topics) {
      topic.needsSample = false
      if (!topic.isInternal) await sample(topic, reader, ended.signal)
    }
  } finally {
    timer.cancel()
    offAbort(signal, end)
  }
}

function isResponseTopic({ name, fullName }: TaskTopic): boolean {
  return name !== fullName && name.endsWith(internalName('', 'answers'))
}

async function sample(
  into: TopicPartitioning,
  { admin, cluster }: Reader,
  signal: AbortSignal,
): Promise<void> {
  const { name: topic, partitionCount } = into
  const count = Math.min(partitionCount, sampledPartitionCountMax)
  await mapBounded(count, [...Array(count).keys()], async (partition) => {
    try {
      const options = { partitions: [partition], signal }
      const [end] = await admin.listOffsets(topic, { type: 'latest' }, options)
      const to = end?.offset ?? 0
      const range = { topic, partition, from: Math.max(0, to - sampledOffsetCount), to }
      for await (const records of readRange(cluster, range, signal)) {
        const keys = records.flatMap((record) => record.raw().key ?? [])
        for (const key of keys.filter(({ length }) => length > 0)) into.learn(key, partition)
      }
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
    }
  })
}
