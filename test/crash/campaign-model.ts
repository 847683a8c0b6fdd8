/**
 * What the logs of a campaign must contain, according to the workers' requests and the driver's faults. It keeps its own
 * steps, so that it can return to an earlier state together with the directory.
 */
import { isDeepStrictEqual } from 'node:util'
import { CompactedLog } from '../sim/scenarios/storage/compacted-log.ts'
import { LogModel } from '../sim/scenarios/storage/log-model.ts'
import { topicOf } from '../sim/scenarios/storage/storage-fixture.ts'
import { type CampaignConfig } from './campaign-config.ts'
import { AppendHistory } from './hot-copy.ts'
import { type Message, type ModelEvent } from './protocol.ts'
import { applyEvent } from './reporting-model.ts'

type Opened = Extract<Message, { type: 'opened' }>

export class CampaignModel {
  readonly logs: readonly LogModel[]
  readonly #config: CampaignConfig
  readonly #histories: readonly AppendHistory[]
  readonly #steps: ((log: LogModel) => unknown)[] = []
  /** The commit mark of a hot copy whose log is older. It must stay ahead, because it reveals the loss to the quorum. */
  #copiedMark: Opened['markedEnd']

  constructor(
    config: CampaignConfig,
    histories: readonly AppendHistory[] = config.flushes.map(() => new AppendHistory()),
  ) {
    this.#config = config
    this.#histories = histories
    this.logs = config.flushes.map((flush, index) => {
      const compacted = config.areCompacted[index] === true ? new CompactedLog(true) : undefined
      return new LogModel(index, flush, compacted)
    })
  }

  copy(): CampaignModel {
    const copy = new CampaignModel(this.#config, this.#histories)
    for (const step of this.#steps) copy.forEachLog(step)
    copy.#copiedMark = this.#copiedMark
    return copy
  }

  forEachLog<T>(step: (log: LogModel) => T): readonly T[] {
    this.#steps.push(step)
    return this.logs.map(step)
  }

  apply(index: number, event: ModelEvent): void {
    if (event.type === 'append') this.#histories[index]?.add(event)
    this.forEachLog((log) => {
      if (log.index === index) applyEvent(log, event)
    })
  }

  /** Returns the violations of a recovery that must have everything. */
  compare(opened: Opened): readonly string[] {
    const violations = this.forEachLog((log) => {
      const unclean = opened.report.uncleanLogs.find(
        ({ topicId }) => topicId === topicOf(log.index),
      )
      return log.check(opened.logs[log.index], unclean)
    })
    return [...violations, this.#markMismatch(opened), ...this.#resumeHistories(opened)].filter(
      (each) => each !== undefined,
    )
  }

  /** Returns the violations of a hot copy, and continues with its contents. */
  adoptHotCopy(opened: Opened): readonly string[] {
    const violations = this.#resumeHistories(opened)
    const appended = opened.logs.map(
      (found, index) => found && this.#histories[index]?.batchesFrom(found.start),
    )
    this.#copiedMark = this.#isBehindMark(opened) ? opened.markedEnd : undefined
    const ofProducers = this.forEachLog((log) => {
      const found = opened.logs[log.index]
      log.presence = found === undefined ? 'gone' : 'there'
      log.flush = opened.flushes[log.index] ?? log.flush
      if (found !== undefined) log.adopt(found, appended[log.index])
      return found?.producers && log.checkProducers(found.producers)
    })
    return [...violations, ...ofProducers].filter((each) => each !== undefined)
  }

  #resumeHistories({ logs }: Opened): readonly string[] {
    return logs.flatMap((found, index) => {
      const isCompacted = this.#config.areCompacted[index] === true
      if (found === undefined || this.#histories[index]?.resume(found, isCompacted) === true)
        return []
      return [`offsets ${found.start} to ${found.end} of log ${index} are not part of one history`]
    })
  }

  #isBehindMark({ logs: [log], lastEpochs: [epoch = -1], markedEnd }: Opened): boolean {
    if (!this.#config.isMetadata || markedEnd === undefined || log === undefined) return false
    return epoch === markedEnd.epoch ? log.end < markedEnd.endOffset : epoch < markedEnd.epoch
  }

  #markMismatch(opened: Opened): string | undefined {
    const { logs, lastEpochs, markedEnd } = opened
    if (!this.#isBehindMark(opened) || isDeepStrictEqual(markedEnd, this.#copiedMark))
      return undefined
    return `the log ends at ${logs[0]?.end} in epoch ${lastEpochs[0]}, but its commit mark says ${JSON.stringify(markedEnd)}`
  }
}
