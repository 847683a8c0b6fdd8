/**
 * One broker's part in one attempt to take a restore point. It performs the steps of `features/tiered-storage/core/backup/cut.ts` on the
 * partitions that the broker led when the attempt began. Every step throws `AttemptFailure` if it cannot be completed.
 */
import { assert, present } from '../../../../base/assert.ts'
import { type Offset, partitionIndex, partitionKey } from '../../../../base/id.ts'
import { type BackupStepRequest } from '../../core/api/backup.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  offsetsTopic,
  shareStateTopic,
  transactionsTopic,
} from '../../../../protocol/core/api/internal-topics.ts'
import { type CopySource } from '../../core/backup/copy-plan.ts'
import { type CutStep, cutSteps, samplingStep } from '../../core/backup/cut.ts'
import { type GroupsDocument, topicSpecOf } from '../../core/backup/restore-point.ts'
import { cutTopics, ownershipOf } from '../../core/backup/selection.ts'
import { parseBackupTopics } from '../../core/settings/backup-settings.ts'
import { dynamicSetting } from '../../../../config/effective-config.ts'
import { isCompacted } from '../../../../config/settings/topic-settings.ts'
import { type Leader } from '../../../../log/partitions/core/leader.ts'
import { bytesOf, type TopicSpec } from '../../core/tiered/manifest.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { AttemptFailure, type BackupDeps, type PausedCommits } from './backup-deps.ts'

export interface LedPartition {
  readonly hosted: HostedPartition
  readonly leader: Leader
  /** Undefined for a coordinator's partition, which is not copied. */
  readonly topic: TopicSpec | undefined
  /** The step that reads `end`. Undefined without `topic`. */
  readonly step: CutStep | undefined
  readonly start: Offset
  /** The last stable offset when the attempt began. */
  readonly stable: Offset
  end?: Offset
}

export type PartitionId = Pick<HostedPartition, 'topicId' | 'partition'>

/** Limits the requests that wait for followers at once. */
const confirmationCountMax = 1000

export class BrokerCut {
  readonly request: BackupStepRequest
  led: LedPartition[] = []
  /** The partitions that must not be compacted, because their copy has not ended. */
  readonly uncopied = new Set<HostedPartition>()
  readonly #deps: BackupDeps
  /** What each coordinator's partition held. */
  readonly #groups = new Map<LedPartition, Partial<GroupsDocument>>()
  #skipped = new Set<string>()
  #pause: PausedCommits | undefined
  #completedCount = 0
  #isRunning = false
  #isEnded = false

  constructor(deps: BackupDeps, request: BackupStepRequest) {
    this.#deps = deps
    this.request = request
  }

  /** Whether all steps before the upload have succeeded. */
  isComplete(): boolean {
    return this.#completedCount === cutSteps.length
  }

