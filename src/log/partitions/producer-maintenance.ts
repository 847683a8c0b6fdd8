/**
 * Maintains the producer state of all local replicas in the background: loads it, takes snapshots, expires idle
 * producers, and evicts those beyond the broker's budget. It also decides whether there is space for a new producer.
 */
import { reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import { anonymous, type RequestContext } from '../../protocol/core/api/request-context.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Notifier } from '../../runtime/notifier.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { sweep } from '../../runtime/sweep.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'
import {
  keptCounts,
  planProducerLevels,
  producerBytes,
  type ProducerCounts,
  ProducerAdmission,
} from './core/producers/producer-eviction.ts'
import { type Metric, metric } from '../../ports/telemetry.ts'
import { TimeSlicer } from '../../runtime/time-slicer.ts'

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
/** A follower cannot reject the producers that its leaders admit. Beyond this multiple of its budget, it evicts any. */
const overflowFactor = 1.5

export class ProducerMaintenance {
  readonly #deps: ProducerMaintenanceDeps
  readonly #loading = new Set<HostedPartition>()
  readonly #admission = new ProducerAdmission()
  #producerCount = 0
  /** The producers that cannot be evicted, or an upper bound while they are far below the budget. */
  #activeCount = 0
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

  /** Returns a retriable rejection while a partition may lack a producer that is still retrying a batch. */
  checkComplete(hosted: HostedPartition): Rejection | undefined {
    const { producers } = hosted
    const isLoading = hosted.remote()?.awaitsProducers() === true
    if (!isLoading && !producers.hasOverflowed()) return undefined
    producers.noteAdmission(false)
    return isLoading
      ? reject('NOT_READY', 'its producer state is still being read from the object store')
      : throttled(', or raise producer.state.max.bytes')
  }

  /** Returns a retriable rejection unless a partition has space for another producer of this client. */
  admit(hosted: HostedPartition, caller: RequestContext): Rejection | undefined {
    const rejection = this.#throttle(hosted, caller)
    hosted.producers.noteAdmission(rejection === undefined)
    if (rejection === undefined) this.#activeCount += 1
    return rejection
  }

  #throttle(
    { producers, key, topicName: topic, partition }: HostedPartition,
    { principal, clientId }: RequestContext,
  ): Rejection | undefined {
    const { ports, bytesMax } = this.#deps
    const nowMs = longTermOf(ports.clock).nowMs()
    const count = producers.count()
    const ofPartition = {
      name: key,
      usedCount: count < keptCounts.count / 2 ? count : producers.activeCount(),
      countMax: keptCounts.count,
    }
    const ofBroker = { name: '', usedCount: this.#activeCount, countMax: bytesMax / producerBytes }
    const owner = { user: principal === anonymous ? undefined : principal, clientId }
    const reached = this.#admission.admit(owner, [ofPartition, ofBroker], nowMs)
    if (reached === undefined) return undefined
    if (nowMs - this.#warnedAtMs >= warnEveryMs) {
      this.#warnedAtMs = nowMs
      ports.telemetry.log('warn', 'producers-throttled', { topic, partition, principal, clientId })
    }
    return throttled(reached === ofBroker ? ', or raise producer.state.max.bytes' : '')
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
        this.#evictedCount += hosted.producers.takeEvictedCount()
        if (hosted.producers.isLarge()) large.push(hosted)
        else if ((round + hosted.partition) % snapshotEvery === 0) hosted.producers.maybeSave()
        this.load(hosted)
      }
      await sweep(this.#deps.hosted(), maintain, { clock: timeout.clock, signal })
      this.#producerCount = producerCount
      if (withIdle.length > 0) await this.#expire(withIdle, signal)
      await this.#enforceBudget()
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

  async #enforceBudget(): Promise<void> {
    const { ports, hosted, bytesMax } = this.#deps
    const budgetCount = bytesMax / producerBytes
    this.#admission.advance(longTermOf(ports.clock).nowMs())
    if (this.#producerCount < budgetCount / 2) {
      this.#activeCount = this.#producerCount
      return
    }
    if (this.#producerCount > budgetCount) await this.#evict('idle')
    const slicer = new TimeSlicer(ports.clock, evictionSliceMs)
    const before = this.#activeCount
    let activeCount = 0
    for (const { producers } of hosted()) {
      activeCount += producers.activeCount()
      await slicer.pause()
    }
    // Producers were admitted during the count.
    this.#activeCount += activeCount - before
    if (activeCount > budgetCount * overflowFactor) await this.#evict('any')
  }

  async #evict(which: 'idle' | 'any'): Promise<void> {
    const { ports, hosted, bytesMax } = this.#deps
    const slicer = new TimeSlicer(ports.clock, evictionSliceMs)
    const counts: ProducerCounts[] = []
    for (const { producers } of hosted()) {
      counts.push(
        which === 'idle' ? producers.counts() : { count: producers.count(), shortLivedCount: 0 },
      )
      await slicer.pause()
    }
    const kept = planProducerLevels(counts, bytesMax / producerBytes)
    for (const { producers } of hosted()) {
      if (which === 'idle') producers.evict(kept)
      else producers.keepLatest(kept.count)
      await slicer.pause()
    }
  }
}

function throttled(advice: string): Rejection {
  const problem = 'too many producers have written in the last five minutes'
  return reject('THROTTLED', `${problem}: reuse one producer for many records${advice}`)
}
