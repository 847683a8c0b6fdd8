/**
 * Metrics of the mirror partitions that a broker leads. A scrape sends no request to the source: the values come from
 * the last fetch.
 */
import { type MirrorsImage } from '../../core/metadata/image/mirrors.ts'
import { type Metric } from '../ports/telemetry.ts'
import { type MirrorPartition } from './led-copy.ts'

/** Returns no metrics unless at least one partition is in the `copying` phase. */
export function mirrorMetrics(
  all: readonly MirrorPartition[],
  { sources }: MirrorsImage,
): readonly Metric[] {
  const mirroring = all.filter((led) => led.topic()?.phase === 'copying')
  if (mirroring.length === 0) return []
  const gauge = (
    name: Metric['name'],
    of: (led: MirrorPartition) => number | undefined,
  ): Metric => ({
    name,
    samples: mirroring.flatMap((led) => {
      const value = of(led)
      const labels = { topic: led.hosted.topicName, partition: String(led.hosted.partition) }
      return value === undefined ? [] : [{ labels, value }]
    }),
  })
  const isWaiting = (led: MirrorPartition): boolean =>
    led.problem() !== undefined || sources.get(led.topic()?.sourceId ?? '')?.phase === 'stopped'
  return [
    gauge('sluice_mirror_behind_offsets', ({ progress, hosted }) => {
      const end = progress.sourceEndOffset()
      return end === undefined ? undefined : Math.max(0, end - hosted.state.highWatermark())
    }),
    gauge('sluice_mirror_waiting', (led) => Number(led.isCopying() && isWaiting(led))),
    gauge('sluice_mirror_stopped', (led) => Number(!led.isCopying())),
  ]
}
