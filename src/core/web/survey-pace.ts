/**
 * Decides how often a broker surveys the cluster for its history. Each broker keeps a history of its own and each survey
 * looks at everything, so at one pace the work of all would grow with brokers times partitions.
 */

/** The shortest pause between two surveys that nobody asked for. */
export const surveyPauseMsMin = 60_000

/** Partitions and groups that all brokers together look at in a minute, while nobody looks at a console. */
const lookCountMax = 3000
/** A broker whose console was used keeps a finer history for an hour. */
const watchedMs = 3_600_000
/** In that hour it pauses at least 50 times as long as a survey takes. */
const restShare = 50

export interface SurveyFacts {
  readonly brokerCount: number
  /** Partitions and groups of the cluster. */
  readonly itemCount: number
  /** How long the last survey took. */
  readonly tookMs: number
  /** Since the last request that needed a survey; `Infinity` when there was none. */
  readonly unwatchedMs: number
}

/** The pause between two surveys. Without a viewer, three brokers with 10 000 partitions pause for ten minutes. */
export function surveyPauseMs(facts: SurveyFacts): number {
  const { brokerCount, itemCount, tookMs, unwatchedMs } = facts
  const sharedMs = (surveyPauseMsMin * brokerCount * itemCount) / lookCountMax
  const pauseMs = unwatchedMs < watchedMs ? Math.min(sharedMs, tookMs * restShare) : sharedMs
  return Math.max(surveyPauseMsMin, pauseMs)
}
