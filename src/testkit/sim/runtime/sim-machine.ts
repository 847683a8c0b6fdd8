/**
 * One simulated machine: a disk that outlives its processes, and at most one process at a time. Each process gets its
 * own ports. The transport comes from `SimNetwork` and the compressor from `SimCluster`.
 */
import { assert } from '../../../base/assert.ts'
import { type Random } from '../../../base/random.ts'
import { type Ports } from '../../../ports/ports.ts'
import { SimDisk } from '../disk/sim-disk.ts'
import { simEntropy } from './sim-entropy.ts'
import { simFileStore } from '../disk/sim-file-store.ts'
import { simKeyValueStores } from '../disk/sim-key-value-store.ts'
import { simClock, SimProcess } from './sim-process.ts'
import { SimTelemetry } from './sim-telemetry.ts'
import { type Timeline } from './timeline.ts'

/** The ports that do not need a network. */
export type LocalPorts = Pick<Ports, 'clock' | 'entropy' | 'files' | 'stores' | 'telemetry'>

export class SimMachine {
  readonly name: string
  readonly disk: SimDisk
  /** How far the machine's wall clock is ahead, in ms. A running process sees changes immediately. */
  wallSkewMs = 0
  readonly #scheduler: Timeline
  readonly #telemetry: SimTelemetry
  readonly #random: Random
  #startCount = 0
  #process: SimProcess | undefined

  /** Without `telemetry`, log lines are discarded. */
  constructor(scheduler: Timeline, name: string, telemetry = new SimTelemetry(scheduler)) {
    this.name = name
    this.#scheduler = scheduler
    this.#telemetry = telemetry
    this.#random = scheduler.random.fork(`machine/${name}`)
    this.disk = new SimDisk(this.#random.fork('disk'))
  }

  /** Returns the running process, if there is one. */
  process(): SimProcess | undefined {
    return this.#process?.isAlive === true ? this.#process : undefined
  }

  /** Starts a process. No other process may be running on the machine. */
  start(): { readonly process: SimProcess; readonly ports: LocalPorts } {
    assert(this.process() === undefined, `${this.name} is already running`)
    this.#startCount += 1
    const random = this.#random.fork(`life/${this.#startCount}`)
    const process = new SimProcess({ name: this.name, random, scheduler: this.#scheduler })
    this.#process = process
    const ports = {
      clock: simClock(process, () => this.wallSkewMs),
      entropy: simEntropy(random.fork('entropy')),
      files: simFileStore(this.disk, process),
      stores: simKeyValueStores(this.disk, process),
      telemetry: this.#telemetry.portOf(this.name),
    }
    return { process, ports }
  }

  /** Kills the process, like `kill -9`. Its writes stay in the page cache. */
  kill(): void {
    this.#process?.kill()
    this.#process = undefined
  }

  /** Simulates a power loss: kills the process and discards a random part of the writes that were not durable. */
  powerOff(): void {
    this.kill()
    this.disk.powerLoss()
  }
}
