/**
 * Limits the requests whose entries cost much more than their decoding: those that make a metadata record of each entry, and those
 * that describe an entity for each. Without it, a small request that repeats one large topic or group would build a huge response.
 */
import { type ApiName, type Apis } from './apis.ts'
import { type ConfigResource } from './cluster-admin.ts'
import { type Refusal, refuse } from './error-code.ts'
import { type TopologySpec } from './streams-groups.ts'

/** Entries of one administrative request. Kafka's controller has the same limit for the records of one operation. */
export const adminEntryCountMax = 10_000

/** Groups or transactions that one request names. */
export const idCountMax = 50_000

/** Entries of one request that repeat an earlier entry. */
export const repeatedEntryCountMax = 100

/** Protocols that a member of a classic group offers. The coordinator compares each with those of the other members. */
export const protocolCountMax = 100

type Check<A extends ApiName> = (request: Apis[A]['request']) => Refusal | undefined

const checks: { readonly [A in ApiName]?: Check<A> } = {
  'create-topics': ({ topics }) => rejectCount(topics.length, 'topics'),
  'create-partitions': ({ topics }) => rejectCount(topics.length, 'topics'),
  'alter-configs': ({ resources }) => rejectCount(resources.length, 'resources'),
  'create-acls': ({ acls }) => rejectCount(acls.length, 'ACLs'),
  'delete-acls': ({ filters }) =>
    rejectCount(filters.length, 'filters') ?? rejectRepeats(filters, (one) => JSON.stringify(one)),
  'alter-users': ({ changes }) => rejectCount(changes.length, 'changes'),
  'update-features': ({ updates }) => rejectCount(updates.length, 'updates'),
  'join-group': ({ protocols }) =>
    protocols.length <= protocolCountMax
      ? undefined
      : refuse(
          'INVALID_REQUEST',
          `A member may offer at most ${protocolCountMax} protocols (assignors): offer fewer.`,
        ),
  'streams-group-heartbeat': ({ topology }) =>
    topology && rejectCount(sizeOf(topology), 'subtopologies and topics in its topology'),
  // A group or client has settings even if it does not exist, so only topics are limited by what the cluster has.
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

/** The error for a request with too many costly entries; undefined for any other. */
export function rejectEntries<A extends ApiName>(
  api: A,
  request: Apis[A]['request'],
): Refusal | undefined {
  const check: Check<A> | undefined = checks[api]
  return check?.(request)
}

/** The error for a request that describes too many groups or transactions, or the same ones too often. */
export function rejectIds(ids: readonly string[]): Refusal | undefined {
  return rejectCount(ids.length, 'IDs', idCountMax) ?? rejectRepeats(ids, String)
}

function rejectRepeats<T>(entries: readonly T[], keyOf: (entry: T) => string): Refusal | undefined {
  if (entries.length <= repeatedEntryCountMax) return undefined
  const count = entries.length - new Set(entries.map(keyOf)).size
  if (count <= repeatedEntryCountMax) return undefined
  const message = `The request has ${count} repeated entries, and the limit is ${repeatedEntryCountMax}: name each one once.`
  return refuse('INVALID_REQUEST', message)
}

function rejectCount(
  count: number,
  what: string,
  countMax = adminEntryCountMax,
): Refusal | undefined {
  if (count <= countMax) return undefined
  const message = `The request has ${count} ${what}, and the limit is ${countMax}: split it into smaller requests.`
  return refuse('INVALID_REQUEST', message)
}

function sizeOf({ subtopologies }: TopologySpec): number {
  let count = subtopologies.length
  for (const part of subtopologies) {
    const { sourceTopics, sourcePatterns, repartitionSinkTopics, repartitionSourceTopics } = part
    const lists = [
      sourceTopics,
      sourcePatterns,
      repartitionSinkTopics,
      repartitionSourceTopics,
      part.changelogTopics,
    ]
    for (const { length } of lists) count += length
    for (const { topics, patterns } of part.copartitionGroups)
      count += 1 + topics.length + patterns.length
  }
  return count
}

/** Leaves out the fields that the type ignores. */
function resourceKeyOf({ type, name, clientId = '' }: ConfigResource): string {
  if (type === 'cluster') return type
  return JSON.stringify([type, name, type === 'user' ? clientId : ''])
}

function partitionKeyOf(entry: { readonly topicId: string; readonly partition: number }): string {
  return `${entry.topicId}${entry.partition}`
}
