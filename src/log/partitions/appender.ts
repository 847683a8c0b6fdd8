/**
 * Appends to the partitions that this broker leads: produced batches, the records of coordinators' state machines, and
 * batches imported from another cluster. Offsets are assigned synchronously, and the write becomes durable later.
 */
import { concatBytes } from '../../base/bytes.ts'
import { type Epoch, type NodeId, type Offset, offset } from '../../base/id.ts'
import { reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import {
  baseOffset as offsetOf,
  forEachBatch,
  nextOffset,
  stampBatch,
} from '../../protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../protocol/core/record/batch-writer.ts'
import { parseBatches, stampBatches } from '../../protocol/core/record/parsed-batches.ts'
import { encodeProducerReset } from '../../protocol/core/record/producer-reset.ts'
import { encodeMarker } from '../../protocol/core/record/transaction-marker.ts'
import { type Leader } from './core/leader.ts'
import { type KeyedRecord } from '../state-machine/core/state-machine.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type LeaderLog, type Proposed } from '../state-machine/leader-log.ts'
import { type Announcer } from './announcer.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { type ProducerMaintenance } from './producer-maintenance.ts'
import { type Purgatory } from './purgatory.ts'
import { type StorageFailureHandler } from './storage-failure-handler.ts'
import { type WritePolicies } from './write-policies.ts'

/** The longest wait for followers to confirm a read. After that the client should rediscover the coordinator. */
const confirmMsMax = 5000

/** The part of the broker's registration state that appends depend on. */
export interface BrokerLiveness {
  /** False while the broker is fenced. It is no longer a leader then, even if its image does not show that yet. */
  readonly isServing: () => boolean
  /** False if the broker may have left an ISR without knowing it, for example after a process pause. */
  readonly isCertain: (nowMs: number) => boolean
}

export interface AppenderDeps {
  readonly clock: Clock
  readonly localId: NodeId
  readonly background: Lifecycle
  readonly announcer: Announcer
  readonly purgatory: Purgatory
  readonly storage: StorageFailureHandler
  readonly producerMaintenance: ProducerMaintenance
  readonly registrationState: BrokerLiveness
  readonly writePolicies: WritePolicies
}

/**
 * The offsets assigned to appended batches. Callers must wait for this `endOffset` rather than the log's. A log in a
 * failed directory rejects the batches immediately, and its end offset may already be committed.
 */
export interface AppendInfo {
  readonly leaderEpoch: Epoch
  readonly baseOffset: Offset
  readonly endOffset: Offset
}

export class Appender {
  readonly #deps: AppenderDeps

  constructor(deps: AppenderDeps) {
    this.#deps = deps
  }

  /** Returns a rejection if the partition cannot accept appends now, regardless of the sender and of `acks`. */
  checkAppend(hosted: HostedPartition): Rejection | undefined {
    return this.checkReady(hosted) ?? this.readOnly(hosted)
  }

  /** Returns a rejection if the partition accepts only imported batches, whose offsets any other batch would take. */
  readOnly(hosted: HostedPartition): Rejection | undefined {
    return this.#deps.writePolicies.of(hosted).readOnly
  }

  /** Returns a rejection unless this broker leads the partition and its log can take any append, even an imported one. */
  checkReady(hosted: HostedPartition): Rejection | undefined {
    const isLed = hosted.state.leader() !== undefined && this.#deps.registrationState.isServing()
    const isReady = hosted.hasSpace() && !hosted.isPaused() && hosted.producers.isCurrent()
    return isLed && isReady && !this.#deps.storage.awaitsRepair(hosted)
      ? undefined
      : this.#rejectionFor(hosted, isLed)
  }

  /**
   * Stamps the batches with offsets and the leader epoch, and appends them. Takes ownership of `records`. The caller
   * must notify the `Announcer`.
   */
  append(hosted: HostedPartition, leader: Leader, records: Uint8Array): AppendInfo {
    const { clock } = this.#deps
    const { leaderEpoch } = leader.registration()
    const baseOffset = hosted.log.endOffset()
    const batches = stampBatches(records, baseOffset, leaderEpoch)
    const endOffset = offset(batches.headers.at(-1)?.nextOffset ?? baseOffset)
    hosted.appendAsLeader(batches, clock.nowMs(), this.#onDurable.bind(this, hosted))
    return { leaderEpoch, baseOffset, endOffset }
  }

  /**
   * Like `append`, for batches that passed `validateImported`. They keep their offsets, including gaps, and everything
   * that their CRC covers. Only the leader epoch is replaced.
   */
  appendImported(hosted: HostedPartition, leader: Leader, batches: Uint8Array): AppendInfo {
    const { clock } = this.#deps
    const { leaderEpoch } = leader.registration()
    const baseOffset = hosted.log.endOffset()
    let endOffset = baseOffset
    forEachBatch(batches, (at) => {
      stampBatch(batches, at, { baseOffset: offsetOf(batches, at), leaderEpoch })
      endOffset = nextOffset(batches, at)
    })
    const parsed = parseBatches(batches)
    hosted.appendAsLeader(parsed, clock.nowMs(), this.#onDurable.bind(this, hosted), true)
    return { leaderEpoch, baseOffset, endOffset }
  }

  /**
   * Ends an import. Aborts the open transactions, whose coordinators are in the source cluster, and appends a producer
   * reset. Idempotent.
   */
  finishImport(hosted: HostedPartition, leader: Leader): AppendInfo {
    const timestampMs = this.#deps.clock.wallMs()
    const aborts = hosted.producers
      .openTransactions()
      .map((open) => encodeMarker({ ...open, isCommit: false, coordinatorEpoch: 0 }, timestampMs))
    return this.append(hosted, leader, concatBytes([...aborts, encodeProducerReset(timestampMs)]))
  }

  /** Resolves with true once an append is committed, or with false at the deadline or if the outcome is unknown. */
  async awaitCommit(
    hosted: HostedPartition,
    { leaderEpoch, endOffset }: Omit<AppendInfo, 'baseOffset'>,
    deadlineAtMs: number,
  ): Promise<boolean> {
    return new Promise((resolve) => {
      this.#deps.purgatory.delayProduce(hosted, {
        leaderEpoch,
        endOffset,
        until: 'committed',
        deadlineAtMs,
        onComplete: (end) => {
          resolve(end === 'done')
        },
      })
    })
  }

  /**
   * Returns the leader-side log of an internal partition for its state machine, or undefined unless this broker leads
   * it.
   */
  leadership(hosted: HostedPartition): LeaderLog | undefined {
    const leader = hosted.state.leader()
    if (leader === undefined) return undefined
    const { registrationState, clock, announcer } = this.#deps
    // If the log is reopened in the same epoch, it may contain records whose writes appeared to fail. The state machine
    // has not seen them, and an unexpected log end offset reveals that.
    let endOffset = hosted.log.endOffset()
    const isLeader = (): boolean =>
      hosted.state.leader() === leader && hosted.log.endOffset() === endOffset
    const log: LeaderLog = {
      epoch: leader.registration().leaderEpoch,
      isLeader,
      hasValidSession: () =>
        registrationState.isCertain(clock.nowMs()) &&
        hosted.log.directory().state() !== 'offline' &&
        (leader.hasEnoughInSync() || !leader.isTransferringLeadership()),
      confirmLeadership: async (deadlineAtMs) => this.#confirm(hosted, leader, deadlineAtMs),
      rejection: () => (isLeader() ? this.#checkProposal(hosted, leader) : notCoordinator(hosted)),
      propose: ({ records }) => {
        const rejection = log.rejection()
        if (rejection !== undefined) return rejection
        const proposed = this.#propose(hosted, leader, records)
        endOffset = hosted.log.endOffset()
        // Announce after updating `endOffset`, or the state machine's watcher would see a lost leadership.
        announcer.partitionChanged(hosted)
        announcer.flush()
        return proposed
      },
    }
    return log
  }

  /** See `LeaderLog.confirmLeadership`. */
  async #confirm(
    hosted: HostedPartition,
    leader: Leader,
    deadlineAtMs: number,
  ): Promise<Rejection | undefined> {
    const { clock, announcer, purgatory } = this.#deps
    const { confirmations } = leader
    const round = confirmations.begin(clock.nowMs())
    const isLed = (): boolean => hosted.state.leader() === leader && !hosted.isDropped()
    const isDone = (): boolean => !isLed() || confirmations.isConfirmed(round)
    if (!isDone())
      await new Promise<void>((resolve) => {
        purgatory.delay({
          partitions: [hosted],
          deadlineAtMs: Math.min(deadlineAtMs, clock.nowMs() + confirmMsMax),
          tryComplete: () => {
            if (!isDone()) return false
            resolve()
            return true
          },
          onExpiration: resolve,
        })
        announcer.requestConfirmations(hosted)
      })
    if (confirmations.isConfirmed(round)) return undefined
    if (!isLed()) return notCoordinator(hosted)
    const message = `Not all replicas of ${hosted.topicName}-${hosted.partition} confirm that this broker leads it: try again shortly.`
    return reject('COORDINATOR_NOT_AVAILABLE', message)
  }

  #rejectionFor(hosted: HostedPartition, isLed: boolean): Rejection {
    const { localId, producerMaintenance: maintenance } = this.#deps
    const name = `${hosted.topicName}-${hosted.partition}`
    if (!isLed) return reject('NOT_LEADER_OR_FOLLOWER', `${name} is not led by this broker`)
    if (!hosted.hasSpace())
      return reject(
        'STORAGE_FULL',
        `${name}: the disk of ${hosted.log.directory().path} on broker ${localId} is full, or below its reserve (log.dir.reserve.bytes): delete records or free disk space, and writes resume automatically. If it has free space, the broker's log names what ran out: inodes, open files or memory`,
      )
    if (hosted.isPaused())
      return reject('NOT_READY', `${name} is changing its log directory: try again`)
    if (hosted.producers.isCurrent())
      return reject('NOT_READY', `${name} is repairing a corrupt range: try again`)
    maintenance.load(hosted)
    return reject('NOT_READY', `${name} is still loading its producer state`)
  }

  #checkProposal(hosted: HostedPartition, leader: Leader): Rejection | undefined {
    if (!leader.hasEnoughInSync()) {
      const isrCount = leader.registration().isr.length
      const name = `${hosted.topicName}-${hosted.partition}`
      return reject('COORDINATOR_NOT_AVAILABLE', `${name} has ${isrCount} in-sync replicas`)
    }
    return this.checkAppend(hosted)
  }

  #propose(hosted: HostedPartition, leader: Leader, records: readonly KeyedRecord[]): Proposed {
    const { clock, purgatory } = this.#deps
    const timestampMs = clock.wallMs()
    const bytes = encodeBatch({
      records: records.map((record) => ({ timestampMs, ...record })),
      baseOffset: hosted.log.endOffset(),
      leaderEpoch: leader.registration().leaderEpoch,
    })
    const { baseOffset, endOffset, leaderEpoch } = this.append(hosted, leader, bytes)
    const committed = new Promise<boolean>((resolve) => {
      purgatory.delayProduce(hosted, {
        leaderEpoch,
        endOffset,
        until: 'committed',
        deadlineAtMs: Infinity,
        onComplete: (end) => {
          resolve(end === 'done')
        },
      })
    })
    return { ok: true, baseOffset, committed }
  }

  #onDurable(hosted: HostedPartition, failure: Error | undefined): void {
    const { background, storage, producerMaintenance, announcer, purgatory } = this.#deps
    try {
      if (failure !== undefined) {
        storage.failed(hosted, failure)
        producerMaintenance.load(hosted)
        return
      }
      const leader = hosted.state.leader()
      if (leader === undefined) announcer.refresh(hosted)
      // The leader's durable offset alone is nothing that a follower needs to know.
      if (leader?.advanceHighWatermark() === false) purgatory.checkAndComplete(hosted)
      else announcer.partitionChanged(hosted)
      announcer.flush()
    } catch (cause) {
      background.fail('append', cause)
    }
  }
}

function notCoordinator({ topicName, partition }: HostedPartition): Rejection {
  return reject('NOT_COORDINATOR', `${topicName}-${partition} is no longer led by this broker`)
}
