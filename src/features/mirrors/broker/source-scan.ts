/**
 * Queries the source for everything that a mirror copies besides records: topics and their configs, ACLs, user names
 * and committed offsets.
 */
import { hiddenGroupsProblem } from '../core/missing-positions.ts'
import { jsonKeyOrderKey } from '../../../config/json-key-order.ts'
import { type ScannedTopic, type SyncMirrorRequest } from '../core/api/mirrors.ts'
import {
  type MirrorDifference,
  type PromotionReport,
} from '../../../protocol/core/api/mirror-state.ts'
import { scheduledTopic } from '../../../protocol/core/api/internal-topics.ts'
import { originsKey } from '../../../config/record-origins.ts'
import { overridesOf, planConfigs } from '../core/configs.ts'
import { type MirrorSelection, type Matches } from '../core/names.ts'
import { summarizeNames } from '../../../base/counted.ts'
import { planAcls } from '../core/acls.ts'
import { type Evidence } from '../../../cluster/ownership/core/evidence.ts'
import { TopicOwnership } from '../../../cluster/ownership/core/topic-ownership.ts'
import { type RelatedTopic } from '../../../cluster/ownership/core/topic-state.ts'
import { errorName } from '../../../protocol/kafka/core/client-codec.ts'
import { errorNumbers } from '../../../protocol/kafka/core/error-numbers.ts'
import { type Read } from '../../../protocol/kafka/core/schema.ts'
import {
  describeClientQuotasApi,
  describeConfigsApi,
} from '../../../protocol/kafka/core/schemas/configs.ts'
import { listGroupsApi } from '../../../protocol/kafka/core/schemas/groups.ts'
import { offsetFetchApi } from '../../../protocol/kafka/core/schemas/offsets.ts'
import {
  describeAclsApi,
  describeUserScramCredentialsApi,
} from '../../../protocol/kafka/core/schemas/security.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type SourceMetadata } from './source-cluster.ts'
import { type SourceLink } from './source-link.ts'

/** The request for the controller, together with what could not be included in it. */
export interface SourceScan extends Omit<SyncMirrorRequest, 'settings'> {
  /** A message for each item that is not copied. */
  readonly problems: readonly string[]
  /** Those of the problems that name a topic without which a selected one is incomplete. */
  readonly missingCompanions: readonly string[]
  /** The items that are not copied, in the form of a promotion report. */
  readonly leftOut: PromotionReport
}

/** The maximum number of topics or groups in one request. */
const chunkSizeMax = 200
/** Kafka's resource type codes in DescribeConfigs. */
const resourceTypes = { topic: 2, broker: 4 }
/** Kafka's `ANY` code in an ACL filter. */
const matchAny = 1
const permissionHint = ' The mirror needs the DescribeConfigs permission on it.'
const scheduledNote =
  'Scheduled records and schedules are not copied, including jobs in a long backoff. To see the scheduled records, run on the source: sluice scheduled list'

/** Rejects with `TransportFault`. */
export async function scanSource(
  sourceMetadata: SourceMetadata,
  selection: MirrorSelection,
  copiesAcls: boolean,
): Promise<SourceScan> {
  const names = [...sourceMetadata.topics.keys()].filter(selection.topics).toSorted()
  const topicScan = await scanTopics(sourceMetadata, names)
  const aclScan = copiesAcls
    ? await scanAcls(sourceMetadata.link, names, selection.groups)
    : undefined
  const { problems: aclProblems = [], differences: aclDifferences = [] } = aclScan ?? {}
  const missingCompanions = await findMissingCompanions(sourceMetadata, names, selection.except)
  const unchecked = [
    ...missingCompanions,
    ...(sourceMetadata.topics.has(scheduledTopic) ? [scheduledNote] : []),
  ]
  return {
    missingCompanions,
    sourceId: sourceMetadata.clusterId,
    ...topicScan.request,
    ...aclScan?.request,
    problems: [...topicScan.problems, ...unchecked, ...aclProblems],
    leftOut: {
      differences: [
        ...topicScan.differences,
        ...unchecked.map((message) => ({ kind: 'unchecked', message }) as const),
        ...aclDifferences,
      ],
      problems: aclProblems,
    },
  }
}

