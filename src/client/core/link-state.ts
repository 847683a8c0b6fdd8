/**
 * Classifies a connection from periodic samples of its traffic. It is dead if no bytes move although pings are sent, and
 * slow if bytes keep moving without completing a response. Time is counted in samples, so a stall of this process is
 * never blamed on the peer.
 */

export const linkSampleMs = 250

/** A longer silence ends a transfer. It is shorter than any ping interval, so pings never add up to one. */
const gapMsMax = 2000
/** A ping of each side can explain two samples. */
const transferSampleCountMin = 3
/** How long a link counts as slow after its last slow transfer. */
const slowMs = 5000
/** A response of this duration keeps the link busy for many round trips, and is short against locks and sessions. */
const responseMs = 3000
const responseBytesMin = 64 * 1024

/** The size of a fetch response that suits a link of this speed. */
export function responseBytesAt(bytesPerMs: number): number {
  return Math.max(responseBytesMin, Math.ceil(bytesPerMs * responseMs))
}

export class LinkState {
  readonly #silenceMsMax: number
  #silentMs = 0
  #sinceSlowMs = Infinity
  #hasResponse = false
  #transfer = { sampleCount: 0, receivedBytes: 0, ms: 0 }
  #responseBytesMax = Infinity

  constructor(silenceMsMax: number) {
    this.#silenceMsMax = silenceMsMax
  }

  /** The time since a slow transfer last made progress. */
  get sinceSlowMs(): number {
    return this.#sinceSlowMs
  }

  get isSlow(): boolean {
    return this.#sinceSlowMs < slowMs
  }

  /** Infinity unless the link is slow. */
  get responseBytesMax(): number {
    return this.isSlow ? this.#responseBytesMax : Infinity
  }

  onResponse(): void {
    this.#hasResponse = true
  }

  /** `isIdle` means that no call is open, so that no pings are sent. */
  sample(receivedBytes: number, drainedBytes: number, isIdle: boolean): 'dead' | 'slow' | 'normal' {
    const hasMoved = receivedBytes + drainedBytes > 0
    this.#silentMs = hasMoved || isIdle ? 0 : this.#silentMs + linkSampleMs
    this.#sinceSlowMs += linkSampleMs
    if (this.#hasResponse || isIdle || this.#silentMs >= gapMsMax) {
      this.#hasResponse = false
      this.#transfer = { sampleCount: 0, receivedBytes: 0, ms: 0 }
      // The last byte may have arrived a whole sample before it was seen.
      return this.#silentMs + linkSampleMs >= this.#silenceMsMax ? 'dead' : 'normal'
    }
    const transfer = this.#transfer
    if (hasMoved) transfer.sampleCount += 1
    if (transfer.sampleCount > 0) transfer.ms += linkSampleMs
    transfer.receivedBytes += receivedBytes
    if (!hasMoved || transfer.sampleCount < transferSampleCountMin) return 'normal'
    this.#sinceSlowMs = 0
    this.#responseBytesMax = responseBytesAt(transfer.receivedBytes / transfer.ms)
    return 'slow'
  }
}
