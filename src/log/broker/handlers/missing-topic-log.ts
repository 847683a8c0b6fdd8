/**
 * Logs topics that clients request but that are not created because `auto.create.topics.enable` is off. The setting is
 * on by default in Kafka, and Kafka's clients only keep waiting for such a topic, so the log must name the cause.
 */
import { RecentMap } from '../../../base/recent-map.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { validateTopicName } from '../../../protocol/core/api/topic-name.ts'
import { type Ports } from '../../../ports/ports.ts'

/** The minimum time between two lines about the same topic. */
const topicIntervalMs = 600_000
/** The minimum time between any two lines. Clients repeat their requests, so a skipped topic is logged later. */
const lineIntervalMs = 10_000
const topicCountMax = 2 * (topicIntervalMs / lineIntervalMs)
const clientIdLengthMax = 200

export class MissingTopicLog {
  readonly #ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly #loggedAtMs = new RecentMap<string, number>(topicCountMax)
  #lastLineAtMs = -Infinity

  constructor(ports: Pick<Ports, 'clock' | 'telemetry'>) {
    this.#ports = ports
  }

  /** Logs at most one of the topics. */
  add(
    topics: readonly string[],
    { clientId, peer }: Pick<RequestContext, 'clientId' | 'peer'>,
  ): void {
    const nowMs = this.#ports.clock.nowMs()
    if (nowMs - this.#lastLineAtMs < lineIntervalMs) return
    const topic = topics.find(
      (name) =>
        nowMs - (this.#loggedAtMs.get(name) ?? -Infinity) >= topicIntervalMs &&
        validateTopicName(name) === undefined,
    )
    if (topic === undefined) return
    this.#lastLineAtMs = nowMs
    this.#loggedAtMs.set(topic, nowMs)
    // Not a warning: a client may also request a new topic just before this broker learns of it.
    this.#ports.telemetry.log('info', 'topic-not-auto-created', {
      topic,
      clientId: clientId.slice(0, clientIdLengthMax),
      peer,
      why: `The topic does not exist, and auto.create.topics.enable is false. Turn that setting on, or run: sluice topic create ${topic}`,
    })
  }
}
