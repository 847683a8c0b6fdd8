/**
 * Maintains the producer state of all local replicas in the background: loads it, takes snapshots and expires idle
 * producers.
 */
import { StorageFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { type Notifier } from '../runtime/notifier.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { sweep } from '../runtime/sweep.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { longTermOf } from '../runtime/skipped-time.ts'

export interface ProducerMaintenanceDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly background: Lifecycle
  readonly hosted: () => Iterable<HostedPartition>
  readonly expirationMs: () => number
  /** Notified when the state of a log directory changes. */
  readonly directoryChanged: Notifier
}

const snapshotEveryMs = 1000
const expireEvery = 10

export class ProducerMaintenance {
  readonly #deps: ProducerMaintenanceDeps
  readonly #loading = new Set<HostedPartition>()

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
      const timeout = { clock: longTermOf(this.#deps.ports.clock), ms: snapshotEveryMs }
      await this.#deps.directoryChanged.wait({ signal, timeout })
      const maintain = (hosted: HostedPartition): void => {
        // An old image may have a shorter expiration than the effective one.
        if (round % expireEvery === 0 && hosted.hasUpToDateImage)
          hosted.producers.expire(this.#deps.expirationMs())
        // Called for its side effect of pruning ended transactions, since no consumer triggers that on a follower.
        hosted.lastStableOffset()
        hosted.producers.maybeSave()
        this.load(hosted)
      }
      await sweep(this.#deps.hosted(), maintain, { clock: timeout.clock, signal })
    }
  }
}
