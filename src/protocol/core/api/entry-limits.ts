/**
 * Limits the number of entries in requests whose entries cost far more to process than to decode: each entry either
 * becomes a metadata record or describes an entity. Without these limits, a small request that repeats one large topic
 * or group would produce a huge response.
 */
import { type ApiName, type Apis } from './apis.ts'
import { type ConfigResource } from './cluster-admin.ts'
import { type Rejection, reject } from './error-code.ts'
import { type TopologySpec } from './streams-tasks.ts'

/**
 * Maximum entries in an administrative request. Kafka's controller has the same limit on the records of one operation.
 */
export const adminEntryCountMax = 10_000

/** Maximum group IDs or transactional IDs in a request. */
export const idCountMax = 50_000

/** Maximum duplicate entries in a request. */
export const repeatedEntryCountMax = 100

/**
 * Maximum protocols that a classic group member may offer. The coordinator compares each with those of the other
 * members.
 */
export const protocolCountMax = 100

export type RequestCheck<A extends ApiName> = (request: Apis[A]['request']) => Rejection | undefined

const checks: { readonly [A in ApiName]?: RequestCheck<A> } = {
  'create-topics': ({ topics }) => rejectCount(topics.length, 'topics'),
  'create-partitions': ({ topics }) => rejectCount(topics.length, 'topics'),
  'alter-configs': ({ resources }) => rejectCount(resources.length, 'resources'),
  'create-acls': ({ acls }) => rejectCount(acls.length, 'ACLs'),
  'delete-acls': ({ filters }) =>
    rejectCount(filters.length, 'filters') ??
    rejectRepeats(filters, (filter) => JSON.stringify(filter)),
  'alter-users': ({ changes }) => rejectCount(changes.length, 'changes'),
  'update-features': ({ updates }) => rejectCount(updates.length, 'updates'),
  'join-group': ({ protocols }) =>
    protocols.length <= protocolCountMax
      ? undefined
      : reject(
          'INVALID_REQUEST',
          `A member may offer at most ${protocolCountMax} protocols (assignors): offer fewer.`,
        ),
  'streams-group-heartbeat': ({ topology }) =>
    topology && rejectCount(sizeOf(topology), 'subtopologies and topics in its topology'),
  // Groups and clients have settings even if they do not exist, so only topics are naturally limited by the cluster's
  // contents.
  'describe-configs': ({ resources }) =>
    rejectCount(resources.filter(({ type }) => type !== 'topic').length, 'groups and clients') ??
    rejectRepeats(resources, resourceKeyOf),
  'describe-groups': ({ groupIds }) => rejectIds(groupIds),
  'delete-groups': ({ groupIds }) => rejectCount(groupIds.length, 'IDs', idCountMax),
  'describe-transactions': ({ transactionalIds }) => rejectIds(transactionalIds),
  'describe-producers': ({ partitions }) => rejectRepeats(partitions, partitionKeyOf),
  'claim-share-state': ({ partitions }) => rejectRepeats(partitions, partitionKeyOf),
  'fetch-offsets': ({ partitions }) =>
    partitions === 'all' ? undefined : rejectRepeats(partitions, partitionKeyOf),
}

/** Returns the check that rejects a request with too many expensive entries, if the operation has such entries. */
export function entryCheckOf<A extends ApiName>(api: A): RequestCheck<A> | undefined {
  return checks[api]
}

/** Returns an error if a describe request has too many IDs or too many duplicates. */
export function rejectIds(ids: readonly string[]): Rejection | undefined {
  return rejectCount(ids.length, 'IDs', idCountMax) ?? rejectRepeats(ids, String)
}

function rejectRepeats<T>(
  entries: readonly T[],
  keyOf: (entry: T) => string,
): Rejection | undefined {
  if (entries.length <= repeatedEntryCountMax) return undefined
  const count = entries.length - new Set(entries.map(keyOf)).size
  if (count <= repeatedEntryCountMax) return undefined
  const message = `The request has ${count} repeated entries, and the limit is ${repeatedEntryCountMax}: name each one once.`
  return reject('INVALID_REQUEST', message)
}

function rejectCount(
  count: number,
  what: string,
  countMax = adminEntryCountMax,
): Rejection | undefined {
  if (count <= countMax) return undefined
  const message = `The request has ${count} ${what}, and the limit is ${countMax}: split it into smaller requests.`
  return reject('INVALID_REQUEST', message)
}

function sizeOf({ subtopologies }: TopologySpec): number {
  let count = subtopologies.length
  for (const subtopology of subtopologies) {
    const { sourceTopics, sourcePatterns, repartitionSinkTopics, repartitionSourceTopics } =
      subtopology
    const lists = [
      sourceTopics,
      sourcePatterns,
      repartitionSinkTopics,
      repartitionSourceTopics,
      subtopology.changelogTopics,
    ]
    for (const { length } of lists) count += length
    for (const { topics, patterns } of subtopology.copartitionGroups)
      count += 1 + topics.length + patterns.length
  }
  return count
}

/** Omits the fields that the resource type ignores. */
function resourceKeyOf({ type, name, clientId = '' }: ConfigResource): string {
  if (type === 'cluster') return type
  return JSON.stringify([type, name, type === 'user' ? clientId : ''])
}

export function partitionKeyOf(entry: {
  readonly topicId: string
  readonly partition: number
}): string {
  return `${entry.topicId}${entry.partition}`
}
