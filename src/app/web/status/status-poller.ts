/**
 * Polls the cluster status on one broker, one poll at a time and with the node's own permissions. It polls periodically
 * for the history, and on demand for API requests. All callers share the result, so many open pages cost no more than
 * one. `VisibleStatus` filters it for each caller.
 */
import { type NodeId } from '../../../base/id.ts'
import { isInternalTopic } from '../../../protocol/core/api/internal-topics.ts'
import { localNodePrincipal } from '../../../protocol/core/api/request-context.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { DayHistory } from '../../../protocol/http/core/day-history.ts'
import { pollIntervalMs, pollIntervalMsMin } from '../../../protocol/http/core/poll-interval.ts'
import { type Clock } from '../../../ports/clock.ts'
import { backgroundOf } from '../../../runtime/background.ts'
import { Lifecycle } from '../../../runtime/lifecycle.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type WebContext, ClusterAccess } from '../cluster-access.ts'
import { lagByTopic } from './group-progress.ts'
import { pollStatus } from './poll-status.ts'
import { type ClusterStatus } from './cluster-status.ts'

/**
 * A result is fresh for this long, or for five times the poll's duration, so that polling takes at most a fifth of the
 * time.
 */
const freshMsMin = 1500
const freshnessFactor = 5
/** How long a caller waits for a new poll before it gets the previous result. */
const waitMsMax = 400
const jitterMsMax = 20_000
/** A result older than this is never returned. */
const staleMs = 2 * pollIntervalMsMin

/**
 * The name of a history series. Plain `rate` and `lag` are cluster-wide. A group has one series per topic, so that a
 * caller can be shown the sum over only the topics that it may describe.
 */
export function seriesName(
  what: 'rate' | 'lag',
  of: { readonly topic?: string; readonly group?: string },
): string {
  if (of.topic === undefined) return what
  return of.group === undefined ? `${what} ${of.topic}` : `${what} ${of.topic} ${of.group}`
}

/** The inverse of `seriesName`. A topic name contains no spaces, but a group ID may. */
export function subjectOfSeries(name: string): {
  readonly what: string
  readonly topic: string | undefined
  readonly group: string | undefined
} {
  const [what = '', topic, ...rest] = name.split(' ')
  return { what, topic, group: rest.length === 0 ? undefined : rest.join(' ') }
}

export class StatusPoller {
  readonly history = new DayHistory()
  readonly #shared: WebContext
  readonly #clock: Clock
  readonly #lifecycle: Lifecycle
  #last: ClusterStatus | undefined
  /** The brokers' registrations when the last poll began. */
  #polledBrokers: MetadataImage['brokers'] | undefined
  #tookMs = 0
  #isDue = false
  #running: Promise<ClusterStatus> | undefined
  /** The time of the last change through this node. Polls that started earlier do not reflect it. */
  #changedAtMs = -Infinity
  #requestedAtMs = -Infinity

  constructor(shared: WebContext) {
    const { clock, entropy, telemetry } = shared.started.ports
    this.#shared = shared
    this.#clock = clock
    this.#lifecycle = new Lifecycle(telemetry)
    this.#lifecycle.spawn('survey', async (signal) => {
      const startedAtMs = clock.nowMs() - pollIntervalMsMin
      // Every poll queries all brokers, so the jitter keeps brokers that started together from polling at once.
      for (let jitterMs = jitterMsMax * entropy.random(); !signal.aborted; jitterMs = 0) {
        const pausedMs = clock.nowMs() - (this.#last?.atMs ?? startedAtMs)
        if (pausedMs >= this.#pauseMs()) await this.#pollInBackground()
        await sleep(backgroundOf(clock), pollIntervalMsMin + jitterMs, signal)
      }
    })
  }

