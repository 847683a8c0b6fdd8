/**
 * Completes the sends that have a deduplication window. The produce response only says that `__scheduled` has the record,
 * so this checks with that partition's leader whether it was a duplicate, and where it was delivered. Concurrent sends share
 * one request for each topic and partition of `__scheduled`.
 */
import { type Offset, type PartitionIndex } from '../../../../base/id.ts'
import { scheduledCountMax, scheduleIdOf, type ScheduledOutcome } from '../../core/api/scheduled.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { type Notifier } from '../../../../runtime/notifier.ts'
import { ScheduledClient } from '../schedules/scheduled-admin.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../../../../client/errors.ts'
import { type Delivery, withJobId } from '../../../../client/producer/deliveries.ts'

/** A record that `__scheduled` has acknowledged. */
export interface StoredSend {
  readonly topic: string
  /** The target partition. */
  readonly partition: PartitionIndex
  readonly scheduledPartition: number
  readonly id: Offset
  readonly deadlineAtMs: number
  readonly delivery: Delivery
}

/** How long the leader waits for a delivery. A partition that is unavailable delays the other sends by this much. */
const waitMsMax = 250

export class SendOutcomes {
  readonly #cluster: ClusterView
  readonly #client: ScheduledClient
  readonly #lifecycle: Lifecycle
  /** The sends that are not in a request, by topic and partition of `__scheduled`. Each list has a running lookup. */
  readonly #waiting = new Map<string, StoredSend[]>()
  readonly #unfinished = new Set<StoredSend>()
  readonly #progressed: Notifier

  constructor(cluster: ClusterView, lifecycle: Lifecycle, progressed: Notifier) {
    this.#cluster = cluster
    this.#client = new ScheduledClient(cluster, 0)
    this.#lifecycle = lifecycle
    this.#progressed = progressed
  }

  get count(): number {
    return this.#unfinished.size
  }

  /** Returns a function that reports whether the sends that are unfinished now have finished. */
  snapshot(): () => boolean {
    const sends = [...this.#unfinished]
    return () => !sends.some((send) => this.#unfinished.has(send))
  }

  add(send: StoredSend): void {
    this.#unfinished.add(send)
    const key = `${send.scheduledPartition}/${send.topic}`
    const known = this.#waiting.get(key)
    known?.push(send)
    if (known !== undefined) return
    const waiting = [send]
    this.#waiting.set(key, waiting)
    this.#lifecycle.spawn('send-outcomes', async (signal) => {
      await Promise.resolve() // The other sends of this batch join the first request.
      while (waiting.length > 0) {
        waiting.push(...(await this.#lookUp(send, waiting.splice(0, scheduledCountMax), signal)))
        this.#progressed.notify()
      }
      this.#waiting.delete(key)
    })
  }

  /** Returns the sends that are still unfinished. */
  async #lookUp(
    { topic, scheduledPartition }: StoredSend,
    sends: readonly StoredSend[],
    signal: AbortSignal,
  ): Promise<readonly StoredSend[]> {
    const { clock } = this.#cluster.ports
    const isLate = ({ deadlineAtMs }: StoredSend): boolean => clock.nowMs() >= deadlineAtMs
    const deadline = { atMs: Math.min(...sends.map(({ deadlineAtMs }) => deadlineAtMs)), signal }
    const request = { topic, ids: sends.map(({ id }) => id), waitMsMax }
    try {
      const call = { scheduledPartition, request, deadline }
      const { outcomes } = (await this.#client.request('describe-scheduled', call)).response
      for (const [at, send] of sends.entries()) {
        const outcome = outcomes[at]
        if (outcome !== undefined && outcome.state !== 'due') this.#finish(send, outcome)
        else if (isLate(send)) this.#fail(send, 'TIMED_OUT', 'its partition has not accepted it')
      }
    } catch (cause) {
      const { code, message } = sluiceErrorOf(cause, 'the send')
      for (const send of sends.some(isLate) ? sends.filter(isLate) : sends)
        this.#fail(send, signal.aborted ? 'CLOSED' : code, message)
    }
    return sends.filter((send) => this.#unfinished.has(send))
  }

  #finish(send: StoredSend, outcome: ScheduledOutcome): void {
    const { state, partition = send.partition, offset = -1, originalId } = outcome
    if (state === 'unknown' && originalId === undefined) {
      this.#fail(send, 'UNKNOWN_OUTCOME', 'the cluster no longer knows what became of it')
      return
    }
    this.#unfinished.delete(send)
    const scheduleId = scheduleIdOf(send.scheduledPartition, originalId ?? send.id)
    if (state === 'dead') {
      const message = `the record ${scheduleId} for ${send.topic} became a dead-letter record: ${outcome.reason}`
      send.delivery.reject(new SluiceError('INVALID_RECORD', message, { outcome: 'unknown' }))
      return
    }
    const topicId = this.#cluster.cache.topic(send.topic)?.id ?? ''
    const isDuplicate = originalId !== undefined
    send.delivery.resolve(withJobId({ partition, offset, scheduleId, isDuplicate }, topicId))
  }

  #fail(send: StoredSend, code: SluiceError['code'], why: string): void {
    this.#unfinished.delete(send)
    const message = `a record for ${send.topic} is stored, but its outcome is unknown (${why}): sending it again within its deduplication window is safe`
    send.delivery.reject(new SluiceError(code, message, { outcome: 'unknown' }))
  }
}
