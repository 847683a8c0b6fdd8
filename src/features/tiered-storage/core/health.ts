/**
 * The health checks of this feature: whether uploads work, whether restore points protect the cluster, and whether a
 * restore is unfinished.
 */
import { type DutyHealth } from '../../../protocol/core/api/health.ts'
import { isInternalTopic, schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type PointDocument } from './backup/restore-point.ts'
import { cutTopics } from './backup/selection.ts'
import {
  clusterResource,
  dynamicSetting,
  type NodeConfigContext,
  topicResource,
} from '../../../config/effective-config.ts'
import { clusterRestoreKey, parseBackupTopics } from './settings/backup-settings.ts'
import { restoreKey } from '../../../config/record-origins.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { isLowestBroker } from './tiered/policy.ts'
import { dutyReport, type Symptom } from '../../../cluster/health/core/duty-report.ts'
import { type ObjectStoreState } from '../../../protocol/core/api/log-directories.ts'

/** What a restore point contains, without the records' locations. */
export interface PointContents {
  readonly topicCount: number
  readonly omittedTopics: readonly string[]
  /** Why a partial restore point lacks the state of some coordinators. */
  readonly missingShards: readonly string[]
  readonly lacksCredentials: boolean
}

/** What one broker knows about the restore points. */
export interface BackupState {
  /** The age of the newest one. `unknown` until the broker has read the head. */
  readonly ageMs: number | 'none' | 'unknown'
  /** Of the newest one, on the broker that takes them. */
  readonly contents: PointContents | undefined
  /** Why the head or the newest restore point cannot be decoded. */
  readonly corruption: string | undefined
  /** The consecutive failed attempts. */
  readonly failure:
    | { readonly reason: string; readonly count: number; readonly durationMs: number }
    | undefined
}

const staleIntervalCount = 3
/** With a very short interval, taking a restore point lasts several intervals. */
const staleMsMin = 10_000
/** Any leader change fails one attempt. It counts only if it is repeated, or has lasted this long. */
const singleFailureMsMax = 30_000

const uploadLagMsMax = 30 * 60_000

export function pointContentsOf({
  topics,
  omitted,
  userNames,
  credentials,
  partial,
}: PointDocument): PointContents {
  return {
    topicCount: topics.filter(({ name }) => isUserTopic(name)).length,
    omittedTopics: omitted.topics,
    missingShards: partial?.coordinators.map(({ reason }) => reason) ?? [],
    lacksCredentials: userNames.length > 0 && credentials === undefined,
  }
}

/** For a broker on which `backup.topics` is set. */
export function backupHealth(
  image: MetadataImage,
  nodeConfig: NodeConfigContext,
  state: BackupState,
): DutyHealth {
  const { ageMs, corruption, failure } = state
  const intervalMs = dynamicSetting(image, nodeConfig, 'backup.interval.ms')
  const symptoms: Symptom<'backups'>[] = []
  if (ageMs === 'none') symptoms.push({ condition: 'missing' })
  else if (ageMs === 'unknown') symptoms.push({ condition: 'unknown' })
  else if (ageMs > Math.max(staleMsMin, staleIntervalCount * intervalMs))
    symptoms.push({ condition: 'stale', durationMs: ageMs })
  if (corruption !== undefined) symptoms.push({ condition: 'corrupt', detail: corruption })
  if (failure !== undefined && (failure.count > 1 || failure.durationMs > singleFailureMsMax))
    symptoms.push({ condition: 'failing', detail: failure.reason, durationMs: failure.durationMs })
  const coverage = isLowestBroker(image, nodeConfig.nodeId)
    ? checkCoverage(image, nodeConfig, state)
    : []
  return dutyReport('backups', [...symptoms, ...coverage])
}

/** A cluster without topics has nothing to select, and a topic that is newer than the restore point is not late yet. */
function checkCoverage(
  image: MetadataImage,
  nodeConfig: NodeConfigContext,
  { contents }: BackupState,
): readonly Symptom<'backups'>[] {
  const setting = dynamicSetting(image, nodeConfig, 'backup.topics')
  const pattern = parseBackupTopics(setting)
  // An invalid pattern fails every attempt.
  if (!pattern.ok) return []
  const names = [...image.topicIds.keys()].filter((name) => isUserTopic(name))
  const selected = new Set(cutTopics(image, pattern.matches).copied.map(({ name }) => name))
  if (names.length > 0 && !names.some((name) => selected.has(name) || pattern.matches(name)))
    return [{ condition: 'empty', detail: `its value is ${setting}` }]
  const lacking = contents?.omittedTopics.filter((name) => selected.has(name)) ?? []
  return [
    ...lacking.map((topic) => ({ condition: 'partial', topic }) as const),
    ...(contents?.missingShards ?? []).map((detail) => ({ condition: 'partial', detail }) as const),
  ]
}

/** Returns undefined unless a restore is unfinished. A broker does not know whether its command is still running. */
export function restoreHealth(image: MetadataImage): DutyHealth | undefined {
  const progress = image.configs.get(clusterResource)?.[clusterRestoreKey] ?? ''
  const detail =
    progress === ''
      ? undefined
      : `the whole cluster is being restored from ${progress.replace(/\/copied$/, '')}`
  const locked = [...image.topicIds.keys()].filter(
    (name) => image.configs.get(topicResource(name))?.[restoreKey] !== undefined,
  )
  if (detail === undefined && locked.length === 0) return undefined
  const topics = locked.length === 0 ? [undefined] : locked
  return dutyReport(
    'restores',
    topics.map((topic) => ({ condition: 'unfinished', topic, detail })),
  )
}

/** Every restore point has the schemas, whatever `backup.topics` selects. */
function isUserTopic(name: string): boolean {
  return !isInternalTopic(name) && name !== schemasTopic
}

/**
 * Decides whether a broker's uploads to tiered storage work. `states` has one entry per log directory. Returns
 * undefined if the broker neither has nor needs an object store.
 */
export function uploadHealth(
  states: readonly ObjectStoreState[],
  uploadLagMs: number,
): DutyHealth | undefined {
  if (states.length === 0) return undefined
  const symptoms = states.flatMap(({ problem: detail }): readonly Symptom<'object-store'>[] =>
    detail === undefined ? [] : [{ condition: 'failing', detail }],
  )
  if (uploadLagMs > uploadLagMsMax) symptoms.push({ condition: 'behind', durationMs: uploadLagMs })
  return dutyReport('object-store', symptoms)
}
