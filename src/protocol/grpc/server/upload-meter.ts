/**
 * Measures how fast the requests of one stream arrive. A client that uploads over a slow link hears nothing until its
 * request is complete, because its pings wait behind it, so the server acknowledges the progress.
 */

export interface UploadObserver {
  /** Sends the peer a few bytes. */
  readonly acknowledge: () => void
  readonly setSlow: (isSlow: boolean) => void
}

const acknowledgeEveryMs = 250
/** Below this speed, a client's write of a full window could block for so long that the server would appear dead. */
const fastBytesPerMs = 200
/** A smaller request may have passed a slow link in one burst. */
const proofBytesMin = 96 * 1024

export class UploadMeter {
  readonly #observer: UploadObserver
  /** Undefined between requests. */
  #startedAtMs: number | undefined
  #startBytes = 0
  #acknowledgedAtMs = 0

  constructor(observer: UploadObserver) {
    this.#observer = observer
  }

  /** Call for each chunk of a request that arrives in several. */
  onChunk(remainingBytes: number, nowMs: number): void {
    if (this.#startedAtMs === undefined) {
      this.#startedAtMs = this.#acknowledgedAtMs = nowMs
      this.#startBytes = remainingBytes
    }
    const bytes = this.#startBytes - remainingBytes
    const isSlow = bytes < fastBytesPerMs * (nowMs - this.#startedAtMs)
    if (nowMs - this.#acknowledgedAtMs >= acknowledgeEveryMs) {
      this.#acknowledgedAtMs = nowMs
      this.#observer.acknowledge()
      if (isSlow) this.#observer.setSlow(true)
    }
    if (remainingBytes > 0) return
    if (!isSlow && bytes >= proofBytesMin) this.#observer.setSlow(false)
    this.restart()
  }

  /** Call when the server reads again after a pause, which says nothing about the link. */
  restart(): void {
    this.#startedAtMs = undefined
  }
}
