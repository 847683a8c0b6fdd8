/**
 * Metrics of the mirror partitions that a broker leads. A scrape sends no request to the source: the values come from
 * the last fetch.
 */
import { type MirrorsImage } from '../../core/metadata/image/mirrors.ts'
import { type Metric } from '../ports/telemetry.ts'
import { type MirrorPartition } from './mirror-partition.ts'

/** Returns no metrics unless at least one partition is in the `copying` phase. */
export function mirrorMetrics(
  all: readonly MirrorPartition[],
  { sources }: MirrorsImage,
): readonly Metric[] {
  const mirroring = all.filter((mirror) => mirror.topic()?.phase === 'copying')
  if (mirroring.length === 0) return []
  const gauge = (
    name: Metric['name'],
    of: (mirror: MirrorPartition) => number | undefined,
  ): Metric => ({
    name,
    samples: mirroring.flatMap((mirror) => {
      const value = of(mirror)
      const labels = { topic: mirror.hosted.topicName, partition: String(mirror.hosted.partition) }
      return value === undefined ? [] : [{ labels, value }]
    }),
  })
  const isWaiting = (mirror: MirrorPartition): boolean =>
    mirror.problem() !== undefined ||
    sources.get(mirror.topic()?.sourceId ?? '')?.phase === 'stopped'
  return [
    gauge('sluice_mirror_behind_offsets', ({ progress, hosted }) => {
      const end = progress.sourceEndOffset()
      return end === undefined ? undefined : Math.max(0, end - hosted.state.highWatermark())
    }),
    gauge('sluice_mirror_lag_seconds', (mirror) => mirror.lagMs() / 1000),
    gauge('sluice_mirror_waiting', (mirror) => Number(mirror.isCopying() && isWaiting(mirror))),
    gauge('sluice_mirror_stopped', (mirror) => Number(!mirror.isCopying())),
  ]
}
