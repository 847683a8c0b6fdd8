/**
 * One thread's view of the event time of all input partitions of its application. Local tasks report directly, and
 * remote ones through their committed offsets. The view may be stale: that delays results, but never makes a record
 * late, because only the markers in a repartition topic release its records.
 */
import { present } from '../../../../base/assert.ts'
import { type FetchedOffset } from '../../../../protocol/core/api/group-offsets.ts'
import { decodeProgress, type InputReport } from '../../core/topology/time/input-report.ts'
import { ReaderPace } from '../../core/topology/time/lead-limit.ts'
import { type TopicTime, type CommittedTimes } from '../../core/topology/time/topic-time.ts'
import { type SourceSummary } from '../../core/topology/time/source-watermark.ts'
import { type TimePlan } from '../../core/topology/time/time-plan.ts'
import { type WritersProgress } from '../../core/topology/time/writer-limit.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { type PlannedTask, type TaskTopic } from '../plan/task-plan.ts'
import { type StreamsOptions } from '../streams-options.ts'
import { type PartitionCheck } from './partition-check.ts'

type TimeOptions = Required<Pick<StreamsOptions, 'idlePartitionMs' | 'whenIdle' | 'cachedBytesMax'>>

interface TopicProgress {
  readonly topic: TaskTopic
  /** Undefined for the topic's primary time. */
  readonly time: TopicTime | undefined
  readonly committedTimes: CommittedTimes
  /** By partition. Undefined until the partition's task has reported. */
  readonly reports: (InputReport | undefined)[]
  readonly local: Map<number, () => InputReport>
  readonly domain: readonly string[]
  readonly related: readonly string[]
  readonly followsFastest: boolean
  readonly linked: readonly string[]
}

interface IntermediateTopic {
  /** The writers, and their progress. */
  readonly tasks: readonly PlannedTask[]
  progress: WritersProgress
  /** All input topics of the tasks that read it. */
  readonly readerInputs: readonly string[]
  readonly pace: ReaderPace
}

interface TopicSummary {
  /** The lowest watermark of the topic's partitions. */
  readonly slowestMs: number
  /** The same for the partitions with a backlog in this thread. */
  readonly backlogMs: number
  readonly domain: SourceSummary
  readonly related: SourceSummary
}

/** The wall clock is followed in steps, so that an idle application does not send markers continuously. */
const wallStepMs = 250

export class ProgressBoard {
  readonly plan: TimePlan
  readonly options: TimeOptions
  readonly partitions: PartitionCheck
  /** One input's share of the memory for records that wait for a watermark. */
  waitingBytesMax = Infinity
  /** True if some input has reached that limit. */
  isStalled = false
  readonly #clock: Clock
  readonly #topics = new Map<string, TopicProgress>()
  readonly #writerCounts = new Map<string, number>()
  readonly #intermediates = new Map<string, IntermediateTopic>()
  #summaries = new Map<string, TopicSummary>()
  #summariesText = ''

