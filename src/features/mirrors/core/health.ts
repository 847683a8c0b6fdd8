/** Decides whether mirrors keep up with their sources. Promoted topics are ordinary topics and do not count. */
import { partitionIndex } from '../../../base/id.ts'
import { type DutyHealth } from '../../../protocol/core/api/health.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { missingTopicsOf } from './stored-reports.ts'
import { mirrorStateAt } from '../../../cluster/metadata/core/image/mirrors.ts'
import { dutyReport, type Symptom } from '../../../cluster/health/core/duty-report.ts'

/** What one broker knows about the mirrors, beyond the metadata. */
export interface MirrorsState {
  /** The partitions that it leads and that should be copying. */
  readonly partitions: readonly {
    readonly topic: string
    readonly waitReason: string | undefined
    readonly lagMs: number
  }[]
  /** Why the last scan of a source could not copy its topics or committed offsets. */
  readonly scanFailures: readonly string[]
}

const lagMsMax = 15 * 60_000

/** Returns undefined if nothing is being mirrored. */
export function mirrorHealth(image: MetadataImage, state: MirrorsState): DutyHealth | undefined {
  const running = [...image.mirrors.sources.values()].filter(({ phase }) => phase === 'running')
  const topics = [...image.mirrors.topics.values()].filter(({ phase }) => phase === 'copying')
  if (running.length === 0 && topics.length === 0) return undefined
  const symptoms: Symptom<'mirrors'>[] = []
  for (const { topicId } of topics) {
    const { name: topic, partitions = [] } = image.topics.get(topicId) ?? {}
    for (const [index, { leader }] of partitions.entries()) {
      const { halt } = mirrorStateAt(image.mirrors, { topicId, partition: partitionIndex(index) })
      if (halt !== undefined) symptoms.push({ condition: 'stopped', topic, detail: halt.message })
      else if (leader === undefined) symptoms.push({ condition: 'offline', topic })
    }
  }
  for (const { topic, waitReason: detail, lagMs } of state.partitions)
    if (detail !== undefined) symptoms.push({ condition: 'waiting', topic, detail })
    else if (lagMs > lagMsMax) symptoms.push({ condition: 'behind', topic, durationMs: lagMs })
  for (const { sourceId } of running)
    for (const { name: topic, reason: detail } of missingTopicsOf(image, sourceId))
      symptoms.push({ condition: 'partial', topic, detail })
  // An unreachable source fails the scan too, which would report one cause twice.
  if (!symptoms.some(({ condition }) => condition === 'waiting'))
    for (const detail of state.scanFailures) symptoms.push({ condition: 'partial', detail })
  return dutyReport('mirrors', symptoms)
}
