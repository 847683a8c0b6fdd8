/** The endpoint that finds the dead-letter topics, and counts their records as `sluice dlq list` does. */
import { type Handlers } from '../../../app/web/api/handlers.ts'
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import { VisibleStatus } from '../../../app/web/status/visible-status.ts'
import { offsetsAt } from '../../../app/web/partition-offsets.ts'
import { partitionLeadersOf, type VisibleTopic } from '../../../app/web/visible-topics.ts'
import { missingPermissions } from '../../../client/cluster/permissions.ts'
import { SluiceError } from '../../../client/errors.ts'
import {
  deadLetterTopicsOf,
  isDeadLetterName,
  settledTopic,
} from '../../../cluster/ownership/core/names.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { queueOfDeadJobs } from '../client/admin/dead-letters/dead-flow-jobs.ts'
import { flowClientOf } from '../client/flows/flow-client.ts'

/** Counting reads the records on the broker's event loop. A larger topic, or one that is slow, gets an upper limit. */
const countedLengthMax = 10_000
const countTimeoutMs = 3000
const concurrencyMax = 4
/** The names that other tools use. Such a topic is listed only if it may hold dead-letter records. */
const customaryName = /(^|[._-])(dead|dead[._-]?letters?|dlq|dlt)([._-]|$)/i

export const deadLetterTopicHandlers = {
  'GET /dead-letters': async ({ access, input: { topic: queue, group = queue } }) => {
    const status = await VisibleStatus.of(access)
    const ownership = status.ownership()
    const names = new Set(status.cluster.topics.map(({ name }) => name))
    const roleOf = (name: string): string | undefined => ownership.ownerOf(name)?.role
    const isCertain = (name: string): boolean =>
      roleOf(name) === 'dead-letter' ||
      isDeadLetterName(name) ||
      roleOf(settledTopic(name)) === 'settled'
    const isOfQueue = (name: string, topic: string, id = topic): boolean =>
      deadLetterTopicsOf(topic, id).includes(name) ||
      (roleOf(name) === 'dead-letter' && ownership.ownerOf(name)?.groups.includes(id) === true)
    const candidates = status.cluster.topics.filter(({ name }) =>
      queue === undefined
        ? isCertain(name) || (roleOf(name) === undefined && customaryName.test(name))
        : isOfQueue(name, queue, group),
    )
    // Several groups can share a dead-letter topic.
    const counted = queue === undefined ? undefined : group
    const lengths = await lengthsOf(access, candidates)
    const signal = AbortSignal.timeout(countTimeoutMs)
    const rows = await mapBounded(concurrencyMax, candidates, async ({ id, name }) => {
      const recordCount = lengths.get(id) ?? null
      const read = [name, settledTopic(name)].filter((each) => names.has(each))
      const hasFlows = counted === undefined || counted === queueOfDeadJobs(name)
      const flowCount = hasFlows ? await deadFlowJobCountOf(access, name, signal) : 0
      const countMax = recordCount === null || flowCount === null ? null : recordCount + flowCount
      const isCountable = countMax !== null && countMax <= countedLengthMax
      const count =
        recordCount === 0
          ? (flowCount ?? undefined)
          : isCountable
            ? await countOf(access, read, { group: counted, signal })
            : undefined
      return { topic: name, count: count ?? countMax, isExact: count !== undefined }
    })
    return rows
      .filter(({ topic, count }) => count !== 0 || isCertain(topic))
      .toSorted((one, other) => (one.topic < other.topic ? -1 : 1))
  },
} satisfies Partial<Handlers>

/** The number of offsets in each topic, or null if a leader does not respond. The status poll may lack new records. */
async function lengthsOf(
  access: ClusterAccess,
  topics: readonly VisibleTopic[],
): Promise<ReadonlyMap<string, number | null>> {
  const partitions = topics.flatMap(partitionLeadersOf)
  const starts = await offsetsAt(access, partitions, { type: 'earliest' })
  const ends = await offsetsAt(access, partitions, { type: 'latest' })
  const lengths = new Map<string, number | null>()
  for (const [at, { topicId }] of partitions.entries()) {
    const [start, end, sum = 0] = [starts[at], ends[at], lengths.get(topicId)]
    const isKnown = sum !== null && start?.ok === true && end?.ok === true
    lengths.set(topicId, isKnown ? sum + end.value - start.value : null)
  }
  return lengths
}

/** The dead jobs of flows that count as records of a topic, and that the caller may see. Null if that is unknown. */
async function deadFlowJobCountOf(
  access: ClusterAccess,
  topic: string,
  signal: AbortSignal,
): Promise<number | null> {
  const queue = queueOfDeadJobs(topic)
  if (queue === undefined || !access.canDescribe('group', queue)) return 0
  const cluster = access.client().connection()
  try {
    if ((await missingPermissions(cluster, { topics: [queue] }, signal)) !== undefined) return 0
    const deadline = { atMs: cluster.ports.clock.nowMs() + countTimeoutMs, signal }
    const listing = { queue, state: 'dead', countMax: 0 } as const
    const responses = await flowClientOf(cluster).list(listing, deadline)
    return responses.reduce((sum, { deadCount }) => sum + deadCount, 0)
  } catch (cause) {
    if (signal.aborted || cause instanceof SluiceError) return null
    throw cause
  }
}

/** `topics` are a dead-letter topic and its `.settled` topic, if it has one. Undefined if they cannot be read in time. */
async function countOf(
  access: ClusterAccess,
  topics: readonly string[],
  { group, signal }: { readonly group: string | undefined; readonly signal: AbortSignal },
): Promise<number | undefined> {
  const client = access.client()
  const [topic = ''] = topics
  try {
    // Unlike a denied request, this check is not audited, which matters to a page that polls.
    if ((await missingPermissions(client.connection(), { topics }, signal)) !== undefined)
      return undefined
    return (await client.admin.deadLetters.list(topic, { group, countMax: 0, signal })).count
  } catch (cause) {
    if (signal.aborted || cause instanceof SluiceError) return undefined
    throw cause
  }
}