  /** `tasks` are those that use watermarks. */
  constructor(
    plan: TimePlan,
    tasks: readonly PlannedTask[],
    options: TimeOptions,
    { clock, partitions }: { readonly clock: Clock; readonly partitions: PartitionCheck },
  ) {
    this.partitions = partitions
    this.plan = plan
    this.options = options
    this.#clock = clock
    for (const { part, partition, topics } of tasks) {
      if (partition > 0) continue
      const writerCount = tasks.filter((task) => task.part === part).length
      for (const name of plan.stampedSinks(part).keys()) this.#writerCounts.set(name, writerCount)
      for (const name of plan.intermediateSinks(part).keys()) {
        const writers = tasks.filter((task) => task.part.sinkTopics.includes(name))
        this.#intermediates.set(name, {
          tasks: writers,
          progress: committedProgress(name, writers, []),
          readerInputs:
            tasks.map((task) => task.part.sourceTopics).find((all) => all.includes(name)) ?? [],
          pace: new ReaderPace(),
        })
      }
      for (const topic of topics)
        for (const time of [undefined, ...plan.secondaryTimesOf(topic.name)]) {
          const { name } = time ?? topic
          const reports = Array.from({ length: topic.partitionCount }, () => undefined)
          const peers = {
            domain: plan.domainOf(name),
            related: plan.relatedTo(name),
            followsFastest: plan.followsFastest(name),
            linked: plan.linkedTo(topic.name),
          }
          const committedTimes = plan.committedTimesOf(topic.name)
          this.#topics.set(name, {
            topic,
            time,
            committedTimes,
            reports,
            local: new Map(),
            ...peers,
          })
        }
    }
    this.refresh()
  }

  /** The number of tasks that write each repartition topic with stamps. */
  get writerCounts(): ReadonlyMap<string, number> {
    return this.#writerCounts
  }

  /** True if this thread has some of the inputs, and needs the commits of other tasks. */
  get needsRemote(): boolean {
    const all = [...this.#topics.values()]
    return (
      all.some(({ local }) => local.size > 0) &&
      (this.#intermediates.size > 0 ||
        all.some(({ local, reports }) => local.size < reports.length))
    )
  }

  topicOf(name: string): TopicProgress {
    return present(this.#topics.get(name), `the progress of ${name}`)
  }

  /** Returns undefined unless the topic is an intermediate one. */
  writersOf(name: string): WritersProgress | undefined {
    return this.#intermediates.get(name)?.progress
  }

  /**
   * Returns the time from which the output to an intermediate topic counts as a lead. Where watermarks have a gap, a pause
   * could make the topic idle and its next records late.
   */
  readersMs(name: string): number {
    if (!this.plan.isComplete) return Infinity
    return present(this.#intermediates.get(name), name).pace.passedMs + this.#delaysMs(name)
  }

  /** Returns how far an input must have passed the oldest entry of a reorder buffer, before it can pause without keeping that entry waiting. */
  bufferLeadMs(name: string): number {
    // A chain of waiting inputs can change between two times of a topic, and back.
    return this.topicOf(name)
      .linked.flatMap((topic) => this.plan.secondaryTimesOf(topic))
      .reduce((sum, time) => sum + 2 * this.#skewMs(time), this.#delaysMs(name) + 1)
  }

  /** As of the last `refresh`. */
  summaryOf(name: string): TopicSummary {
    return present(this.#summaries.get(name), `the progress of ${name}`)
  }

  wallMs(): number {
    return this.#clock.wallMs()
  }

  /** Returns the wall-clock time, if idle inputs follow it. */
  followedWallMs(): number | undefined {
    if (this.options.whenIdle === 'wait') return undefined
    return Math.floor(this.#clock.wallMs() / wallStepMs) * wallStepMs
  }

  /** Takes the reports of remote tasks from the group's committed offsets. */
  learn(offsets: readonly FetchedOffset[]): void {
    for (const [name, each] of this.#intermediates)
      each.progress = committedProgress(name, each.tasks, offsets)
    for (const { topic, time, committedTimes, local, reports } of this.#topics.values())
      for (const { topicId, partition, committed } of offsets) {
        if (topicId !== topic.id || committed === undefined || local.has(partition)) continue
        if (partition < reports.length)
          reports[partition] = committedTimes.decode(committed.metadata, time?.number)
      }
  }

  /** Collects the local reports. Returns true if a summary has changed, so that a waiting task may continue. */
  refresh(): boolean {
    const all = [...this.#topics.values()]
    const localCount = all.reduce((sum, { local }) => sum + local.size, 0)
    this.waitingBytesMax = this.options.cachedBytesMax / 2 / Math.max(1, localCount)
    for (const { local, reports } of all)
      for (const [partition, report] of local) reports[partition] = report()
    this.isStalled = all.some(({ reports }) => reports.some((report) => report?.isStalled === true))
    for (const [name, { pace, readerInputs, progress }] of this.#intermediates) {
      const inputs = readerInputs.flatMap((input) => this.topicOf(input).reports)
      pace.observe(this.topicOf(name).reports, inputs, progress.highestMs, this.#clock.nowMs())
    }
    this.#summaries = new Map(
      all.map(({ topic, time, reports, local, domain, related, followsFastest }) => {
        const slowestMs = Math.min(...reports.map((report) => report?.watermarkMs ?? -1))
        const backlogMs = Math.min(
          ...reports.map((report, at) =>
            report?.hasBacklog === true && local.has(at) ? report.watermarkMs : Infinity,
          ),
        )
        return [
          (time ?? topic).name,
          {
            slowestMs,
            backlogMs,
            domain: this.#combine(domain, followsFastest),
            related: this.#combine(related),
          },
        ]
      }),
    )
    const before = this.#summariesText
    this.#summariesText = JSON.stringify([...this.#summaries.values()])
    return this.#summariesText !== before
  }

  #delaysMs(name: string): number {
    return this.topicOf(name).linked.reduce((sum, topic) => sum + this.plan.writerDelayMs(topic), 0)
  }

  /** Returns the greatest distance between a secondary time and the primary time of the same partition. */
  #skewMs({ topic, name }: TopicTime): number {
    const { reports } = this.topicOf(name)
    const primary = this.topicOf(topic).reports
    return Math.max(
      ...reports.map((report, at) =>
        Math.abs((report?.watermarkMs ?? -1) - (primary[at]?.watermarkMs ?? -1)),
      ),
    )
  }

  #combine(names: readonly string[], followsFastest = false): SourceSummary {
    let activeMs = Infinity
    let agedMs = -1
    for (const report of names.flatMap((name) => this.topicOf(name).reports)) {
      if (report?.isIdle !== true) activeMs = Math.min(activeMs, report?.readMs ?? -1)
      agedMs = Math.max(agedMs, report?.agedMs ?? -1)
    }
    return { activeMs: followsFastest ? Math.max(activeMs, agedMs) : activeMs, agedMs }
  }
}

/** Each writer commits its progress with all of its offsets. */
function committedProgress(
  topic: string,
  writers: readonly PlannedTask[],
  offsets: readonly FetchedOffset[],
): WritersProgress {
  const metadata = new Map(
    offsets.map((each) => [`${each.topicId} ${each.partition}`, each.committed?.metadata]),
  )
  const all = writers.flatMap(({ topics, partition }) =>
    topics.map(({ id }) => decodeProgress(topic, metadata.get(`${id} ${partition}`) ?? '')),
  )
  const watermarksMs = all.map(({ watermarkMs }) => watermarkMs)
  return {
    watermarkMs: Math.min(...watermarksMs),
    throughMs: Math.min(...all.map(({ throughMs }) => throughMs)),
    highestMs: Math.max(...watermarksMs.filter((ms) => ms < Number.MAX_SAFE_INTEGER)),
  }
}
