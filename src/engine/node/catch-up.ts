/**
 * Tells when a broker that has come back has caught up: orchestrators stop the next node of a rolling update when this one
 * says that it is ready, and with one more replica away writes could be refused.
 */
import { type NodeId } from '../../base/id.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { type Clock } from '../ports/clock.ts'

/** A replica that has not caught up by then may never do so, and holds nobody up any longer. */
const catchUpMsMax = 10 * 60_000

export class CatchUp {
  readonly #clock: Clock
  #sinceMs: number | undefined
  #isOver = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The broker does not serve: it catches up when it does. */
  reset(): void {
    this.#sinceMs = undefined
    this.#isOver = false
  }

  /** Why a broker that serves is not counted on yet; undefined from the moment on when it has caught up. */
  whyNot(image: MetadataImage, broker: NodeId): string | undefined {
    if (this.#isOver) return undefined
    this.#sinceMs ??= this.#clock.nowMs()
    const count = countBehind(image, broker)
    this.#isOver = count === 0 || this.#clock.nowMs() - this.#sinceMs >= catchUpMsMax
    if (this.#isOver) return undefined
    return `This broker is still catching up with the leaders of ${count} partitions.`
  }
}

/** The replicas of a broker that are out of sync, and whose partitions have a leader from which they can catch up. */
function countBehind(image: MetadataImage, broker: NodeId): number {
  let count = 0
  for (const { partitions } of image.topics.values()) {
    for (const { replicas, addingReplicas, isr, leader } of partitions) {
      const isBehind = replicas.includes(broker) && !isr.includes(broker)
      if (isBehind && leader !== undefined && !addingReplicas.includes(broker)) count += 1
    }
  }
  return count
}
