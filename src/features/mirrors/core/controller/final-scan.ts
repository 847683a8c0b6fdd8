/**
 * Applies the source scan that a broker ran after a promotion's topics were sealed, and compares the result with the
 * source. This is part of the decision that marks the topics as promoted, so no other change can come between the
 * comparison and the promotion.
 */
import { assert, present } from '../../../../base/assert.ts'
import { type TopicId } from '../../../../base/id.ts'
import { type ScannedTopic, type SyncMirrorRequest } from '../api/mirrors.ts'
import {
  type MirrorDifference,
  type PromotionReport,
} from '../../../../protocol/core/api/mirror-state.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { isTopicSettingKey } from '../../../../config/settings/topic-settings.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { limitedReport } from '../stored-reports.ts'
import { type MirroredTopicRecord } from '../../../../cluster/metadata/core/records/mirror.ts'
import { type Acl, aclKey, matchesResource } from '../../../../protocol/core/security/acl.ts'
import { type ClusterView, type Draft } from '../../../../cluster/controller/core/decision.ts'
import { isSameTopic, recordMissingTopics, syncAccess, syncConfigs } from './sync.ts'

/** A sealed topic, with the differences that the broker found. */
interface SealedTopic {
  readonly topic: MirroredTopicRecord
  readonly report?: PromotionReport
}

/** Returns the complete report of each topic that came with one. */
export function applyFinalScan(
  draft: Draft,
  sealed: readonly SealedTopic[],
  scan: SyncMirrorRequest | undefined,
): ReadonlyMap<TopicId, PromotionReport> {
  const reports = new Map<TopicId, PromotionReport>()
  const mirror = scan && draft.view().image.mirrors.sources.get(scan.sourceId)
  if (scan === undefined || mirror === undefined || sealed.length === 0) return reports
  recordMissingTopics(draft, mirror, scan)
  const aclProblems = syncAccess(draft, mirror, scan)
  for (const { topic, report } of sealed) {
    if (report === undefined || topic.sourceId !== scan.sourceId) continue
    assert(topic.phase === 'promoting', 'only a topic that is being promoted gets a final scan')
    const { name } = present(draft.view().image.topics.get(topic.topicId), `topic ${topic.topicId}`)
    const scanned = scan.topics.find((one) => one.name === name && isSameTopic(topic, one))
    const configProblems = scanned === undefined ? [] : syncConfigs(draft, topic, scanned)
    const differences = [
      ...(scanned === undefined ? [] : configDifferences(draft.view().image, scanned)),
      ...report.differences,
      ...aclDifferences(draft.view(), scan, name),
    ]
    const problems = [...report.problems, ...configProblems, ...aclProblems]
    reports.set(topic.topicId, limitedReport(name, { differences, problems }))
  }
  return reports
}

function configDifferences(
  image: MetadataImage,
  { name: topic, configs }: ScannedTopic,
): readonly MirrorDifference[] {
  const local = image.configs.get(topicResource(topic)) ?? {}
  const source = new Map(configs.map(({ key, value }) => [key, value]))
  // Throttles belong to a partition reassignment in this cluster.
  const localKeys = Object.keys(local).filter(
    (key) => isTopicSettingKey(key) && !key.endsWith('.throttled.replicas'),
  )
  return [...new Set([...source.keys(), ...localKeys])]
    .filter((key) => local[key] !== source.get(key))
    .map((key) => {
      const message = `${key} of ${topic} is ${local[key] ?? 'not set'} here and ${source.get(key) ?? 'not set'} at the source.`
      return { kind: 'config', topic, key, message }
    })
}

/** Compares the ACLs that cover the topic, and those that the mirror copies for groups and transactional IDs. */
function aclDifferences(
  { image, nodeConfig }: ClusterView,
  { rights, sourceId }: SyncMirrorRequest,
  topic: string,
): readonly MirrorDifference[] {
  if (rights === undefined) return []
  const coversTopic = (acl: Acl): boolean =>
    acl.resourceType === 'topic' && matchesResource(acl, topic)
  const source = rights.acls.filter((acl) => acl.resourceType !== 'topic' || coversTopic(acl))
  if (nodeConfig.settings['authorizer.class.name'] === '') {
    const message = 'The ACLs of the source are not copied, because authorization is disabled here.'
    return source.length === 0 ? [] : [{ kind: 'acl', message }]
  }
  const sourceKeys = new Set(source.map(aclKey))
  const copiedKeys = new Set(image.mirrors.sources.get(sourceId)?.aclKeys)
  const onlyLocal = [...image.acls.entries()].flatMap(([key, acl]) => {
    const isCompared = acl.resourceType === 'topic' ? coversTopic(acl) : copiedKeys.has(key)
    return isCompared && !sourceKeys.has(key) ? [acl] : []
  })
  const onlySource = source.filter((acl) => !image.acls.has(aclKey(acl)))
  return [
    ...onlySource.map((acl) => aclDifference(acl, 'at the source')),
    ...onlyLocal.map((acl) => aclDifference(acl, 'here')),
  ]
}

function aclDifference(acl: Acl, where: string): MirrorDifference {
  const { permission, principal, host, operation, patternType, resourceType, name } = acl
  const entry = `${permission} ${principal} from ${host} to ${operation} ${patternType} ${resourceType} ${name}`
  return { kind: 'acl', message: `This ACL exists only ${where}: ${entry}.` }
}
