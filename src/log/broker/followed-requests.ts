/**
 * Keeps a stopping broker open for the transactional requests that their client does not retry (see
 * `handlers/follow-coordinator.ts`). When its leaderships have moved, some are still waiting for the new coordinator, and
 * others are on their way, because FindCoordinator named this broker a moment ago.
 */
import { type NodeId } from '../../base/id.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { Notifier } from '../../runtime/notifier.ts'

export interface FollowedRequestsDeps {
  readonly ports: Pick<Ports, 'clock'>
  readonly identity: { readonly nodeId: NodeId }
  readonly metadata: MetadataPublisher
  readonly background: Lifecycle
}

/** The time for the other brokers to learn the new coordinators, and for a request to follow its lookup. */
const quietMs = 300
/** Other clients of the same API versions keep their coordinator for as long as it responds. */
const drainMsMax = 3000

export class FollowedRequests {
  readonly #deps: FollowedRequestsDeps
  readonly #changed = new Notifier()
  #inFlightCount = 0
  #hasSeenAny = false

  constructor(deps: FollowedRequestsDeps) {
    this.#deps = deps
  }

  async track<T>(request: Promise<T>): Promise<T> {
    this.#hasSeenAny = true
    this.#inFlightCount += 1
    this.#changed.notify()
    try {
      return await request
    } finally {
      this.#inFlightCount -= 1
      this.#changed.notify()
    }
  }

  /** Waits until no request has been in flight for `quietMs`. A broker without such clients or without peers does not wait. */
  async drain(deadlineAtMs: number): Promise<void> {
    const { ports, identity, metadata, background } = this.#deps
    const { clock } = ports
    const { signal } = background
    const hasPeer = (): boolean =>
      [...metadata.current().brokers.values()].some(
        ({ id, isFenced }) => id !== identity.nodeId && !isFenced,
      )
    const endAtMs = Math.min(deadlineAtMs, clock.nowMs() + drainMsMax)
    while (this.#hasSeenAny && hasPeer() && !signal.aborted && clock.nowMs() < endAtMs) {
      const isIdle = this.#inFlightCount === 0
      const timeout = { clock, ms: Math.min(quietMs, endAtMs - clock.nowMs()) }
      const hasChanged = (): boolean => isIdle !== (this.#inFlightCount === 0)
      if (!(await this.#changed.until(hasChanged, { signal, timeout })) && isIdle) return
    }
  }
}
