/**
 * Maintains the producer state of all local replicas in the background: loads it, takes snapshots, expires idle
 * producers, and evicts producers beyond the broker's budget.
 */
import { StorageFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { type Notifier } from '../runtime/notifier.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { sweep } from '../runtime/sweep.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { longTermOf } from '../runtime/skipped-time.ts'
import {
  keptCounts,
  planProducerLevels,
  producerBytes,
  type ProducerCounts,
} from '../../core/replica/producer-eviction.ts'
import { type Metric, metric } from '../ports/telemetry.ts'
import { TimeSlicer } from '../runtime/time-slicer.ts'

export interface ProducerMaintenanceDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly background: Lifecycle
  readonly hosted: () => Iterable<HostedPartition>
  readonly expirationMs: () => number
  /** Whether the image has the latest configs. */
  readonly confirmConfigs: () => Promise<boolean>
  readonly bytesMax: number
  /** Notified when the state of a log directory changes. */
  readonly directoryChanged: Notifier
}

const roundMs = 1000
/** In rounds. A snapshot only shortens the replay after a crash, and each is a write to the index. */
const snapshotEvery = 5
const expireEvery = 10
const warnEveryMs = 600_000
/** Each pause lasts a turn of a busy event loop, and eviction must keep up with the appends of those turns. */
const evictionSliceMs = 10

export class ProducerMaintenance {
  readonly #deps: ProducerMaintenanceDeps
  readonly #loading = new Set<HostedPartition>()
  #producerCount = 0
  #evictedCount = 0
  #warnedAtMs = -Infinity

  constructor(deps: ProducerMaintenanceDeps) {
    this.#deps = deps
  }

  /** Starts loading a partition's producer state, unless it is current. */
  load(hosted: HostedPartition): void {
    if (hosted.producers.isCurrent() || hosted.isBusy() || this.#loading.has(hosted)) return
    this.#loading.add(hosted)
    this.#deps.background.spawn('load-producers', async () => {
      try {
        await hosted.producers.load()
      } catch (cause) {
        if (!(cause instanceof StorageFault)) throw cause
        const { topicName: topic, partition } = hosted
        this.#deps.ports.telemetry.log('warn', 'producers-not-loaded', { topic, partition, cause })
      } finally {
        this.#loading.delete(hosted)
      }
    })
  }

  isLoading(hosted: HostedPartition): boolean {
    return this.#loading.has(hosted)
  }

  /** Takes snapshots and expires producers until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    for (let round = 1; !signal.aborted; round++) {
      // A reopened directory may contain records whose writes appeared to fail.
      const timeout = { clock: longTermOf(this.#deps.ports.clock), ms: roundMs }
      await this.#deps.directoryChanged.wait({ signal, timeout })
      let producerCount = 0
      const large: HostedPartition[] = []
      const withIdle: HostedPartition[] = []
      const maintain = (hosted: HostedPartition): void => {
        if (round % expireEvery === 0 && hosted.producers.scanForIdle(this.#deps.expirationMs()))
          withIdle.push(hosted)
        // Called for its side effect of pruning ended transactions, since no consumer triggers that on a follower.
        hosted.lastStableOffset()
        producerCount += hosted.producers.count()
        this.#countEvictions(hosted)
        if (hosted.producers.isLarge()) large.push(hosted)
        else if ((round + hosted.partition) % snapshotEvery === 0) hosted.producers.maybeSave()
        this.load(hosted)
      }
      await sweep(this.#deps.hosted(), maintain, { clock: timeout.clock, signal })
      this.#producerCount = producerCount
      if (withIdle.length > 0) await this.#expire(withIdle, signal)
      if (producerCount * producerBytes > this.#deps.bytesMax) await this.#evict()
      if (large.length > 0) await this.#maintainLarge(large, signal)
    }
  }

  metrics(): readonly Metric[] {
    return [
      metric('kafka_server_replicamanager_produceridcount', this.#producerCount),
      metric('sluice_producer_evictions_total', this.#evictedCount),
    ]
  }

  async #expire(withIdle: readonly HostedPartition[], signal: AbortSignal): Promise<void> {
    const { ports, confirmConfigs, expirationMs } = this.#deps
    // An old image may have a shorter expiration than the effective one.
    if (!(await confirmConfigs())) return
    const expire = ({ producers }: HostedPartition): void => {
      producers.expire(expirationMs())
    }
    await sweep(withIdle, expire, { clock: longTermOf(ports.clock), signal })
  }

  async #maintainLarge(large: readonly HostedPartition[], signal: AbortSignal): Promise<void> {
    const slicer = new TimeSlicer(this.#deps.ports.clock, evictionSliceMs)
    for (const hosted of large) {
      const { producers } = hosted
      if (producers.isCrowded()) producers.evict(keptCounts)
      await slicer.pause()
      if (signal.aborted) return
      if (!hosted.isDropped()) producers.maybeSave()
      await slicer.pause()
    }
  }

  async #evict(): Promise<void> {
    const { ports, hosted, bytesMax } = this.#deps
    const slicer = new TimeSlicer(ports.clock, evictionSliceMs)
    const counts: ProducerCounts[] = []
    for (const { producers } of hosted()) {
      counts.push(producers.counts())
      await slicer.pause()
    }
    const kept = planProducerLevels(counts, bytesMax / producerBytes)
    for (const { producers } of hosted()) {
      producers.evict(kept)
      await slicer.pause()
    }
  }

  #countEvictions({ producers, topicName: topic, partition }: HostedPartition): void {
    const count = producers.takeEvictedCount()
    if (count === 0) return
    this.#evictedCount += count
    const { clock, telemetry } = this.#deps.ports
    if (clock.nowMs() - this.#warnedAtMs < warnEveryMs) return
    this.#warnedAtMs = clock.nowMs()
    telemetry.log('warn', 'producers-evicted', { topic, partition, count })
  }
}
