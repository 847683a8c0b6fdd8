/** Keeps the watch of the last fetch on each of a broker's connections, so that the next fetch can skip idle partitions. */
import { type FetchRequest } from '../../../protocol/core/api/fetch.ts'
import { type Clock } from '../../../ports/clock.ts'
import { type TimerWheel } from '../../../runtime/timer-wheel.ts'

/** How long a watch is kept between requests. */
const keptMsMax = 5000
/** The partitions of all watches that a broker keeps between requests. */
const keptPartitionCountMax = 50_000

/** See `FetchWatch`. */
interface KeptWatch {
  readonly partitionCount: number
  readonly canSkip: boolean
  adopt(request: FetchRequest): boolean
  close(): void
}

export class KeptWatches {
  readonly #clock: Clock
  readonly #wheel: TimerWheel
  /** A watch that is in use leaves its key, because a map that deletes and adds keys reallocates its table. */
  readonly #byPeer = new Map<string, KeptWatch | undefined>()
  #partitionCount = 0

  constructor(clock: Clock, wheel: TimerWheel) {
    this.#clock = clock
    this.#wheel = wheel
  }

  /** Returns the peer's watch if it suits the request. Pass it to `keep` afterwards. */
  take(peer: string, request: FetchRequest): KeptWatch | undefined {
    const watch = this.#byPeer.get(peer)
    if (watch === undefined) return undefined
    this.#byPeer.set(peer, undefined)
    this.#partitionCount -= watch.partitionCount
    if (watch.adopt(request)) return watch
    watch.close()
    return undefined
  }

  /** Takes ownership of a watch, and closes it unless it is worth keeping and there is space. */
  keep(peer: string, watch: KeptWatch): void {
    const partitionCount = this.#partitionCount + watch.partitionCount
    const hasSpace = partitionCount <= keptPartitionCountMax && this.#byPeer.get(peer) === undefined
    if (!hasSpace || !watch.canSkip) {
      watch.close()
      return
    }
    if (this.#byPeer.size === 0) this.#wheel.at(this.#clock.nowMs() + keptMsMax, this.#closeAll)
    this.#byPeer.set(peer, watch)
    this.#partitionCount = partitionCount
  }

  readonly #closeAll = (): void => {
    for (const watch of this.#byPeer.values()) watch?.close()
    this.#byPeer.clear()
    this.#partitionCount = 0
  }
}
