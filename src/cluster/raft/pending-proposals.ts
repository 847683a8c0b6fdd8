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

interface PendingProposal {
  readonly epoch: Epoch
  readonly endOffset: Offset
  readonly bytes: number
  readonly resolve: (isCommitted: boolean) => void
}

const bytesMax = 16 * 1024 * 1024

/** The uncommitted proposals, in offset order. */
export class PendingProposals {
  #pending: PendingProposal[] = []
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
      this.#pending.push({ ...batch, resolve })
      this.#bytes += batch.bytes
    })
  }

  /** Resolves the proposals that are now committed or whose epoch has ended. */
  complete(highWatermark: Offset, leads: (epoch: Epoch) => boolean): void {
    for (let first = this.#pending[0]; first !== undefined; first = this.#pending[0]) {
      const isLeader = leads(first.epoch)
      if (isLeader && first.endOffset > highWatermark) return
      this.#pending.shift()
      this.#bytes -= first.bytes
      first.resolve(isLeader)
    }
  }

  /** Resolves all proposals as unknown. */
  abandon(): void {
    for (const { resolve } of this.#pending) resolve(false)
    this.#pending = []
    this.#bytes = 0
  }
}