/** Returns the part of a scan that is sent to the controller. */
export function syncRequestOf(scanned: SourceScan): SyncMirrorRequest {
  const { problems: _, leftOut: __, missingCompanions: ___, ...request } = scanned
  return request
}

/** Names alone find the suspects. The source's groups are not considered, so their configs must confirm them. */
async function findMissingCompanions(
  { topics, link }: SourceMetadata,
  selected: readonly string[],
  isExcluded: Matches,
): Promise<readonly string[]> {
  const missingIn = (evidence: Evidence): readonly RelatedTopic[] =>
    new TopicOwnership(evidence).missingFrom(selected).filter(({ name }) => !isExcluded(name))
  const all = [...topics.keys()].map((name) => ({ name }))
  const suspects = missingIn({ topics: all })
  if (suspects.length === 0) return []
  const described = await describeConfigs(
    link,
    'topic',
    suspects.map(({ name }) => name),
  )
  const overrides = new Map(
    described.flatMap(({ resourceName, errorCode, configs }) =>
      errorCode === 0 ? [[resourceName, overridesOf(configs)]] : [],
    ),
  )
  const facts = all.map(({ name }) => ({ name, configs: overrides.get(name) }))
  const missing = missingIn({ topics: facts, groups: [] })
  if (missing.length === 0) return []
  const listed = summarizeNames(
    missing.map(({ name, description }) => `${name} (${description})`),
    20,
  )
  return [
    `These topics belong to mirrored topics, but are not selected: ${listed}. Add them to --topics, or to --except if that is intended.`,
  ]
}

interface PartialScan<K extends keyof SyncMirrorRequest> extends PromotionReport {
  readonly request: Pick<SyncMirrorRequest, K>
}

async function scanAcls(
  link: SourceLink,
  topics: readonly string[],
  groups: Matches,
): Promise<PartialScan<'rights' | 'logins'>> {
  const acls = await describeAcls(link)
  const users = await listUsers(link)
  const problems = [acls, users].filter((one) => typeof one === 'string')
  const planned = typeof acls === 'string' ? undefined : planAcls(acls, { topics, groups })
  if (planned?.firstSkipped !== undefined)
    problems.push(
      `ACLs on the cluster resource, or of an unsupported kind, are not copied: ${planned.skippedCount}, the first on ${planned.firstSkipped}.`,
    )
  return {
    request: {
      ...(planned && { rights: { acls: planned.acls } }),
      ...(typeof users !== 'string' && { logins: { users } }),
    },
    problems,
    differences:
      typeof acls === 'string' ? [{ kind: 'unchecked', message: acls }, hiddenGroups] : [],
  }
}

/** ListGroups needs the same permission as DescribeAcls to list every group, but omits groups instead of returning an error. */
const hiddenGroups: MirrorDifference = { kind: 'unchecked', message: hiddenGroupsProblem }

/**
 * For a mirror that does not copy ACLs, and so has not yet learned whether it can see all groups. Rejects with
 * `TransportFault`.
 */
export async function checkHiddenGroups(link: SourceLink): Promise<readonly MirrorDifference[]> {
  return typeof (await describeAcls(link)) === 'string' ? [hiddenGroups] : []
}

/**
 * A topic whose configs are unknown is not created, because this cluster's retention could delete records that the
 * source keeps.
 */
