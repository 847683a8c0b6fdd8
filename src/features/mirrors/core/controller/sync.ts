/** Starts a mirror, and keeps its topics, partition counts, configs and ACLs in sync with the source cluster. */
import { present } from '../../../../base/assert.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { schemasTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type Matches } from '../names.ts'
import {
  type ScannedTopic,
  type SyncMirrorRequest,
  type SyncMirrorResponse,
} from '../api/mirrors.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { type MissingTopic, missingTopicRecords } from '../stored-reports.ts'
import { topicsOfMirror } from '../../../../cluster/metadata/core/image/mirrors.ts'
import {
  type MirroredTopicRecord,
  type MirrorRecord,
} from '../../../../cluster/metadata/core/records/mirror.ts'
import {
  type Acl,
  aclKey,
  matchesResource,
  wildcardPrincipal,
} from '../../../../protocol/core/security/acl.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { decideAlterConfigs } from '../../../../cluster/controller/core/config/alter.ts'
import { mirrorOriginRecords } from './origins.ts'
import {
  type ClusterView,
  type Decision,
  Draft,
} from '../../../../cluster/controller/core/decision.ts'
import { validateAcl } from '../../../../cluster/controller/core/security/acls.ts'
import { type SoftState } from '../../../../cluster/controller/core/soft-state.ts'
import {
  growTopic,
  rejectReshaping,
} from '../../../../cluster/controller/core/topics/delete-and-grow.ts'
import { decideCreateTopics } from '../../../../cluster/controller/core/topics/create.ts'
import { validateRequestSize } from '../../../../protocol/core/api/partition-limits.ts'

/** Syncs each topic independently. Starting a mirror fails as a whole if one of its topic names is already in use. */
export function decideSyncMirror(
  view: ClusterView,
  request: SyncMirrorRequest,
  context: Pick<SoftState, 'newTopicId'>,
): Decision<SyncMirrorResponse> {
  const mirror = mirrorOf(view.image, request)
  if ('ok' in mirror) return mirror
  if (mirror.phase !== 'running') return decided([], { problems: [] })
  const draft = new Draft(view)
  if (request.settings !== undefined) draft.add([mirror])
  const requested = request.topics.filter(({ name }) => !mirror.promotedNames.includes(name))
  const conflicting = requested.filter(({ name }) => isNameTaken(view.image, name, mirror.sourceId))
  const problems =
    conflicting.length === 0 ? [] : [nameConflictMessage(conflicting.map(({ name }) => name))]
  if (request.settings !== undefined && conflicting.length > 0)
    return reject('TOPIC_ALREADY_EXISTS', problems.join())
  const reasons = new Map<string, string>()
  let addedCount = 0
  for (const topic of requested.filter((each) => !conflicting.includes(each))) {
    const mirrored = findMirrorTopic(view.image, topic.name)
    if (mirrored !== undefined) {
      problems.push(...update(draft, mirrored, topic))
      continue
    }
    // One decision can create a limited number of partitions. The next sync creates the remaining topics.
    if (addedCount > 0 && validateRequestSize(addedCount + topic.partitionCount)) continue
    addedCount += topic.partitionCount
    const [problem] = create(draft, topic, { ...context, sourceId: mirror.sourceId })
    if (problem === undefined) continue
    problems.push(problem)
    reasons.set(topic.name, problem)
  }
  recordMissingTopics(draft, mirror, request, reasons)
  return decided(draft.records(), {
    problems: [...problems, ...syncAccess(draft, mirror, request)],
  })
}

/** Applies the source's ACLs and user names. Returns a message for each ACL that is not copied. */
export function syncAccess(
  draft: Draft,
  mirror: MirrorRecord,
  request: SyncMirrorRequest,
): readonly string[] {
  const requested = request.topics.filter(({ name }) => !mirror.promotedNames.includes(name))
  const rights = request.rights && syncAcls(draft, mirror, { ...request.rights, topics: requested })
  const { aclKeys = mirror.aclKeys, problems: aclProblems = [] } = rights ?? {}
  const users = request.logins?.users ?? mirror.users
  if (!isSame(aclKeys, mirror.aclKeys) || !isSame(users, mirror.users))
    draft.add([{ ...mirror, aclKeys, users }])
  return aclProblems
}

/** Stores which of the source's topics have no mirror topic, so that a promotion can name them when the source is gone. */
export function recordMissingTopics(
  draft: Draft,
  { sourceId, promotedNames }: MirrorRecord,
  { topics, skipped = [] }: SyncMirrorRequest,
  reasons: ReadonlyMap<string, string> = new Map(),
): void {
  const { image } = draft.view()
  const isMissing = ({ name }: { readonly name: string }): boolean =>
    findMirrorTopic(image, name)?.sourceId !== sourceId && !promotedNames.includes(name)
  const uncreated = topics.filter(isMissing).map(({ name }): MissingTopic => {
    const otherwise = image.topicIds.has(name)
      ? nameConflictMessage([name])
      : `The mirror has not created ${name}.`
    return { name, reason: reasons.get(name) ?? otherwise }
  })
  draft.add(missingTopicRecords(image, sourceId, [...skipped.filter(isMissing), ...uncreated]))
}

