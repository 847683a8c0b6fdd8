/**
 * Records that are acknowledged and gone seconds later: their topic deletes what is older than its
 * `retention.ms`. That is as it should be, and nobody expects it who copies old data, so the client's log
 * says it once a topic.
 */
import { askAnyBroker } from './ask-any-broker.ts'
import { type ClusterView } from './cluster-view.ts'

/** Records are a little late often. Who is told of a shorter retention than this wanted it so. */
const oldMs = 60_000
const askMsMax = 2000

/** Looks at the times of one producer's records. */
export class OldRecords {
  readonly #cluster: ClusterView
  /** `retention.ms` of topics that got old records; undefined while it is being asked for. */
  readonly #retentionMs = new Map<string, number | undefined>()
  #asking: Promise<void> = Promise.resolve()

  constructor(cluster: ClusterView) {
    this.#cluster = cluster
  }

  /** A record that is about to be sent. */
  saw(topic: string, timestampMs: number, wallMs: number): void {
    if (wallMs - timestampMs < oldMs) return
    if (!this.#retentionMs.has(topic)) this.#ask(topic, timestampMs)
    else this.#judge(topic, timestampMs, wallMs)
  }

  /** Resolves when all that there is to say was said. */
  async told(): Promise<void> {
    await this.#asking
  }

  #ask(topic: string, timestampMs: number): void {
    this.#retentionMs.set(topic, undefined)
    const before = this.#asking
    this.#asking = this.#retentionOf(topic).then(async (retentionMs) => {
      this.#retentionMs.set(topic, retentionMs)
      this.#judge(topic, timestampMs, this.#cluster.ports.clock.wallMs())
      await before
    })
  }

  /** Never rejects: whatever is wrong, the send itself will tell. */
  async #retentionOf(topic: string): Promise<number> {
    const request = { resources: [{ type: 'topic', name: topic }] } as const
    const deadline = { atMs: this.#cluster.ports.clock.nowMs() + askMsMax }
    const asked = askAnyBroker(this.#cluster, 'describe-configs', request, { deadline })
    const entries = await asked.then(
      ({ resources }) => resources[0]?.entries ?? [],
      () => [],
    )
    const valueOf = (wanted: string): string =>
      entries.find(({ key }) => key === wanted)?.value ?? ''
    const deletes = valueOf('cleanup.policy').includes('delete')
    const retentionMs = deletes ? Number(valueOf('retention.ms')) : -1
    return retentionMs < 0 ? Infinity : retentionMs
  }

  #judge(topic: string, timestampMs: number, wallMs: number): void {
    const retentionMs = this.#retentionMs.get(topic) ?? Infinity
    if (wallMs - timestampMs <= retentionMs) return
    this.#retentionMs.set(topic, Infinity) // said once
    const time = new Date(timestampMs).toISOString()
    const message = `a record for ${topic} has the timestamp ${time}, older than the topic's retention.ms=${retentionMs}: it will be deleted soon. To keep it, set retention.ms=-1`
    this.#cluster.ports.telemetry.log('warn', 'records-expire-at-once', { topic, message })
  }
}