async function scanTopics(
  { topics, link }: SourceMetadata,
  names: readonly string[],
): Promise<PartialScan<'topics' | 'skipped'>> {
  const scanned: ScannedTopic[] = []
  const skipped: { readonly name: string; readonly reason: string }[] = []
  const differences: MirrorDifference[] = []
  const sourceOnly: { readonly topic: string; readonly key: string }[] = []
  const described = await describeConfigs(link, 'topic', names)
  // Sluice describes a topic's origins and key order only on request, and Kafka ignores a key that it does not know.
  const ofOrigins = await describeConfigs(link, 'topic', names, [originsKey, jsonKeyOrderKey])
  const originsByName = new Map(ofOrigins.map((result) => [result.resourceName, result]))
  for (const { resourceName: name, errorCode: ownError, configs } of described) {
    const withOrigins = originsByName.get(name)
    const errorCode = ownError === 0 ? (withOrigins?.errorCode ?? 0) : ownError
    const { id, partitions = [] } = topics.get(name) ?? {}
    if (errorCode !== 0) {
      const hint = errorCode === errorNumbers.TOPIC_AUTHORIZATION_FAILED ? permissionHint : ''
      const reason = `Cannot read the configuration of ${name} at the source: ${errorName(errorCode)}.${hint}`
      differences.push({ kind: 'unchecked', topic: name, message: reason })
      skipped.push({ name, reason })
      continue
    }
    const keyOrder = withOrigins?.configs.filter((config) => config.name === jsonKeyOrderKey) ?? []
    const planned = planConfigs(name, [...configs, ...keyOrder])
    for (const one of planned.skipped) differences.push({ kind: 'config', topic: name, ...one })
    for (const key of planned.sourceOnlyKeys) sourceOnly.push({ topic: name, key })
    const origins =
      withOrigins?.configs.find((config) => config.name === originsKey)?.value ?? undefined
    const topic = {
      name,
      partitionCount: partitions.length,
      configs: planned.configs,
      ...(origins !== undefined && { origins }),
    }
    if (!planned.isSafe)
      skipped.push({ name, reason: planned.skipped.map(({ message }) => message).join(' ') })
    else if (partitions.length === 0)
      skipped.push({ name, reason: `The source lists no partitions of ${name}.` })
    else scanned.push(id === undefined ? topic : { ...topic, sourceTopicId: id })
  }
  const problems = differences.map(({ message }) => message)
  const messageOf = (all: typeof sourceOnly): string =>
    `Throttle, Iceberg and tiered storage settings are not copied: ${summarizeNames(all.map(({ topic, key }) => `${key} of ${topic}`).toSorted())}.`
  if (sourceOnly.length > 0) problems.push(messageOf(sourceOnly))
  for (const one of sourceOnly)
    differences.push({ kind: 'config', ...one, message: messageOf([one]) })
  return {
    request: { topics: scanned, ...(skipped.length > 0 && { skipped }) },
    problems,
    differences,
  }
}

type DescribedConfigs = Read<typeof describeConfigsApi.response>['results']

/** Describes the configs of topics, or of the broker that receives the request. */
export async function describeConfigs(
  link: SourceLink,
  of: keyof typeof resourceTypes,
  names: readonly string[],
  configurationKeys: readonly string[] | null = null,
): Promise<DescribedConfigs> {
  const all: DescribedConfigs[number][] = []
  for (const chunk of inChunks(names)) {
    const resourceType = resourceTypes[of]
    const resources = chunk.map((name) => ({
      resourceType,
      resourceName: name,
      configurationKeys,
    }))
    const request = { resources, includeSynonyms: false, includeDocumentation: false }
    const { results } = await link.request(describeConfigsApi, request, { min: 1, max: 4 })
    all.push(...results.filter(({ resourceName }) => chunk.includes(resourceName)))
  }
  return all
}

/** Returns all ACLs, or a message that explains why the source did not return them. */
export async function describeAcls(
  link: SourceLink,
): Promise<Read<typeof describeAclsApi.response>['resources'] | string> {
  if (link.maxVersion(describeAclsApi) < 1) return []
  const filter = {
    resourceTypeFilter: matchAny,
    resourceNameFilter: null,
    patternTypeFilter: matchAny,
    principalFilter: null,
    hostFilter: null,
    operation: matchAny,
    permissionType: matchAny,
  }
  const { errorCode, resources } = await link.request(describeAclsApi, filter, { min: 1, max: 3 })
  if (errorCode === 0 || errorCode === errorNumbers.SECURITY_DISABLED) return resources
  return `ACLs are not copied: the source returned ${errorName(errorCode)}. The mirror needs the Describe permission on the cluster; --no-acls skips ACLs.`
}

async function listUsers(link: SourceLink): Promise<readonly string[] | string> {
  const api = describeUserScramCredentialsApi
  if (link.maxVersion(api) < 0) return []
  const { errorCode, results } = await link.request(api, { users: null }, { min: 0, max: 0 })
  if (errorCode === 0) return results.map(({ user }) => user).toSorted()
  return `Cannot list the users of the source: ${errorName(errorCode)}.`
}

/** The source's quotas. They are reported but never copied. */
export interface SourceQuotas {
  readonly isReadable: boolean
  /** Holds one message, unless the source is known to have no quotas. */
  readonly problems: readonly string[]
}

