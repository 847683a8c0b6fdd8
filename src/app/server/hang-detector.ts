/**
 * Decides whether an additional broker process is hung, from the heartbeats that its event loop sends to the node.
 *
 * Silence is counted in the node's own timer ticks, not in elapsed time. When the whole host is overloaded or suspended, the node's ticks
 * are late too, so that does not count against the broker.
 */

/** The interval of the broker's heartbeats and of the node's ticks. */
export const heartbeatMs = 500

/** A broker that is silent for this long has lost its session with the default `broker.session.timeout.ms`. */
const unresponsiveMsMax = 10_000
/** Loading code and recovering logs block the event loop for much longer than serving does. */
const startupFactor = 10

/** `unresponsive`: the node reports that it is not ready. `hung`: the process is replaced. */
export type Liveness = 'responsive' | 'unresponsive' | 'hung'

export class HangDetector {
  readonly #timeoutMs: number
  #silentMs = 0
  #isStarting = true

  /** Takes `broker.processes.hang.timeout.ms`. */
  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  /** Records a message from the process. `isReady` is true for the message that ends its startup. */
  onMessage(isReady: boolean): void {
    this.#silentMs = 0
    if (isReady) this.#isStarting = false
  }

  tick(): void {
    this.#silentMs += heartbeatMs
  }

  liveness(): Liveness {
    if (this.#silentMs >= this.#timeoutMs * (this.#isStarting ? startupFactor : 1)) return 'hung'
    const isLate = this.#silentMs >= Math.min(unresponsiveMsMax, this.#timeoutMs / 2)
    return isLate && !this.#isStarting ? 'unresponsive' : 'responsive'
  }
}
