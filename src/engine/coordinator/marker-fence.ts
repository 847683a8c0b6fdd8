/**
 * Refuses the markers of a transaction coordinator once its successor has sent this broker one for the same producer. The
 * handler of markers asks here first. Only producers that keep their epoch need it (Kafka's clients before KIP-890): a
 * partition cannot tell their transactions apart, so a late marker would end the next one.
 */
import { RecentMap } from '../../base/recent-map.ts'
import { type ItemError } from '../../core/api/error-code.ts'
import { type WriteTransactionMarkersRequest } from '../../core/api/transactions.ts'
import { type Clock } from '../ports/clock.ts'

interface NewestCoordinator {
  readonly epoch: number
  readonly atMs: number
}

const producerCountMax = 100_000
/** A refusal ends after this time: should epochs ever fall, with metadata that was recovered, no transaction hangs for good. */
const rememberedMs = 120_000

export class MarkerFence {
  readonly #clock: Clock
  /** By producer id. */
  readonly #newest = new RecentMap<number, NewestCoordinator>(producerCountMax)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Notes the epoch of the marker's coordinator, or returns why the marker must not be written. */
  admit(marker: WriteTransactionMarkersRequest['markers'][number]): ItemError | undefined {
    const { producerId, coordinatorEpoch: epoch, hasNewEpoch } = marker
    if (hasNewEpoch === true) return undefined
    const nowMs = this.#clock.nowMs()
    const newest = this.#newest.get(producerId)
    if (newest !== undefined && newest.epoch > epoch && nowMs < newest.atMs + rememberedMs) {
      const message = `The coordinator of producer ${producerId} has epoch ${newest.epoch} by now, not ${epoch}.`
      return { code: 'FENCED_LEADER_EPOCH', message }
    }
    this.#newest.set(producerId, { epoch, atMs: nowMs })
    return undefined
  }
}
