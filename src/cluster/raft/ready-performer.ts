/**
 * Performs the effects of a `Ready` in order: persist the election state, change the log, then send responses and
 * requests. Appends are started but not awaited; the state machine counts them only when `synced` reports them, in
 * order. A truncation is awaited, and first waits for earlier appends.
 */
import { assert, present, unreachable } from '../../base/assert.ts'
import { offset, type Offset } from '../../base/id.ts'
import { type SnapshotId } from '../../protocol/core/api/quorum.ts'
import {
  type VoterChangeResponse,
  type LogOperation,
  type OutboundResponse,
  type OutboundRequest,
  type Ready,
} from './core/ready.ts'
import { encodeBatch } from '../../protocol/core/record/batch-writer.ts'
import { encodeControlRecord } from '../../protocol/core/record/control-record.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type ElectionStore } from '../../log/storage/election-store.ts'
import { type PartitionLog } from '../../log/storage/partition-log.ts'
import { type SnapshotFiles } from './snapshot-files.ts'

export interface PerformerDeps {
  readonly clock: Clock
  readonly election: ElectionStore
  readonly log: PartitionLog
  readonly snapshots: SnapshotFiles
  readonly lifecycle: Lifecycle
  /** Called when the log operation with this number, and all earlier ones, are durable. */
  readonly onSynced: (number: number) => void
  /** Called after a downloaded snapshot has replaced the log. */
  readonly onInstalled: (snapshot: SnapshotId) => Promise<void>
  /** Called when storage fails. */
  readonly onFault: (cause: unknown) => void
  readonly onResponse: (response: OutboundResponse) => void
  readonly onChangeResponse: (response: VoterChangeResponse) => void
  readonly onSend: (send: OutboundRequest) => void
}

/** The caller must wait for each `perform` call before it makes the next. */
export class ReadyPerformer {
  readonly #deps: PerformerDeps
  readonly #pieces = new Map<number, readonly Uint8Array[]>()
  #appended: Promise<void> = Promise.resolve()
  #hasFailed = false

  constructor(deps: PerformerDeps) {
    this.#deps = deps
  }

  /** Holds the bytes of an append until its operation is performed. */
  stashBytes(number: number, pieces: readonly Uint8Array[]): void {
    this.#pieces.set(number, pieces)
  }

  /** Stops all further writes. Responses and requests are still sent. */
  stopWriting(): void {
    this.#hasFailed = true
    this.#pieces.clear()
  }

  /** Rejects with the storage fault, in which case the rest of `ready` has not been performed. */
  async perform(ready: Ready): Promise<void> {
    if (!this.#hasFailed) {
      if (ready.save !== undefined) await this.#deps.election.save(ready.save)
      for (const operation of ready.log) await this.#applyOperation(operation)
    }
    for (const response of ready.responses) this.#deps.onResponse(response)
    for (const response of ready.changeResponses) this.#deps.onChangeResponse(response)
    for (const send of ready.sends) this.#deps.onSend(send)
  }

  async #applyOperation(operation: LogOperation): Promise<void> {
    if (this.#hasFailed) return
    const { log, snapshots, onSynced } = this.#deps
    if (operation.type === 'truncate') {
      await this.#appended
      await log.truncateTo(operation.endOffset)
      this.#assertEndsAt(operation.endOffset)
      onSynced(operation.number)
      return
    }
    if (operation.type === 'install-snapshot') {
      const { endOffset } = operation.snapshot
      await this.#appended
      await log.restartAt(endOffset)
      await snapshots.deleteBefore(endOffset)
      await this.#deps.onInstalled(operation.snapshot)
      onSynced(operation.number)
      return
    }
    if (operation.type === 'cut-start') {
      const { startOffset, snapshotsFrom } = operation
      this.#inOrder(operation.number, async () => {
        if (startOffset > log.startOffset()) await log.startAt(startOffset)
        await snapshots.deleteBefore(snapshotsFrom)
      })
      return
    }
    const pieces = this.#bytesOf(operation)
    // This node lost its snapshots and the leader still has the whole log, so the local log restarts at offset 0.
    if (operation.baseOffset === 0 && log.startOffset() > 0) await log.restartAt(offset(0))
    this.#assertEndsAt(operation.baseOffset)
    const written = Promise.all(pieces.map(async (piece) => log.append(piece)))
    this.#inOrder(operation.number, async () => {
      await written
    })
  }

  #assertEndsAt(offset: Offset): void {
    const end = this.#deps.log.endOffset()
    assert(end === offset, `the metadata log ends at ${end}, but the quorum expects ${offset}`)
  }

  /** Runs `work` after all earlier operations have finished, without blocking the caller, then reports it as synced. */
  #inOrder(number: number, work: () => Promise<void>): void {
    const { lifecycle, onSynced, onFault } = this.#deps
    const before = this.#appended
    this.#appended = (async () => {
      await before
      try {
        await work()
      } catch (cause) {
        onFault(cause)
        return
      }
      if (!this.#hasFailed) onSynced(number)
    })()
    const task = this.#appended
    lifecycle.spawn('quorum-append', async () => task)
  }

  #bytesOf(
    operation: Extract<LogOperation, { readonly baseOffset: Offset }>,
  ): readonly Uint8Array[] {
    switch (operation.type) {
      case 'append-leader-change': {
        const { leaderId, voters, grantingVoters, baseOffset, epoch } = operation
        const record = encodeControlRecord(
          { type: 'leader-change', leaderId, voters, grantingVoters },
          this.#deps.clock.wallMs(),
        )
        const records = [record]
        return [encodeBatch({ records, baseOffset, leaderEpoch: epoch, isControl: true })]
      }
      case 'append-voters': {
        const { voters, baseOffset, epoch } = operation
        const record = encodeControlRecord({ type: 'voters', voters }, this.#deps.clock.wallMs())
        const records = [record]
        return [encodeBatch({ records, baseOffset, leaderEpoch: epoch, isControl: true })]
      }
      case 'append-proposal':
      case 'append-fetched': {
        const pieces = present(this.#pieces.get(operation.number), 'the bytes of an append')
        this.#pieces.delete(operation.number)
        return pieces
      }
      default:
        return unreachable(operation)
    }
  }
}
