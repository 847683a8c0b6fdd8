/**
 * Prepares the check of the partitioners of joined topics. It samples their newest keys, because a task may process one
 * side of a join before it has seen a record of the other, as after every restart.
 */
import { internalName } from '../../../core/ownership/names.ts'
import { TopicPartitioning } from './partitioner-check.ts'
import { type Topology } from '../../../core/topology/topology.ts'
import { SluiceError } from '../../client/errors.ts'
import { offAbort, onAbort } from '../../runtime/on-abort.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import { readRange } from '../changes/read-range.ts'
import { type PlanDeps, type PlannedTask, type TaskTopic } from './task-plan.ts'

const sampledPartitionCountMax = 16
const sampledOffsetCount = 50
/** An unavailable partition does not prevent the start. The tasks learn from their records too. */
const sampleMsMax = 3000

/** Returns the joined topics that have several partitions, by their names in the topology. */
export async function sampleJoinedTopics(
  { coPartitions }: Topology,
  tasks: readonly PlannedTask[],
  deps: PlanDeps,
): Promise<ReadonlyMap<string, TopicPartitioning>> {
  const found = new Map(tasks.flatMap(({ topics }) => topics).map((topic) => [topic.name, topic]))
  const all = new Map<string, TopicPartitioning>()
  const sampled: (readonly [TaskTopic, TopicPartitioning])[] = []
  const partitioningOf = (topic: TaskTopic): TopicPartitioning => {
    const { name, fullName, partitionCount } = topic
    const known = all.get(name)
    if (known !== undefined) return known
    const created = new TopicPartitioning(fullName, partitionCount, name !== fullName)
    if (name === fullName) sampled.push([topic, created])
    all.set(name, created)
    return created
  }
  for (const { operator, topics: names } of coPartitions) {
    // The response of a foreign-key join returns to the partition of its row, whatever the key.
    const topics = [...new Set(names)]
      .flatMap((name) => found.get(name) ?? [])
      .filter((topic) => topic.partitionCount > 1 && !isResponseTopic(topic))
    const sides = topics.length > 1 ? topics.map(partitioningOf) : []
    for (const side of sides) for (const other of sides) side.joinWith(other, operator)
  }
  if (sampled.length === 0) return all
  const ended = new AbortController()
  const end = (): void => {
    ended.abort()
  }
  const timer = deps.cluster.ports.clock.after(sampleMsMax, end)
  onAbort(deps.deadline.signal, end)
  try {
    for (const [topic, into] of sampled) await sample(topic, into, deps, ended.signal)
  } finally {
    timer.cancel()
    offAbort(deps.deadline.signal, end)
  }
  return all
}

function isResponseTopic({ name, fullName }: TaskTopic): boolean {
  return name !== fullName && name.endsWith(internalName('', 'answers'))
}

async function sample(
  { fullName: topic, partitionCount }: TaskTopic,
  into: TopicPartitioning,
  { admin, cluster }: PlanDeps,
  signal: AbortSignal,
): Promise<void> {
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