export function findMirrorTopic(
  image: MetadataImage,
  name: string,
): MirroredTopicRecord | undefined {
  const id = image.topicIds.get(name)
  return id === undefined ? undefined : image.mirrors.topics.get(id)
}

export function rejectUnknownMirror(sourceId: string): Rejection {
  const message = `There is no mirror of the cluster ${sourceId}. To list the mirrors, run: sluice mirror status`
  return reject('RESOURCE_NOT_FOUND', message)
}

function mirrorOf(
  image: MetadataImage,
  { sourceId, settings }: SyncMirrorRequest,
): MirrorRecord | Rejection {
  const before = image.mirrors.sources.get(sourceId)
  if (settings === undefined) return before ?? rejectUnknownMirror(sourceId)
  const { aclKeys = [], users = [], promotedNames = [] } = before ?? {}
  return {
    type: 'mirror',
    sourceId,
    phase: 'running',
    settings,
    promotedNames: promotedNames.filter((name) => findMirrorTopic(image, name) !== undefined),
    aclKeys,
    users,
  }
}

function isNameTaken(image: MetadataImage, name: string, sourceId: string): boolean {
  return image.topicIds.has(name) && findMirrorTopic(image, name)?.sourceId !== sourceId
}

/**
 * Rejects a new mirror of a source that has `_schemas`, if this cluster has one too. Both registries assign IDs from 1,
 * so mirrored records would be decoded with the wrong schemas, even if the source's `_schemas` is not selected.
 */
export function rejectSecondRegistry(
  image: MetadataImage,
  source: { readonly clusterId: string; readonly topics: ReadonlyMap<string, unknown> },
  isExcluded: Matches,
): Rejection | undefined {
  if (image.mirrors.sources.has(source.clusterId) || isExcluded(schemasTopic)) return undefined
  if (!source.topics.has(schemasTopic) || !image.topicIds.has(schemasTopic)) return undefined
  return reject('TOPIC_ALREADY_EXISTS', secondRegistryMessage)
}

const secondRegistryMessage = `The source and this cluster both have _schemas, so mirrored records could be decoded with the wrong schemas. If they have no schema IDs, or their consumers keep using the source's registry, add --except _schemas. If nothing needs the schemas of this cluster, delete its _schemas and mirror that of the source. To allow the deletion, run: sluice schema takeover --undo`

function nameConflictMessage(all: readonly string[]): string {
  const names = all.filter((name) => name !== schemasTopic)
  if (names.length === 0) return secondRegistryMessage
  const what = names.length === 1 ? 'already exists' : 'already exist'
  return `${names.join(', ')} ${what} in this cluster and cannot be mirrored. Delete the local topic, or exclude it with --except.${names.length < all.length ? ` ${secondRegistryMessage}` : ''}`
}

function create(
  draft: Draft,
  scanned: ScannedTopic,
  context: Pick<SoftState, 'newTopicId'> & { readonly sourceId: string },
): readonly string[] {
  const { name, partitionCount, configs, sourceTopicId } = scanned
  const values = Object.fromEntries(configs.map(({ key, value }) => [key, value]))
  const request = { topics: [{ name, partitionCount, configs: values }], validateOnly: false }
  const decision = decideCreateTopics(draft.view(), request, { ...context, isMirror: true })
  if (!decision.ok) return [`${name} is not mirrored: ${decision.message}`]
  const { error, topicId } = present(
    decision.reply(draft.view().image.offset).topics[0],
    'the one topic',
  )
  if (error !== undefined) return [`${name} is not mirrored: ${error.message}`]
  draft.add([
    ...decision.records,
    ...mirrorOriginRecords(draft.view().image, scanned, { isNew: true }),
    {
      type: 'mirrored-topic',
      topicId: present(topicId, 'the id of a new topic'),
      sourceId: context.sourceId,
      ...(sourceTopicId !== undefined && { sourceTopicId }),
      configs,
      phase: 'copying',
      isNow: false,
      sourceEnds: [],
      areGroupsBehind: false,
    },
  ])
  return []
}

/**
 * Syncs an existing mirror topic. A source topic with a new ID is skipped: the partition leaders report that it was
 * recreated.
 */
function update(
  draft: Draft,
  mirrored: MirroredTopicRecord,
  scanned: ScannedTopic,
): readonly string[] {
  const { name, partitionCount } = scanned
  // A promotion applies its own, later scan, which a delayed request must not overwrite.
  if (mirrored.phase !== 'copying' || !isSameTopic(mirrored, scanned)) return []
  const topic = present(draft.view().image.topics.get(mirrored.topicId), `topic ${name}`)
  if (partitionCount > topic.partitions.length) {
    const grown =
      rejectReshaping(draft.view(), name, 'have more than one partition') ??
      growTopic(draft, topic, { growth: { name, partitionCount }, addedCount: 0 })
    if (typeof grown !== 'number') return [`Cannot add partitions to ${name}: ${grown.message}`]
  }
  return syncConfigs(draft, mirrored, scanned)
}

