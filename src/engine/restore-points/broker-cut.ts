/**
 * One broker's part in one attempt to take a restore point. It performs the steps of `core/backup/cut.ts` on the
 * partitions that the broker led when the attempt began. Every step throws `AttemptFailure` if it cannot be completed.
 */
import { present } from '../../base/assert.ts'
import { type Offset, type PartitionIndex } from '../../base/id.ts'
import { type BackupStepRequest } from '../../core/api/backup.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { offsetsTopic, shareStateTopic, transactionsTopic } from '../../core/api/internal-topics.ts'
import { type CopySource } from '../../core/backup/copy-plan.ts'
import { type CutStep, cutSteps, samplingStep } from '../../core/backup/cut.ts'
import { type GroupsDocument, topicSpecOf } from '../../core/backup/restore-point.ts'
import { cutTopics } from '../../core/backup/selection.ts'
import { parseBackupTopics } from '../../core/config/backup-topics.ts'
import { dynamicSetting } from '../../core/config/effective-config.ts'
import { isCompacted } from '../../core/config/settings/topic-settings.ts'
import { type Leader } from '../../core/replica/leader.ts'
import { bytesOf, type TopicSpec } from '../../core/tiered/manifest.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { mapBounded } from '../runtime/semaphore.ts'
import { AttemptFailure, type BackupDeps, type PausedCommits } from './backup-deps.ts'

export interface LedPartition {
  readonly hosted: HostedPartition
  readonly leader: Leader
  /** Undefined for a coordinator's partition, which is not copied. */
  readonly topic: TopicSpec | undefined
  readonly start: Offset
  end?: Offset
}

/** Limits the requests that wait for followers at once. */
const confirmationCountMax = 1000

export class BrokerCut {
  readonly request: BackupStepRequest
  readonly led: LedPartition[] = []
  /** The partitions that must not be compacted, because their copy has not ended. */
  readonly uncopied = new Set<HostedPartition>()
  groups: GroupsDocument = { offsets: [], shares: [] }
  readonly #deps: BackupDeps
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

  async perform(step: CutStep, deadlineAtMs: number): Promise<void> {
    if (this.#isRunning || step !== cutSteps[this.#completedCount])
      throw new AttemptFailure(`the step ${step} is out of order`)
    this.#isRunning = true
    if (step === 'prepare') this.#prepare()
    if (step === 'pause') await this.#pauseCommits()
    if (step === 'groups') await this.#readGroups(deadlineAtMs)
    for (const each of this.led)
      if (each.topic !== undefined && samplingStep(each.topic.name) === step) this.#readEnd(each)
    if (step === 'resume') await this.#resume(deadlineAtMs)
    this.#isRunning = false
    this.#completedCount += 1
  }

  /** Describes a partition of a complete cut for its copy. */
  sourceOf({ hosted, leader, topic, start, end }: LedPartition): CopySource {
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
    for (const hosted of this.#deps.hosted()) {
      const [leader, topic] = [hosted.state.leader(), specs.get(hosted.topicId)]
      const isWanted = topic !== undefined || coordinators.some(({ id }) => id === hosted.topicId)
      if (leader === undefined || !isWanted) continue
      const problem = hosted.remote()?.firstOffsetProblem()
      if (problem !== undefined) throw new AttemptFailure(`${nameOf(hosted)}: ${problem}`)
      this.led.push({ hosted, leader, topic, start: hosted.firstOffset() })
      if (topic !== undefined) this.uncopied.add(hosted)
    }
  }

  async #pauseCommits(): Promise<void> {
    const { metadata, viewer, pauseCommits } = this.#deps
    this.#pause = pauseCommits(dynamicSetting(metadata.current(), viewer, 'backup.pause.max.ms'))
    if (await this.#pause.drain(this.#ledOf(transactionsTopic))) return
    throw new AttemptFailure('transactions that are being committed did not complete in time')
  }

  async #readGroups(deadlineAtMs: number): Promise<void> {
    const { readOffsets, readShares } = this.#deps
    const readAll = async <T>(
      topic: string,
      read: (partition: PartitionIndex, deadlineAtMs: number) => Promise<Outcome<readonly T[]>>,
    ): Promise<readonly T[]> => {
      const reads = this.#ledOf(topic).map(async (partition) => read(partition, deadlineAtMs))
      return (await Promise.all(reads)).flatMap((outcome) => {
        if (outcome.ok) return outcome.value
        throw new AttemptFailure(`${topic} cannot be read: ${outcome.message}`)
      })
    }
    const [offsets, shares] = await Promise.all([
      readAll(offsetsTopic, readOffsets),
      readAll(shareStateTopic, readShares),
    ])
    this.groups = { offsets, shares }
  }

  #readEnd(each: LedPartition): void {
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

  #ledOf(topicName: string): readonly PartitionIndex[] {
    return this.led.flatMap(({ hosted }) =>
      hosted.topicName === topicName ? hosted.partition : [],
    )
  }
}

function nameOf({ topicName, partition }: HostedPartition): string {
  return `${topicName}-${partition}`
}
