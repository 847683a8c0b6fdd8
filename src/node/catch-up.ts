/**
 * Delays the readiness of a restarted broker until its replicas have caught up and its peers can reach it. In a rolling
 * update, the orchestrator stops the next node as soon as this one is ready, and writes could stall with one more
 * replica missing.
 */
import { type NodeId } from '../base/id.ts'
import { type MetadataImage } from '../cluster/metadata/core/image/image.ts'
import { type Clock } from '../ports/clock.ts'

/** A replica that has not caught up after this time may never do so, and no longer delays readiness. */
const catchUpMsMax = 10 * 60_000

export class CatchUpTracker {
  readonly #clock: Clock
  #sinceMs: number | undefined
  #isDone = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call this while the broker is not serving. It must catch up again once it serves. */
  reset(): void {
    this.#sinceMs = undefined
    this.#isDone = false
  }

  /**
   * Explains why a serving broker is not ready yet. `unreached` says which peers cannot reach it. Once it has caught up,
   * returns undefined until `reset`. A standby catches up without joining an ISR.
   */
  whyNotCaughtUp(
    image: MetadataImage,
    broker: NodeId,
    unreached?: string,
    isCaughtUpStandby?: () => boolean,
  ): string | undefined {
    if (this.#isDone) return undefined
    this.#sinceMs ??= this.#clock.nowMs()
    const count = countBehind(image, broker)
    this.#isDone =
      ((count === 0 || isCaughtUpStandby?.() === true) && unreached === undefined) ||
      this.#clock.nowMs() - this.#sinceMs >= catchUpMsMax
    if (this.#isDone) return undefined
    return (
      explainDemotion(image, broker) ??
      unreached ??
      `This broker is still catching up with the leaders of ${count} partitions.`
    )
  }
}

export function explainDemotion(image: MetadataImage, broker: NodeId): string | undefined {
  const { demotion } = image.brokers.get(broker) ?? {}
  return demotion && `This broker is demoted (${demotion.cause}): ${demotion.detail}.`
}

/** Counts the broker's out-of-sync replicas whose partitions have a leader to catch up from. */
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