/** False when the source's topic was deleted and created again. */
export function isSameTopic(
  mirrored: MirroredTopicRecord,
  { sourceTopicId }: ScannedTopic,
): boolean {
  return (mirrored.sourceTopicId ?? sourceTopicId) === sourceTopicId
}

/** Applies the configs that have changed at the source since the last scan. Returns a message if they are rejected. */
export function syncConfigs(
  draft: Draft,
  mirrored: MirroredTopicRecord,
  scanned: ScannedTopic,
): readonly string[] {
  const { name, configs, sourceTopicId: knownId } = scanned
  draft.add(mirrorOriginRecords(draft.view().image, scanned, { isNew: false }))
  const before = new Map(mirrored.configs.map(({ key, value }) => [key, value]))
  const unset = [...before.keys()].filter((old) => !configs.some(({ key }) => key === old))
  const changes = [
    ...configs.filter(({ key, value }) => before.get(key) !== value),
    ...unset.map((key) => ({ key })),
  ]
  if (changes.length === 0 && knownId === mirrored.sourceTopicId) return []
  const resources = [{ resource: { type: 'topic', name } as const, changes }]
  const decision = decideAlterConfigs(draft.view(), { resources, validateOnly: false })
  const error = decision.ok
    ? decision.reply(draft.view().image.offset).resources[0]?.error
    : decision
  if (!decision.ok || error !== undefined)
    return [`The new settings of ${name} are not copied: ${error?.message ?? ''}`]
  const id = knownId !== undefined && { sourceTopicId: knownId }
  draft.add([...decision.records, { ...mirrored, ...id, configs }])
  return []
}

/**
 * Syncs topic ACLs for the mirror topics that still exist at the source. ACLs of a promoted topic are kept:
 * applications here depend on them, while the source revokes them to fence its producers. The same applies to the group
 * and transactional ID ACLs of those applications, which are recognized by their principals. The mirror never removes
 * an ACL that it did not add.
 */
function syncAcls(
  draft: Draft,
  mirror: MirrorRecord,
  { acls, topics }: { readonly acls: readonly Acl[]; readonly topics: readonly ScannedTopic[] },
): { readonly aclKeys?: readonly string[]; readonly problems: readonly string[] } {
  const { image, nodeConfig } = draft.view()
  if (nodeConfig.settings['authorizer.class.name'] === '') {
    const problem = `The source has ${acls.length} ACLs for the mirrored resources, but authorization is disabled here. They are copied once authorizer.class.name is set on every node.`
    return { problems: acls.length === 0 ? [] : [problem] }
  }
  const scanned = new Set(topics.map(({ name }) => name))
  const followed: string[] = []
  const detached: string[] = []
  for (const { topicId } of topicsOfMirror(image.mirrors, mirror.sourceId)) {
    const { name } = present(image.topics.get(topicId), `topic ${topicId}`)
    if (scanned.has(name)) followed.push(name)
    else detached.push(name)
  }
  const isMigrated = appliesToMigratedUser(image, mirror)
  const problems: string[] = []
  const requested = new Map<string, Acl>()
  for (const acl of acls) {
    if (acl.resourceType === 'topic' ? !coversAnyTopic(acl, followed) : isMigrated(acl)) continue
    const wrong = validateAcl(acl)
    if (wrong === undefined) requested.set(aclKey(acl), acl)
    else problems.push(`An ACL for ${acl.name} is not copied: ${wrong.message}`)
  }
  const added = [...requested].filter(([key]) => !image.acls.has(key))
  const withdrawn = mirror.aclKeys.flatMap((key) =>
    requested.has(key) ? [] : (image.acls.get(key) ?? []),
  )
  const gone = withdrawn.filter((acl) => !coversAnyTopic(acl, detached) && !isMigrated(acl))
  draft.add([
    ...added.map(([, acl]) => ({ type: 'access-control-entry', ...acl }) as const),
    ...gone.map((acl) => ({ type: 'remove-access-control-entry', ...acl }) as const),
  ])
  const kept = mirror.aclKeys.filter((key) => draft.view().image.acls.has(key))
  return { aclKeys: [...new Set([...kept, ...added.map(([key]) => key)])], problems }
}

/**
 * Returns a predicate for group and transactional ID ACLs. It is true if the ACL applies to a user who has a permission
 * on a promoted topic, and whose applications may therefore run in this cluster.
 */
function appliesToMigratedUser(
  image: MetadataImage,
  { promotedNames }: MirrorRecord,
): (acl: Acl) => boolean {
  const users = new Set<string>()
  for (const acl of image.acls.values())
    if (acl.permission === 'allow' && coversAnyTopic(acl, promotedNames)) users.add(acl.principal)
  if (users.size === 0) return () => false
  return ({ resourceType, principal }) =>
    resourceType !== 'topic' &&
    (users.has(principal) || principal === wildcardPrincipal || users.has(wildcardPrincipal))
}

function coversAnyTopic(acl: Acl, topics: readonly string[]): boolean {
  return acl.resourceType === 'topic' && topics.some((name) => matchesResource(acl, name))
}

function isSame(detached: readonly string[], right: readonly string[]): boolean {
  return detached.length === right.length && detached.every((each, index) => each === right[index])
}
