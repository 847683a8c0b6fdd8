/**
 * The two waits of a starting node: for the quorum, and then for its replicas to catch up. Other voters may be down for
 * hours, so the first has no timeout. A periodic warning tells the operator which voters are not responding.
 */
import { type Ports } from '../ports/ports.ts'
import { type Quorum } from '../cluster/raft/raft-driver.ts'
import { type NodeId } from '../base/id.ts'
import { type MetadataImage } from '../cluster/metadata/core/image/image.ts'
import { type Clock } from '../ports/clock.ts'

type QuorumDiagnostics = Pick<
  Quorum,
  'unreachable' | 'trustError' | 'mismatchedEndpoint' | 'checkpointer'
>
type AwaitedQuorum = QuorumDiagnostics &
  Pick<Quorum, 'leadership' | 'leadershipChanged' | 'refusal'>

/** Longer than an election takes. */
const firstWarningMs = 3000
const warningIntervalMs = 30_000

/** A replica that has not caught up after this time may never do so, and no longer delays readiness. */
const catchUpMsMax = 10 * 60_000

/** Resolves when a leader is known, the quorum rejects this node, or `signal` aborts. */
export async function awaitQuorum(
  quorum: AwaitedQuorum,
  { clock, telemetry }: Pick<Ports, 'clock' | 'telemetry'>,
  signal: AbortSignal,
): Promise<void> {
  const hasResponse = (): boolean =>
    quorum.leadership().leaderId !== undefined || quorum.refusal() !== undefined
  let ms = firstWarningMs
  while (!(await quorum.leadershipChanged.until(hasResponse, { signal, timeout: { clock, ms } }))) {
    if (signal.aborted) return
    telemetry.log('warn', 'quorum-without-leader', {
      silent: quorum.unreachable(),
      reason: explainNoLeader(quorum),
    })
    ms = warningIntervalMs
  }
}

/** Returns a message that explains why no leader is known and what to check. */
export function explainNoLeader(quorum: QuorumDiagnostics): string {
  const distrust = quorum.trustError()
  if (distrust !== undefined) return `No response from the quorum. ${distrust}`
  const recorded = quorum.mismatchedEndpoint()
  if (recorded !== undefined)
    return `The quorum has no leader yet. The metadata log records this controller at ${recorded}, but it listens elsewhere. If it has moved, list the new addresses in controller.quorum.bootstrap.servers on every controller, and start a majority. Otherwise restore that address (listeners, advertised.listeners, or DNS).`
  const silent = quorum.unreachable()
  const delay = quorum.checkpointer.guard.delay()
  const others = silent.length === 0 ? 'the other voters' : silent.join(', ')
  if (delay === 'stale')
    return `A running voter was restored from an older copy of its disk, so the election waits for ${others}. Start that node. If its disk is lost, see: sluice quorum recover --help`
  if (delay === 'restarted')
    return `A voter of the running majority has restarted, so the election waits for ${others}, which may have newer metadata. Start that node, or wait for controller.quorum.restart.wait.ms.`
  if (silent.length === 0)
    return 'The quorum has no leader yet: a majority of its voters must be running.'
  return `No response from the quorum at ${silent.join(', ')}: start those nodes, or correct controller.quorum.bootstrap.servers.`
}

/**
 * Delays the readiness of a restarted broker until its replicas have caught up and its peers can reach it. In a rolling
 * update, the orchestrator stops the next node as soon as this one is ready, and writes could stall with one more
 * replica missing.
 */
export class CatchUpTracker {
  readonly #clock: Clock
  #sinceMs: number | undefined
  #isDone = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call this while the broker is not serving. It must catch up again once it serves. */
  reset(): void {
    this.#sinceMs = undefined
    this.#isDone = false
  }

  /**
   * Explains why a serving broker is not ready yet. `unreached` says which peers cannot reach it. Once it has caught up,
   * returns undefined until `reset`. A standby catches up without joining an ISR.
   */
  whyNotCaughtUp(
    image: MetadataImage,
    broker: NodeId,
    unreached?: string,
    isCaughtUpStandby?: () => boolean,
  ): string | undefined {
    if (this.#isDone) return undefined
    this.#sinceMs ??= this.#clock.nowMs()
    const count = countBehind(image, broker)
    this.#isDone =
      ((count === 0 || isCaughtUpStandby?.() === true) && unreached === undefined) ||
      this.#clock.nowMs() - this.#sinceMs >= catchUpMsMax
    if (this.#isDone) return undefined
    return (
      explainDemotion(image, broker) ??
      unreached ??
      `This broker is still catching up with the leaders of ${count} partitions.`
    )
  }
}

export function explainDemotion(image: MetadataImage, broker: NodeId): string | undefined {
  const { demotion } = image.brokers.get(broker) ?? {}
  return demotion && `This broker is demoted (${demotion.cause}): ${demotion.detail}.`
}

/** Counts the broker's out-of-sync replicas whose partitions have a leader to catch up from. */
function countBehind(image: MetadataImage, broker: NodeId): number {
  let count = 0
  for (const { partitions } of image.topics.values()) {
    for (const { replicas, addingReplicas, isr, leader } of partitions) {
      const isBehind = replicas.includes(broker) && !isr.includes(broker)
      if (isBehind && leader !== undefined && !addingReplicas.includes(broker)) count += 1
    }
  }
  return count
}