  /**
   * A status from the last few seconds, or an older one if polling is slow. Rejects with `SluiceError` if the node is
   * not ready.
   */
  async recent(): Promise<ClusterStatus> {
    const last = this.#last
    // A poll from before a broker left or returned would report a failure that is over, or hide a new one.
    if (last !== undefined && this.#polledBrokers !== this.#image().brokers) this.invalidate()
    this.#requestedAtMs = this.#clock.nowMs()
    const oldestAtMs = Math.max(this.#changedAtMs, this.#requestedAtMs - staleMs)
    if (last === undefined || last.atMs < oldestAtMs) {
      const status = await this.#poll()
      return status.atMs < this.#changedAtMs ? this.#poll() : status
    }
    if (this.#clock.nowMs() - last.atMs < Math.max(freshMsMin, this.#tookMs * freshnessFactor))
      return last
    // On a large cluster the poll would not finish in time, and would delay the other requests of a page that is
    // loading.
    if (this.#tookMs > waitMsMax / 2) {
      this.#pollSoon()
      return last
    }
    return Promise.race([this.#poll(), sleep(this.#clock, waitMsMax).then(() => last)])
  }

  /** The topics that the group consumed in the last poll. */
  topicsOf(group: string): readonly string[] {
    const positions = this.#last?.groups.get(group)?.positions ?? []
    const ids = new Set(positions.map(({ topicId }) => topicId))
    return [...ids].flatMap((id) => this.#last?.topics.get(id)?.name ?? [])
  }

  /** The brokers that the last poll missed, except those that have returned since. */
  missedBrokers(): Pick<ClusterStatus, 'unresponsiveBrokers' | 'unreachableBrokers'> {
    const { brokers } = this.#image()
    const hasReturned = (id: NodeId): boolean =>
      brokers.get(id)?.isFenced === false && brokers.get(id) !== this.#polledBrokers?.get(id)
    const { unresponsiveBrokers = [], unreachableBrokers = [] } = this.#last ?? {}
    return {
      unresponsiveBrokers: unresponsiveBrokers.filter((id) => !hasReturned(id)),
      unreachableBrokers: unreachableBrokers.filter((id) => !hasReturned(id)),
    }
  }

  /** The HTTP addresses of the brokers in the last poll. */
  consoles(): readonly { readonly nodeId: number; readonly address: string }[] {
    return [...(this.#last?.consoles ?? [])].flatMap(([nodeId, { address }]) =>
      address === undefined ? [] : { nodeId, address },
    )
  }

  /** Makes the next caller wait for a new poll, after a change to the cluster. */
  invalidate(): void {
    this.#changedAtMs = this.#clock.nowMs()
  }

  async close(): Promise<void> {
    await this.#lifecycle.close()
  }

  #image(): MetadataImage {
    return this.#shared.started.node.internals().metadata.current()
  }

  #pauseMs(): number {
    const { brokers, topics } = this.#image()
    let itemCount = this.#last?.groups.size ?? 0
    for (const { partitions } of topics.values()) itemCount += partitions.length
    return pollIntervalMs({
      brokerCount: brokers.size,
      itemCount,
      durationMs: this.#tookMs,
      unwatchedMs: this.#clock.nowMs() - this.#requestedAtMs,
    })
  }

  #pollSoon(): void {
    if (this.#isDue || this.#running !== undefined) return
    this.#isDue = true
    this.#lifecycle.spawn('survey-soon', async (signal) => {
      await sleep(this.#clock, waitMsMax, signal)
      if (!signal.aborted) await this.#pollInBackground()
      this.#isDue = false
    })
  }

  /** Polls in the background, and only logs a failure. */
  async #pollInBackground(): Promise<void> {
    await this.#poll().catch((cause: unknown) => {
      this.#shared.started.ports.telemetry.log('debug', 'status-poll-failed', { cause })
    })
  }

  async #poll(): Promise<ClusterStatus> {
    this.#running ??= this.#pollOnce().finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  async #pollOnce(): Promise<ClusterStatus> {
    const done = new AbortController()
    const caller = { principal: localNodePrincipal, clientId: 'console', peer: 'this node:0' }
    // A node that is stopping does not wait for unresponsive brokers.
    const signal = AbortSignal.any([done.signal, this.#lifecycle.signal])
    const access = new ClusterAccess(this.#shared, { caller, signal })
    const before = this.#last
    try {
      const { brokers } = this.#image()
      const status = await pollStatus(access, this.#clock.nowMs(), before)
      this.#last = status
      this.#polledBrokers = brokers
      this.#tookMs = this.#clock.nowMs() - status.atMs
      if (before !== undefined)
        this.history.add(before.atMs, status.atMs, valuesOf(status, new Set(this.history.names())))
      return status
    } finally {
      done.abort()
    }
  }
}

/**
 * The history values of a poll, in priority order: cluster, topics, groups. Later series are dropped if the history is
 * full. An unknown value is NaN, and so is every sum that includes it.
 */
function valuesOf(
  { topics, groups, unresponsiveBrokers }: ClusterStatus,
  seriesNames: ReadonlySet<string>,
): ReadonlyMap<string, number> {
  // A series of zeros gets no slot in the history, so use a tiny value to reserve the cluster-wide ones.
  const values = new Map([
    ['rate', Number.MIN_VALUE],
    ['lag', unresponsiveBrokers.length > 0 ? NaN : Number.MIN_VALUE],
  ])
  const add = (name: string, value = 0): void => {
    values.set(name, (values.get(name) ?? 0) + value)
  }
  for (const { name: topic, rate = NaN } of topics.values()) {
    const name = seriesName('rate', { topic })
    // Otherwise one failover would fill the history with idle topics. A later poll counts what was written meanwhile.
    if (!Number.isNaN(rate) || seriesNames.has(name)) add(name, rate)
    if (!isInternalTopic(topic)) add('rate', rate)
  }
  for (const [group, polled] of groups)
    for (const [topicId, total] of lagByTopic(polled)) {
      const topic = topics.get(topicId)?.name
      const lag = total.isLagKnown ? total.lag : NaN
      if (topic === undefined || lag === 0) continue
      add(seriesName('lag', { group, topic }), lag)
      add('lag', lag)
    }
  return values
}
