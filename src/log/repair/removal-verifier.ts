/**
 * Verifies the replicas that a reassignment keeps, before it deletes the others. A replica in the ISR has every offset,
 * but may not be able to read it. The leader lets the reassignment complete once the remaining replicas together have
 * an intact copy of everything that a removed one may have.
 */
import { type NodeId, offset } from '../../base/id.ts'
import {
  awaitsVerification,
  targetReplicas,
} from '../../cluster/metadata/core/image/reassignment.ts'
import { type Leader } from '../partitions/core/leader.ts'
import { type EpochRange } from '../partitions/core/repair/range-parts.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type StorageFailureHandler } from '../partitions/storage-failure-handler.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { Semaphore, SemaphoreFullError } from '../../runtime/semaphore.ts'
import { sleep } from '../../runtime/sleep.ts'
import { maxOffset, minOffset } from '../storage/log/run.ts'
import { type ParentDirectory } from '../storage/partition-log.ts'
import { type PeerConnections } from '../broker/peer-connections.ts'
import { type Peers } from '../broker/peers.ts'
import { type AlterPartitionManager } from '../replication/alter-partition-manager.ts'
import {
  epochRanges,
  RangeSource,
  readTimeoutMs,
  type SendRead,
  SourceUnavailable,
} from './range-source.ts'
import { serveRange } from './serve-range.ts'

export interface RemovalVerifierDeps {
  readonly ports: Pick<Ports, 'clock'>
  readonly localId: NodeId
  readonly background: Lifecycle
  readonly peers: Peers
  readonly peerConnections: PeerConnections
  readonly partitions: Partitions
  readonly storage: StorageFailureHandler
  readonly isr: AlterPartitionManager
}

interface Verification {
  readonly hosted: HostedPartition
  readonly target: readonly NodeId[]
  readonly isCurrent: () => boolean
  readonly signal: AbortSignal
}

const retryMs = 1000
/** For each directory. The permits are not those of repairs, which must not wait for whole logs to be read. */
const concurrencyMax = 2

export class RemovalVerifier {
  readonly #deps: RemovalVerifierDeps
  /** The target replicas that are being verified, or have been. */
  readonly #targets = new WeakMap<Leader, readonly NodeId[]>()
  readonly #permits = new WeakMap<ParentDirectory, Semaphore>()

  constructor(deps: RemovalVerifierDeps) {
    this.#deps = deps
  }

  /** Does nothing unless this broker leads the partition, and its reassignment waits for nothing else. */
  start(hosted: HostedPartition): void {
    const { background, isr } = this.#deps
    const leader = hosted.state.leader()
    if (leader === undefined || background.isClosing) return
    const target = targetReplicas(leader.registration())
    if (this.#targets.has(leader) && this.#targets.get(leader)?.join() !== target.join())
      this.#targets.delete(leader)
    if (!awaitsVerification(leader.registration()) || this.#targets.has(leader)) return
    this.#targets.set(leader, target)
    background.spawn('verify-remaining-replicas', async (signal) => {
      const isCurrent = (): boolean =>
        !signal.aborted &&
        !hosted.isDropped() &&
        hosted.state.leader() === leader &&
        this.#targets.get(leader) === target
      await this.#verify({ hosted, target, isCurrent, signal })
      if (!isCurrent()) return
      leader.targetVerified()
      isr.maybeUpdateIsr(hosted)
    })
  }

  /** A replica repairs the corruption that its verification finds, so only those ranges are verified again. */
  async #verify(verification: Verification): Promise<void> {
    const { hosted, isCurrent, signal } = verification
    const directory = hosted.log.directory()
    // The queue has one entry for each reassignment.
    const permits = this.#permits.getOrInsertComputed(
      directory,
      () => new Semaphore({ concurrencyMax, queueCountMax: Infinity }),
    )
    let missing = epochRanges(hosted.log)
    while (isCurrent()) {
      const sought = missing
      missing = await permits.run(async () => this.#missingOnTarget(verification, sought))
      if (!(await this.#mayRemovedHave(verification, missing))) return
      await sleep(this.#deps.ports.clock, retryMs, signal)
    }
  }

  /** Returns the parts of `ranges` that no target replica has verified. */
  async #missingOnTarget(
    verification: Verification,
    ranges: readonly EpochRange[],
  ): Promise<readonly EpochRange[]> {
    let missing = ranges
    let isSupported = false
    for (const id of verification.target) {
      const send = this.#sendTo(verification, id)
      const source = new RangeSource(verification.hosted, send, { omitsRecords: true })
      const result = await unverified(source, missing)
      missing = result.ranges
      isSupported ||= result.isSupported
    }
    // Brokers of 0.5.0 can neither verify nor repair.
    return isSupported ? missing : []
  }

  async #mayRemovedHave(
    verification: Verification,
    ranges: readonly EpochRange[],
  ): Promise<boolean> {
    const { hosted } = verification
    try {
      for (const id of hosted.state.registration()?.removingReplicas ?? []) {
        // Only a read tells the intact batches of a corrupt extent from the others.
        const source = new RangeSource(hosted, this.#sendTo(verification, id))
        if (await hasAny(source, ranges)) return true
      }
      return false
    } catch (cause) {
      if (isUnavailable(cause)) return true
      throw cause
    }
  }

  #sendTo({ isCurrent, signal }: Verification, id: NodeId): SendRead {
    const { localId, peers, peerConnections } = this.#deps
    return async (request) => {
      if (!isCurrent()) return undefined
      if (id === localId) return serveRange(this.#deps, request)
      if (peers.info(id)?.isActive !== true) return undefined
      const options = { timeoutMs: readTimeoutMs, signal }
      return peerConnections.request(id, { api: 'read-range', request }, options)
    }
  }
}

/**
 * Returns the parts of `ranges` that are corrupt on an in-sync replica, or for which it has not responded. What it
 * lacks is deleted, in tiered storage, or not committed yet.
 */
async function unverified(
  source: RangeSource,
  ranges: readonly EpochRange[],
): Promise<{ readonly ranges: readonly EpochRange[]; readonly isSupported: boolean }> {
  const corrupt: EpochRange[] = []
  let verifiedTo = offset(0)
  const verify = async (range: EpochRange): Promise<void> => {
    for await (const { state, first, next } of source.read(range)) {
      verifiedTo = minOffset(next, range.next)
      if (state === 'corrupt')
        corrupt.push({ ...range, first: maxOffset(first, range.first), next: verifiedTo })
    }
  }
  try {
    for (const range of ranges) await verify(range)
    return { ranges: corrupt, isSupported: true }
  } catch (cause) {
    if (!isUnavailable(cause)) throw cause
    const rest = ranges
      .filter(({ next }) => next > verifiedTo)
      .map((range) => ({ ...range, first: maxOffset(range.first, verifiedTo) }))
    const isSupported = !(cause instanceof SourceUnavailable && cause.reason === 'unsupported')
    return { ranges: [...corrupt, ...rest], isSupported }
  }
}

async function hasAny(source: RangeSource, ranges: readonly EpochRange[]): Promise<boolean> {
  for (const range of ranges)
    for await (const { state } of source.read(range)) if (state === 'intact') return true
  return false
}

function isUnavailable(cause: unknown): boolean {
  return cause instanceof SourceUnavailable || cause instanceof SemaphoreFullError
}
