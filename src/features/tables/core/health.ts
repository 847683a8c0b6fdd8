/** Decides whether Iceberg tables keep up with their topics. */
import { type DutyHealth } from '../../../protocol/core/api/health.ts'
import { type WriterStatus } from './api/tables.ts'
import { type TopicImage } from '../../../cluster/metadata/core/image/image.ts'
import { dutyReport, type Symptom } from '../../../cluster/health/core/duty-report.ts'

/** A table that this broker writes. */
export interface WrittenTable extends WriterStatus {
  readonly topic: string
  readonly lagMs: number
  readonly commitIntervalMs: number
}

const lagMsMax = 15 * 60_000

/** `topics` are all topics of the cluster that have enabled a table. Returns undefined if there are none. */
export function tableHealth(
  topics: readonly TopicImage[],
  written: readonly WrittenTable[],
): DutyHealth | undefined {
  if (topics.length === 0) return undefined
  const symptoms: Symptom<'tables'>[] = []
  for (const { name: topic, partitions } of topics)
    if (partitions[0]?.leader === undefined) symptoms.push({ condition: 'offline', topic })
  for (const { topic, state, reason: detail, lagMs, commitIntervalMs } of written) {
    if (state === 'failing' || state === 'paused')
      symptoms.push({ condition: state, topic, detail })
    if (lagMs > Math.max(lagMsMax, 3 * commitIntervalMs))
      symptoms.push({ condition: 'behind', topic, durationMs: lagMs })
  }
  return dutyReport('tables', symptoms)
}
