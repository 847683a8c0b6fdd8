/**
 * Warns, once per topic, when a producer sends records whose timestamps are older than the topic's `retention.ms`. Such
 * records are acknowledged and then deleted within seconds. That is correct behavior, but it surprises users who
 * backfill old data.
 */
import { requestAnyBroker } from '../cluster/request-any-broker.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'

/**
 * Younger records are not checked. Slightly late records are common, and a shorter retention than this is deliberate.
 */
const ageMsMin = 60_000
const lookupTimeoutMs = 2000

/** Checks the timestamps of one producer's records. */
export class RetentionWarner {
  readonly #cluster: ClusterView
  /** `retention.ms` of each topic that received old records. Undefined while the lookup is in flight. */
  readonly #retentionMs = new Map<string, number | undefined>()
  #lookups: Promise<void> = Promise.resolve()

  constructor(cluster: ClusterView) {
    this.#cluster = cluster
  }

  /** Called for each record before it is sent. */
  observe(topic: string, timestampMs: number, wallMs: number): void {
    if (wallMs - timestampMs < ageMsMin) return
    if (!this.#retentionMs.has(topic)) this.#lookUp(topic, timestampMs)
    else this.#warnIfExpired(topic, timestampMs, wallMs)
  }

  /** Resolves when all pending lookups have finished and their warnings are logged. */
  async idle(): Promise<void> {
    await this.#lookups
  }

  #lookUp(topic: string, timestampMs: number): void {
    this.#retentionMs.set(topic, undefined)
    const before = this.#lookups
    this.#lookups = this.#retentionOf(topic).then(async (retentionMs) => {
      this.#retentionMs.set(topic, retentionMs)
      this.#warnIfExpired(topic, timestampMs, this.#cluster.ports.clock.wallMs())
      await before
    })
  }

  /** Never rejects, because the send itself reports any real problem. */
  async #retentionOf(topic: string): Promise<number> {
    const request = { resources: [{ type: 'topic', name: topic }] } as const
    const deadline = { atMs: this.#cluster.ports.clock.nowMs() + lookupTimeoutMs }
    const requested = requestAnyBroker(this.#cluster, 'describe-configs', request, { deadline })
    const entries = await requested.then(
      ({ resources }) => resources[0]?.entries ?? [],
      () => [],
    )
    const valueOf = (name: string): string => entries.find(({ key }) => key === name)?.value ?? ''
    const deletes = valueOf('cleanup.policy').includes('delete')
    const retentionMs = deletes ? Number(valueOf('retention.ms')) : -1
    return retentionMs < 0 ? Infinity : retentionMs
  }

  #warnIfExpired(topic: string, timestampMs: number, wallMs: number): void {
    const retentionMs = this.#retentionMs.get(topic) ?? Infinity
    if (wallMs - timestampMs <= retentionMs) return
    this.#retentionMs.set(topic, Infinity) // warns only once
    const time = new Date(timestampMs).toISOString()
    const message = `a record for ${topic} has the timestamp ${time}, older than the topic's retention.ms=${retentionMs}: it will be deleted soon. To keep it, set retention.ms=-1`
    this.#cluster.ports.telemetry.log('warn', 'records-expire-at-once', { topic, message })
  }
}