/** Rejects with `TransportFault`. */
export async function describeQuotas(link: SourceLink): Promise<SourceQuotas> {
  const api = describeClientQuotasApi
  if (link.maxVersion(api) < 0) return { isReadable: true, problems: [] }
  const all = { components: [], strict: false }
  const { errorCode, entries } = await link.request(api, all, { min: 0, max: 1 })
  if (errorCode !== 0) {
    const problem = `Quotas are not copied, and those of the source cannot be listed: ${errorName(errorCode)}. To list them, the mirror needs the DescribeConfigs permission on the cluster.`
    return { isReadable: false, problems: [problem] }
  }
  const owners = (entries ?? []).map(({ entity }) =>
    entity.map((part) => `${part.entityType} ${part.entityName ?? '(default)'}`).join(' with '),
  )
  const [first] = owners.toSorted()
  if (first === undefined) return { isReadable: true, problems: [] }
  const problem = `Quotas are not copied: ${owners.length}, the first of ${first}. Set those that you need manually.`
  return { isReadable: true, problems: [problem] }
}

/** A group's committed offset for a partition of the source. */
export interface SourceOffset {
  readonly topic: string
  readonly partition: number
  /** Undefined while a pending transaction is about to change the offset. */
  readonly offset: number | undefined
  readonly metadata: string
}

/**
 * Lists the groups that one broker coordinates. Rejects with `TransportFault`, also while the broker is still loading
 * groups.
 */
export async function listGroups(
  link: SourceLink,
): Promise<Read<typeof listGroupsApi.response>['groups']> {
  const request = { statesFilter: [], typesFilter: [] }
  const { errorCode, groups } = await link.request(listGroupsApi, request, { min: 0, max: 5 })
  if (errorCode === 0) return groups
  throw new TransportFault(
    'rejected',
    `a broker failed to list its groups: ${errorName(errorCode)}`,
  )
}

/** Committed offsets by group. If the broker returns an error for a group, the value is the error's name. */
export type SourceOffsets = ReadonlyMap<string, readonly SourceOffset[] | string>

/** The groups that one broker coordinates. */
interface SourceGroups {
  readonly offsets: SourceOffsets
  /** Share groups commit no offsets. */
  readonly shareGroups: readonly string[]
}

/** Rejects with `TransportFault`. */
export async function fetchListedOffsets(
  link: SourceLink,
  matches: Matches,
): Promise<SourceGroups> {
  const names: string[] = []
  const shareGroups: string[] = []
  for (const { groupId, protocolType } of await listGroups(link)) {
    const bucket = protocolType === 'share' ? shareGroups : names
    if (matches(groupId)) bucket.push(groupId)
  }
  return { offsets: await fetchOffsets(link, names), shareGroups }
}

/** Fetches the offsets of the named groups, whether or not the broker lists them. Rejects with `TransportFault`. */
export async function fetchOffsets(
  link: SourceLink,
  names: readonly string[],
): Promise<SourceOffsets> {
  await link.open()
  const isBatched = link.maxVersion(offsetFetchApi) >= 8
  const found = new Map<string, readonly SourceOffset[] | string>()
  for (const chunk of inChunks(names, isBatched ? chunkSizeMax : 1)) {
    const [groupId = ''] = chunk
    const groups = chunk.map((name) => ({ groupId: name, topics: null }))
    const request = { groupId, topics: null, groups, requireStable: true }
    const response = await link.request(offsetFetchApi, request, { min: 2, max: 9 })
    for (const group of isBatched ? response.groups : [{ ...response, groupId }]) {
      const offsets = group.topics.flatMap(({ name: topic, partitions }) =>
        partitions
          .filter(({ errorCode, committedOffset }) => errorCode !== 0 || committedOffset >= 0)
          .map(({ partitionIndex: partition, errorCode, committedOffset, metadata }) => {
            const offset = errorCode === 0 ? committedOffset : undefined
            return { topic, partition, offset, metadata: metadata ?? '' }
          }),
      )
      found.set(group.groupId, group.errorCode === 0 ? offsets : errorName(group.errorCode))
    }
  }
  return found
}

function inChunks(names: readonly string[], size = chunkSizeMax): readonly (readonly string[])[] {
  return Array.from({ length: Math.ceil(names.length / size) }, (_, index) =>
    names.slice(index * size, (index + 1) * size),
  )
}
