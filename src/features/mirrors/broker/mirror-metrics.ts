/**
 * Metrics of the mirror partitions that a broker leads. A scrape sends no request to the source: the values come from
 * the last fetch.
 */
import { type Metric } from '../../../ports/telemetry.ts'
import { type MirrorPartition } from './mirror-partition.ts'

/** Returns no metrics unless at least one partition is in the `copying` phase. */
export function mirrorMetrics(all: readonly MirrorPartition[]): readonly Metric[] {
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
  return [
    gauge('sluice_mirror_behind_offsets', (mirror) => {
      const { progress, hosted } = mirror
      const isFetching = mirror.isCopying() && mirror.waitReason() === undefined
      const end = isFetching ? progress.sourceEndOffset() : undefined
      return end === undefined ? undefined : Math.max(0, end - hosted.state.highWatermark())
    }),
    gauge('sluice_mirror_lag_seconds', (mirror) => mirror.lagMs() / 1000),
    gauge('sluice_mirror_waiting', (mirror) =>
      Number(mirror.isCopying() && mirror.waitReason() !== undefined),
    ),
    gauge('sluice_mirror_stopped', (mirror) => Number(!mirror.isCopying())),
  ]
}
