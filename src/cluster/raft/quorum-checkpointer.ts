/**
 * Stores the state of `cluster/raft/core/rollback-guard.ts` in the metadata directory, once a second and at shutdown. A
 * generation is announced only when it is durable, so a crash never makes a voter look stale.
 */
import { offset, type DirectoryId, type Epoch } from '../../base/id.ts'
import { type ElectionDelay, type QuorumCheckpoint, RollbackGuard } from './core/rollback-guard.ts'
import { type RaftResponse } from './core/event.ts'
import { type Raft } from './core/raft.ts'
import { type EpochEnd } from '../../protocol/core/record/epoch-history.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { sleep } from '../../runtime/sleep.ts'
import { CheckpointFile, type CheckpointPorts } from '../../log/storage/checkpoint-file.ts'
import { type QuorumMember } from './read-start.ts'

type CheckpointerOptions = Pick<QuorumMember, 'identity' | 'log' | 'settings' | 'knownEnd'> & {
  readonly ports: Pick<Ports, 'clock' | 'files' | 'telemetry'>
}

const intervalMs = 1000

export function quorumCheckpointFile(
  ports: CheckpointPorts,
  directory: string,
): CheckpointFile<QuorumCheckpoint> {
  return new CheckpointFile(ports, `${directory}/quorum-checkpoint`)
}

export class QuorumCheckpointer {
  readonly guard: RollbackGuard
  readonly #options: CheckpointerOptions
  readonly #file: CheckpointFile<QuorumCheckpoint>
  #raft: (() => Raft) | undefined
  #committed: EpochEnd | undefined
  #forkedAt: EpochEnd | undefined
  #saving: Promise<boolean> | undefined
  #reportedDelay: ElectionDelay | undefined

  private constructor(
    options: CheckpointerOptions,
    file: CheckpointFile<QuorumCheckpoint>,
    stored: QuorumCheckpoint | undefined,
  ) {
    const waitMs = options.settings['controller.quorum.restart.wait.ms']
    this.guard = new RollbackGuard(options.identity.directoryId, stored, {
      waitMs,
      knownEnd: options.knownEnd,
    })
    this.#options = options
    this.#file = file
    this.#committed = stored?.committed
  }

  static async open(options: CheckpointerOptions): Promise<QuorumCheckpointer> {
    const file = quorumCheckpointFile(options.ports, options.log.directory().path)
    return new QuorumCheckpointer(options, file, await file.load())
  }

  /** The end of the entries that are both committed and durable in the local log. */
  committedEnd(): EpochEnd | undefined {
    const { highWatermark = 0, durableEndOffset = 0 } = this.#raft?.().status() ?? {}
    const endOffset = offset(Math.min(highWatermark, durableEndOffset))
    if (endOffset <= (this.#committed?.endOffset ?? 0)) return this.#committed
    const epoch = this.#options.log.epochs().epochAt(offset(endOffset - 1))
    if (epoch !== undefined) this.#committed = { epoch, endOffset }
    return this.#committed
  }

  /** Returns the fault that must stop the node if the response would truncate committed entries. */
  conflictIn(response: RaftResponse): StorageFault | undefined {
    if (response.api !== 'quorum-fetch') return undefined
    const forkedAt = this.guard.forkIn(response, this.committedEnd())
    if (forkedAt === undefined) return undefined
    this.#forkedAt ??= forkedAt
    const message =
      'The quorum leader lacks committed metadata that this node has, so a controller was started from an older copy of its disk. ' +
      `This node stops and keeps its data. To return the metadata and its records to the cluster, run: sluice quorum restore-metadata ${this.#options.log.directory().path}`
    return new StorageFault('corrupt', message)
  }

  /** Whether the election of this epoch may have lost committed metadata. */
  isUnconfirmed(epoch: Epoch): boolean {
    return this.guard.unconfirmedElections().some((one) => one.epoch === epoch)
  }

  /** Runs until `signal` aborts, and then writes a last checkpoint. */
  async run(raft: () => Raft, signal: AbortSignal): Promise<void> {
    const { ports, log } = this.#options
    this.#raft = raft
    for (let isReported = false; !signal.aborted;) {
      await sleep(ports.clock, intervalMs, signal)
      this.#reportDelay()
      if (!this.guard.isVerified() || raft().isHalted()) continue
      if (this.guard.wasStale() && !isReported)
        ports.telemetry.log('error', 'directory-rolled-back', { path: log.directory().path })
      isReported = true
      const generations = this.guard.planGenerations(voterIdsOf(raft()))
      const unconfirmedElections = this.guard.unconfirmedElections()
      const committed = this.committedEnd()
      this.#saving = this.#file.save({ generations, unconfirmedElections, committed })
      if (await this.#saving) this.guard.learn(generations)
    }
  }

  /** Stores what `conflictIn` found, for `sluice quorum restore-metadata`. The node must have halted. */
  async saveFork(): Promise<void> {
    if (this.#forkedAt === undefined) return
    await this.#saving
    const stored = (await this.#file.load()) ?? { generations: [] }
    await this.#file.save({ ...stored, committed: this.committedEnd(), forkedAt: this.#forkedAt })
  }

  #reportDelay(): void {
    const reason = this.guard.delay()
    if (reason !== undefined && reason !== this.#reportedDelay)
      this.#options.ports.telemetry.log('warn', 'quorum-election-delayed', { reason })
    this.#reportedDelay = reason
  }
}

function voterIdsOf(raft: Raft): readonly DirectoryId[] {
  return raft.votersAt(raft.status().logEndOffset).voters.map(({ directoryId }) => directoryId)
}
