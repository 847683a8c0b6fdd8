/**
 * Takes the surveys of one broker, one at a time and as the node itself: for the history at the pace of `survey-pace.ts`, and
 * whenever somebody looks. All callers share them, so many open pages cost what one does; `seen-survey.ts` gives each only what it may see.
 */
import { isInternalTopic } from '../../../core/api/internal-topics.ts'
import { ownNode } from '../../../core/api/request-context.ts'
import { DayHistory } from '../../../core/web/day-history.ts'
import { surveyPauseMs, surveyPauseMsMin } from '../../../core/web/survey-pace.ts'
import { type Clock } from '../../../engine/ports/clock.ts'
import { backgroundOf } from '../../../engine/runtime/background.ts'
import { Lifecycle } from '../../../engine/runtime/lifecycle.ts'
import { sleep } from '../../../engine/runtime/sleep.ts'
import { type NodeReach, Reach } from '../reach.ts'
import { takeSurvey } from './survey.ts'
import { type Survey } from './surveyed.ts'

/** A survey is new enough for so long, and for five times as long as it took: a large cluster spends a fifth of its time on them at most. */
const freshMsMin = 1500
const restShare = 5
/** A caller waits so long for a new survey before it gets the last one. */
const patienceMs = 400
/** A survey of this age is shown to nobody. */
const staleMs = 2 * surveyPauseMsMin

/**
 * The name of a series of the history; `rate` and `lag` alone are those of the cluster. A group has a series in each of its
 * topics, so that a caller is shown the sum of those that it may see.
 */
export function seriesName(
  what: 'rate' | 'lag',
  of: { readonly topic?: string; readonly group?: string },
): string {
  if (of.topic === undefined) return what
  return of.group === undefined ? `${what} ${of.topic}` : `${what} ${of.topic} ${of.group}`
}

/** The inverse of `seriesName`. A topic's name has no space; a group's may. */
export function subjectOfSeries(name: string): {
  readonly what: string
  readonly topic: string | undefined
  readonly group: string | undefined
} {
  const [what = '', topic, ...rest] = name.split(' ')
  return { what, topic, group: rest.length === 0 ? undefined : rest.join(' ') }
}

export class Surveyor {
  readonly history = new DayHistory()
  readonly #shared: NodeReach
  readonly #clock: Clock
  readonly #lifecycle: Lifecycle
  #last: Survey | undefined
  #tookMs = 0
  #isDue = false
  #running: Promise<Survey> | undefined
  /** Surveys that began before this time do not show a change that was made through this node. */
  #changedAtMs = -Infinity
  #askedAtMs = -Infinity

  constructor(shared: NodeReach) {
    const { clock, telemetry } = shared.started.ports
    this.#shared = shared
    this.#clock = clock
    this.#lifecycle = new Lifecycle(telemetry)
    this.#lifecycle.spawn('survey', async (signal) => {
      const startedAtMs = clock.nowMs() - surveyPauseMsMin
      while (!signal.aborted) {
        const pausedMs = clock.nowMs() - (this.#last?.atMs ?? startedAtMs)
        if (pausedMs >= this.#pauseMs()) await this.#takeQuietly()
        await sleep(backgroundOf(clock), surveyPauseMsMin, signal)
      }
    })
  }

  /** A survey of the last seconds; an older one while a new one is slow. Rejects with `SluiceError` while the node is not ready. */
  async recent(): Promise<Survey> {
    const last = this.#last
    this.#askedAtMs = this.#clock.nowMs()
    const oldestAtMs = Math.max(this.#changedAtMs, this.#askedAtMs - staleMs)
    if (last === undefined || last.atMs < oldestAtMs) {
      const survey = await this.#take()
      return survey.atMs < this.#changedAtMs ? this.#take() : survey
    }
    if (this.#clock.nowMs() - last.atMs < Math.max(freshMsMin, this.#tookMs * restShare))
      return last
    // A large cluster's survey would not end in time, and would hold up the answers of a page that has just opened.
    if (this.#tookMs > patienceMs / 2) {
      this.#takeSoon()
      return last
    }
    return Promise.race([this.#take(), sleep(this.#clock, patienceMs).then(() => last)])
  }

  /** The topics in which the last survey has found a group. */
  topicsOf(group: string): readonly string[] {
    const places = this.#last?.groups.get(group)?.places ?? []
    const ids = new Set(places.map(({ topicId }) => topicId))
    return [...ids].flatMap((id) => this.#last?.topics.get(id)?.name ?? [])
  }

  /** The brokers whose groups the last survey lacks. */
  unheardBrokers(): Survey['unheardBrokers'] {
    return this.#last?.unheardBrokers ?? []
  }

  /** Something was changed: the next caller waits for a survey that shows it. */
  changed(): void {
    this.#changedAtMs = this.#clock.nowMs()
  }

  async close(): Promise<void> {
    await this.#lifecycle.close()
  }

  #pauseMs(): number {
    const { brokers, topics } = this.#shared.started.node.parts().metadata.current()
    let itemCount = this.#last?.groups.size ?? 0
    for (const { partitions } of topics.values()) itemCount += partitions.length
    return surveyPauseMs({
      brokerCount: brokers.size,
      itemCount,
      tookMs: this.#tookMs,
      unwatchedMs: this.#clock.nowMs() - this.#askedAtMs,
    })
  }

  #takeSoon(): void {
    if (this.#isDue || this.#running !== undefined) return
    this.#isDue = true
    this.#lifecycle.spawn('survey-soon', async (signal) => {
      await sleep(this.#clock, patienceMs, signal)
      if (!signal.aborted) await this.#takeQuietly()
      this.#isDue = false
    })
  }

  /** For surveys that nobody waits for. */
  async #takeQuietly(): Promise<void> {
    await this.#take().catch((cause: unknown) => {
      this.#shared.started.ports.telemetry.log('debug', 'survey-failed', { cause })
    })
  }

  async #take(): Promise<Survey> {
    this.#running ??= this.#takeOne().finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  async #takeOne(): Promise<Survey> {
    const done = new AbortController()
    const caller = { principal: ownNode, clientId: 'console', peer: 'this node:0' }
    // A node that stops does not wait for brokers that are silent.
    const signal = AbortSignal.any([done.signal, this.#lifecycle.signal])
    const reach = new Reach(this.#shared, { caller, signal })
    const before = this.#last
    try {
      const survey = await takeSurvey(reach, this.#clock.nowMs(), before)
      this.#last = survey
      this.#tookMs = this.#clock.nowMs() - survey.atMs
      if (before !== undefined) this.history.add(before.atMs, survey.atMs, valuesOf(survey))
      return survey
    } finally {
      done.abort()
    }
  }
}

/** Those of the cluster come first, then of topics, then of groups: who comes late may find no room. */
function valuesOf({ topics, groups }: Survey): ReadonlyMap<string, number> {
  // A series that is 0 takes no room, and those of the cluster must have theirs.
  const values = new Map([
    ['rate', Number.MIN_VALUE],
    ['lag', Number.MIN_VALUE],
  ])
  const add = (name: string, value = 0): void => {
    values.set(name, (values.get(name) ?? 0) + value)
  }
  for (const { name: topic, rate } of topics.values()) {
    add(seriesName('rate', { topic }), rate)
    if (!isInternalTopic(topic)) add('rate', rate)
  }
  for (const [group, { places }] of groups)
    for (const { topicId, lag = 0 } of places) {
      const topic = topics.get(topicId)?.name
      if (topic === undefined || lag === 0) continue
      add(seriesName('lag', { group, topic }), lag)
      add('lag', lag)
    }
  return values
}
