/**
 * Holds this process's latest committed metadata image, and lets readers wait for the next one. The loader is the only
 * writer; brokers, the controller and tools read it.
 */
import { type Offset } from '../../base/id.ts'
import { mergeDeltas, type MetadataDelta } from '../metadata/core/delta/delta.ts'
import { emptyImage } from '../metadata/core/image/empty.ts'
import { type MetadataImage } from '../metadata/core/image/image.ts'
import { Notifier } from '../../runtime/notifier.ts'

/** An image, and what has changed since the reader's previous one. */
export interface Publication {
  readonly image: MetadataImage
  /** `reload` means that the delta is no longer known, so the reader must process the whole image. */
  readonly delta: MetadataDelta | 'reload'
}

interface ImageStep {
  readonly from: Offset
  readonly to: Offset
  readonly delta: MetadataDelta
}

/** How many deltas are kept for lagging readers. A reader that lags further gets `reload`. */
const stepCountMax = 256

export class MetadataPublisher {
  /** Notified after each new image. */
  readonly published = new Notifier()
  #image: MetadataImage = emptyImage
  readonly #steps: ImageStep[] = []
  #logBytes = 0

  current(): MetadataImage {
    return this.#image
  }

  /** Waits for an image beyond `after`. Resolves to undefined if `signal` aborts first. */
  async next(after: Offset, signal: AbortSignal): Promise<Publication | undefined> {
    const isPublished = await this.published.until(() => this.#image.offset > after, { signal })
    return isPublished ? { image: this.#image, delta: this.#deltaSince(after) } : undefined
  }

  /** The total log bytes that this process has applied to its images. */
  logBytes(): number {
    return this.#logBytes
  }

  /** Publishes the next image, with its delta and the number of log bytes applied. Called by the loader. */
  publish(image: MetadataImage, delta: MetadataDelta, logBytes = 0): void {
    this.#logBytes += logBytes
    this.#steps.push({ from: this.#image.offset, to: image.offset, delta })
    if (this.#steps.length > stepCountMax) this.#steps.shift()
    this.#image = image
    this.published.notify()
  }

  /** Publishes an image that does not derive from the current one, so every reader reloads. Called by the loader. */
  publishSnapshot(image: MetadataImage): void {
    this.#steps.length = 0
    this.#image = image
    this.published.notify()
  }

  #deltaSince(after: Offset): MetadataDelta | 'reload' {
    const first = this.#steps.findIndex((step) => step.from === after)
    if (first < 0) return 'reload'
    return this.#steps
      .slice(first)
      .map((step) => step.delta)
      .reduce(mergeDeltas)
  }
}
