/**
 * What the controller stores about the differences between a mirror and its source: the report of each promoted topic, and the
 * source's topics that have no mirror topic. Both are JSON values of `config` records, under resources that start with `mirror/`.
 * Nodes of every release keep such records and ignore them, so they need no new `metadata.version`. No request can name these resources.
 */
import {
  type MirrorDifference,
  type PromotionReport,
} from '../../../protocol/core/api/mirror-state.ts'
import { type ConfigRecord } from '../../../cluster/metadata/core/records/config.ts'
import { type MirroredTopicRecord } from '../../../cluster/metadata/core/records/mirror.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'

/** A topic of the source that matches the mirror's pattern and has no mirror topic. */
export interface MissingTopic {
  readonly name: string
  readonly reason: string
}

type TopicOfMirror = Pick<MirroredTopicRecord, 'sourceId' | 'topicId'>

const reportKey = 'promotion.report'
const missingKey = 'missing.topics'
const missingCountMax = 1000
const differenceCountMax = 500
const problemCountMax = 20

export function promotionReportOf(
  { configs }: MetadataImage,
  topic: TopicOfMirror,
): PromotionReport | undefined {
  const stored = configs.get(resourceOf(topic))?.[reportKey]
  return stored === undefined ? undefined : (JSON.parse(stored) as PromotionReport)
}

/**
 * Truncates a report to fit in a metadata record. Each truncated kind of difference ends with a count of the omitted
 * ones.
 */
export function limitedReport(
  topic: string,
  { differences, problems }: PromotionReport,
): PromotionReport {
  const kinds = new Set(differences.map(({ kind }) => kind))
  const limited = [...kinds].flatMap((kind): readonly MirrorDifference[] => {
    const all = differences.filter((difference) => difference.kind === kind)
    if (all.length <= differenceCountMax + 1) return all
    const message = `${topic} has ${all.length - differenceCountMax} more differences of the kind ${kind}.`
    return [...all.slice(0, differenceCountMax), { kind, topic, message }]
  })
  return { differences: limited, problems: [...new Set(problems)].slice(0, problemCountMax) }
}

export function promotionReportRecord(topic: TopicOfMirror, report: PromotionReport): ConfigRecord {
  return {
    type: 'config',
    resource: resourceOf(topic),
    key: reportKey,
    value: JSON.stringify(report),
  }
}

/** The records that remove the reports of a mirror's deleted topics. */
export function staleReportRecords(
  { configs, mirrors }: MetadataImage,
  sourceId: string,
): readonly ConfigRecord[] {
  const live = new Set([...mirrors.topics.values()].map(resourceOf))
  return [...configs.keys()]
    .filter((resource) => resource.startsWith(`mirror/${sourceId}/`) && !live.has(resource))
    .map((resource) => ({ type: 'config', resource, key: reportKey }))
}

/** The list as of the last scan of the source. */
export function missingTopicsOf(
  { configs }: MetadataImage,
  sourceId: string,
): readonly MissingTopic[] {
  return JSON.parse(configs.get(`mirror/${sourceId}`)?.[missingKey] ?? '[]') as MissingTopic[]
}

/** Returns the record that stores the list, or no record if the list is unchanged. */
export function missingTopicRecords(
  { configs }: MetadataImage,
  sourceId: string,
  missing: readonly MissingTopic[],
): readonly ConfigRecord[] {
  const resource = `mirror/${sourceId}`
  const kept = missing.slice(0, missingCountMax).map(({ name, reason }) => ({ name, reason }))
  const value = kept.length === 0 ? undefined : JSON.stringify(kept)
  if (value === configs.get(resource)?.[missingKey]) return []
  return [{ type: 'config', resource, key: missingKey, ...(value !== undefined && { value }) }]
}

function resourceOf({ sourceId, topicId }: TopicOfMirror): string {
  return `mirror/${sourceId}/${topicId}`
}