  /** Drops the partitions that the coordinating broker leaves out. */
  skip({ skippedTopics = [], skippedShards = [] }: BackupStepRequest): void {
    if (skippedTopics.length + skippedShards.length === 0) return
    this.#skipped = new Set([...skippedTopics, ...skippedShards.map(partitionKey)])
    for (const { hosted } of this.led) if (this.#isSkipped(hosted)) this.uncopied.delete(hosted)
    this.led = this.led.filter(({ hosted }) => !this.#isSkipped(hosted))
  }

  /** The partitions whose end offset is unknown, or that cannot commit the marker of a transaction. */
  unready(): readonly PartitionId[] {
    const { topicIds } = this.#deps.metadata.current()
    // The producer state below knows nothing of the transactions in `__consumer_offsets`, so their coordinators report them.
    const blocking = this.#deps.blockingCommits().flatMap(({ topic, partition }) => {
      const topicId = topicIds.get(topic)
      return topicId === undefined ? [] : { topicId, partition }
    })
    const led = [...this.#deps.hosted()].filter((hosted) => {
      const leader = hosted.state.leader()
      if (leader === undefined) return false
      // A marker above the high watermark has closed its transaction, but its coordinator still waits for it.
      const isStuck =
        !leader.hasEnoughInSync() && hosted.producers.hasTransactionFrom(leader.highWatermark())
      return isStuck || !this.#deps.isHighWatermarkCurrent(hosted)
    })
    return [...new Map([...blocking, ...led].map((id) => [partitionKey(id), id])).values()]
  }

  /** The partitions in which a transaction was open at any time since the attempt began. */
  transactional(): readonly HostedPartition[] {
    return this.led.flatMap(({ hosted, stable }) =>
      hosted.producers.hasTransactionFrom(stable) ? hosted : [],
    )
  }

  groups(): GroupsDocument {
    const parts = this.led.flatMap((each) => this.#groups.get(each) ?? [])
    return {
      offsets: parts.flatMap(({ offsets = [] }) => offsets),
      shares: parts.flatMap(({ shares = [] }) => shares),
    }
  }

  async perform(step: CutStep, deadlineAtMs: number): Promise<void> {
    if (this.#isRunning || step !== cutSteps[this.#completedCount])
      throw new AttemptFailure(`the step ${step} is out of order`)
    this.#isRunning = true
    if (step === 'prepare') this.#prepare()
    if (step === 'pause') await this.#pauseCommits()
    if (step === 'groups') await this.#readGroups(deadlineAtMs)
    for (const each of this.led) if (each.step === step) this.#readEnd(each)
    if (step === 'resume') await this.#resume(deadlineAtMs)
    this.#isRunning = false
    this.#completedCount += 1
  }

  /** Describes a partition of a complete cut for its copy. */
  sourceOf({ hosted, leader, topic, start, end }: LedPartition): CopySource {
    assert(this.isComplete(), 'a partition is copied before its leadership is confirmed')
    const { leaderEpoch, uncleanElectionCount } = leader.registration()
    return {
      topic: present(topic, 'the topic of a copied partition'),
      start,
      end: present(end, 'the end offset of a copied partition'),
      leaderEpoch,
      uncleanElectionCount,
      epochs: hosted.log.epochs(),
      compactedBytes: isCompacted(hosted.config()) ? bytesOf(hosted.log.segments()) : undefined,
    }
  }

  /** Throws unless the attempt is still running and the partition has had the same leader since it began. */
  check({ hosted, leader }: LedPartition): void {
    if (this.#isEnded) throw new AttemptFailure('the attempt has ended')
    if (hosted.state.leader() !== leader || !this.#deps.isServing())
      throw new AttemptFailure(`the leader of ${nameOf(hosted)} has changed`)
  }

  /** Resumes commits and compaction, and makes running copies fail. */
  end(): void {
    this.#isEnded = true
    this.#pause?.end()
    this.uncopied.clear()
  }

  #prepare(): void {
    const image = this.#deps.metadata.current()
    const pattern = parseBackupTopics(this.request.topics)
    if (!pattern.ok) throw new AttemptFailure(pattern.message)
    const { copied, coordinators } = cutTopics(image, pattern.matches)
    const specs = new Map(copied.map((topic) => [topic.id, topicSpecOf(image, topic)]))
    const ownership = ownershipOf(image)
    for (const hosted of this.#deps.hosted()) {
      const [leader, topic] = [hosted.state.leader(), specs.get(hosted.topicId)]
      const isWanted = topic !== undefined || coordinators.some(({ id }) => id === hosted.topicId)
      if (leader === undefined || !isWanted) continue
      const problem = hosted.remote()?.firstOffsetProblem()
      if (problem !== undefined) throw new AttemptFailure(`${nameOf(hosted)}: ${problem}`)
      this.led.push({
        hosted,
        leader,
        topic,
        step: topic && samplingStep(topic.name, ownership),
        start: hosted.firstOffset(),
        stable: hosted.lastStableOffset(),
      })
      if (topic !== undefined) this.uncopied.add(hosted)
    }
  }

  async #pauseCommits(): Promise<void> {
    const { metadata, nodeConfig, pauseCommits } = this.#deps
    this.#pause = pauseCommits(
      dynamicSetting(metadata.current(), nodeConfig, 'backup.pause.max.ms'),
    )
    const shards = this.led.flatMap(({ hosted }) =>
      hosted.topicName === transactionsTopic ? hosted.partition : [],
    )
    const isDrained = await this.#pause.drain(shards, ({ topic, partition }) => {
      const topicId = metadata.current().topicIds.get(topic)
      return (
        topicId !== undefined && this.#isSkipped({ topicId, partition: partitionIndex(partition) })
      )
    })
    if (isDrained) return
    throw new AttemptFailure('transactions that are being committed did not complete in time')
  }

  async #readGroups(deadlineAtMs: number): Promise<void> {
    const { readOffsets, readShares } = this.#deps
    const reads = this.led.map(async (each) => {
      const { topicName, partition } = each.hosted
      const valueOf = <T>(outcome: Outcome<T>): T => {
        if (outcome.ok) return outcome.value
        throw new AttemptFailure(`${topicName} cannot be read: ${outcome.message}`)
      }
      if (topicName === offsetsTopic)
        this.#groups.set(each, { offsets: valueOf(await readOffsets(partition, deadlineAtMs)) })
      if (topicName === shareStateTopic)
        this.#groups.set(each, { shares: valueOf(await readShares(partition, deadlineAtMs)) })
    })
    await Promise.all(reads)
  }

  #readEnd(each: LedPartition): void {
    assert(this.#pause !== undefined, 'an end offset is read before commits are paused')
    this.check(each)
    if (!this.#deps.isHighWatermarkCurrent(each.hosted))
      throw new AttemptFailure(`the high watermark of ${nameOf(each.hosted)} is not known yet`)
    each.end = each.leader.highWatermark()
  }

  /** A deposed leader may have read a stale offset, and its successor may have committed during the pause. */
  async #resume(deadlineAtMs: number): Promise<void> {
    if (this.#pause?.end() !== true)
      throw new AttemptFailure('commits would have waited longer than backup.pause.max.ms')
    await mapBounded(confirmationCountMax, this.led, async (each) => {
      const isConfirmed = await this.#deps.confirmLeadership(each.hosted, deadlineAtMs)
      this.check(each)
      if (!isConfirmed)
        throw new AttemptFailure(`a follower of ${nameOf(each.hosted)} does not respond`)
    })
  }

  #isSkipped(id: PartitionId): boolean {
    return this.#skipped.has(id.topicId) || this.#skipped.has(partitionKey(id))
  }
}

function nameOf({ topicName, partition }: HostedPartition): string {
  return `${topicName}-${partition}`
}
