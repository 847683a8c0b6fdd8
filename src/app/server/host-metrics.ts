/** The metrics that a real node's ports record: sync latency by directory, and event-loop delay. */
import { type Settings } from '../../config/settings.ts'
import { packageVersion } from '../../host/system/package-version.ts'
import { pathsOf } from '../../node/directories.ts'
import { type Metric, metric } from '../../ports/telemetry.ts'
import { Histogram } from '../../runtime/histogram.ts'

const syncBoundsMs = [0.25, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000]

export class HostMetrics {
  readonly eventLoopDelay = new Histogram()
  /** By directory, longest path first, because the metadata directory may be inside a log directory. */
  readonly #syncLatency: readonly (readonly [string, Histogram])[]
  /** Read at startup, because an upgrade replaces package.json before the node restarts. */
  readonly #version = packageVersion()

  constructor(settings: Settings) {
    const { data, metadata } = pathsOf(settings)
    this.#syncLatency = [...data, metadata]
      .toSorted((left, right) => right.length - left.length)
      .map((directory) => [directory, new Histogram(syncBoundsMs)])
  }

  /** Returns undefined for a file outside the node's directories. */
  readonly syncLatencyOf = (file: string): Histogram | undefined =>
    this.#syncLatency.find(([directory]) => file.startsWith(`${directory}/`))?.[1]

  metrics(): readonly Metric[] {
    const labels = { version: this.#version, nodejs_version: process.versions.node }
    return [
      metric('sluice_build_info', [{ labels, value: 1 }]),
      metric('sluice_event_loop_delay_seconds', this.eventLoopDelay.samples('seconds')),
      metric(
        'sluice_disk_sync_duration_seconds',
        this.#syncLatency.flatMap(([directory, histogram]) =>
          histogram.samples('seconds', { directory }),
        ),
      ),
    ]
  }
}
