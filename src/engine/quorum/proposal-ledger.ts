/**
 * Tracks the batches that this leader has appended but not yet committed. A batch is committed when the high watermark
 * passes it in the epoch that appended it. If leadership ends first, the outcome is unknown: the next leader may or may
 * not commit it.
 */
import { type Epoch, type Offset } from '../../base/id.ts'

/** An appended batch and its outcome. */
export interface Proposed {
  /** The offset of the first record. */
  readonly baseOffset: Offset
  /**
   * True if the batch is committed. False if the outcome is unknown, because this node lost leadership or its storage
   * failed.
   */
  readonly committed: Promise<boolean>
}

interface Open {
  readonly epoch: Epoch
  readonly endOffset: Offset
  readonly bytes: number
  readonly resolve: (isCommitted: boolean) => void
}

const bytesMax = 16 * 1024 * 1024

/** The uncommitted proposals, in offset order. */
export class ProposalLedger {
  #open: Open[] = []
  #bytes = 0

  hasCapacity(): boolean {
    return this.#bytes < bytesMax
  }

  /** Resolves to true once the batch is committed, or to false if its outcome is unknown. */
  async add(batch: {
    readonly epoch: Epoch
    readonly endOffset: Offset
    readonly bytes: number
  }): Promise<boolean> {
    return new Promise((resolve) => {
      this.#open.push({ ...batch, resolve })
      this.#bytes += batch.bytes
    })
  }

  /** Resolves the proposals that are now committed or whose epoch has ended. */
  complete(highWatermark: Offset, leads: (epoch: Epoch) => boolean): void {
    for (let first = this.#open[0]; first !== undefined; first = this.#open[0]) {
      const isLed = leads(first.epoch)
      if (isLed && first.endOffset > highWatermark) return
      this.#open.shift()
      this.#bytes -= first.bytes
      first.resolve(isLed)
    }
  }

  /** Resolves all proposals as unknown. */
  abandon(): void {
    for (const { resolve } of this.#open) resolve(false)
    this.#open = []
    this.#bytes = 0
  }
}
