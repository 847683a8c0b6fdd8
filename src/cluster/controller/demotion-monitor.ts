/**
 * Runs `cluster/controller/core/demotion` during one controller term. It sets no timer while automatic demotion is off and no
 * broker is demoted.
 */
import { healthIntervalMs, type LinkSample } from '../../protocol/core/api/demotion.ts'
import { type NodeConfigContext } from '../../config/effective-config.ts'
import { type DegradationDetector } from './core/demotion/degradation-detector.ts'
import { demotionPolicy, isHealthMonitored } from './core/demotion/policy.ts'
import { brokerSeverity } from './core/replication/eligibility.ts'
import { type MetadataImage } from '../metadata/core/image/image.ts'
import { decided } from '../../log/state-machine/core/state-machine.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Notifier } from '../../runtime/notifier.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ControllerLog } from './controller-log.ts'
import { type ControllerTerm } from './controller-term.ts'
import { type NodeId, nodeId as toNodeId } from '../../base/id.ts'

export interface DemotionMonitorOptions {
  readonly clock: Clock
  readonly nodeConfig: NodeConfigContext
  readonly term: ControllerTerm
  readonly detector: DegradationDetector
  readonly quorum: Pick<ControllerLog, 'replicas' | 'resign'>
  readonly published: Notifier
}

/** A demoted controller stays this long, so that the brokers learn of the new leaders before the election. */
const resignAfterMs = 3000
const successorLagMsMax = 2000

/** Runs until the term ends. */
export async function monitorDemotions(options: DemotionMonitorOptions): Promise<void> {
  const { clock, nodeConfig, term, detector, quorum, published } = options
  const { controller, signal } = term
  /** An image in which the demoted brokers have nothing left to give up. */
  let settled: MetadataImage | undefined
  /** The intact directories with which it was settled. */
  let settledIntact = ''
  let resignAtMs = Infinity
  while (
    !signal.aborted &&
    (await published.until(() => isHealthMonitored(controller.image(), nodeConfig), { signal }))
  ) {
    await sleep(clock, healthIntervalMs, signal)
    const image = controller.image()
    const nowMs = clock.nowMs()
    const records = detector.tick(image, demotionPolicy(image, nodeConfig), {
      nowMs,
      wallMs: clock.wallMs(),
    })
    const intact = detector.intactDirectoryIds(image, nowMs).join()
    if (records.length > 0 || image !== settled || intact !== settledIntact) {
      const outcome = await term.perform(() =>
        controller.image().brokers === image.brokers
          ? controller.decideDemotions(records, (broker) => detector.reportOf(broker, nowMs))
          : decided([], { isWaiting: true }),
      )
      settled = outcome.ok && !outcome.value.isWaiting ? image : undefined
      settledIntact = intact
    }
    const severity = brokerSeverity(image, toNodeId(nodeConfig.nodeId))
    resignAtMs = severity > 0 ? Math.min(resignAtMs, nowMs + resignAfterMs) : Infinity
    const linksOf = (id: NodeId): readonly LinkSample[] => {
      const broker = image.brokers.get(id)
      return (broker && detector.reportOf(broker, nowMs)?.links) ?? []
    }
    if (nowMs >= resignAtMs && term.isActive() && hasSuccessor(quorum, image, severity, linksOf))
      await quorum.resign()
  }
}

/** Whether the voters with a lower severity can elect a leader on their own. */
function hasSuccessor(
  quorum: DemotionMonitorOptions['quorum'],
  image: MetadataImage,
  severity: number,
  linksOf: (id: NodeId) => readonly LinkSample[],
): boolean {
  const voters = quorum.replicas()?.voters ?? []
  const healthy = voters.filter(
    ({ nodeId, lagMs, lastFetchMs }) =>
      brokerSeverity(image, nodeId) < severity && Math.max(lagMs, lastFetchMs) < successorLagMsMax,
  )
  const isCut = ({ brokerId, roundTripMs }: LinkSample): boolean =>
    roundTripMs >= successorLagMsMax && healthy.some(({ nodeId }) => nodeId === brokerId)
  const connected = healthy.filter(({ nodeId }) => !linksOf(nodeId).some(isCut))
  return 2 * connected.length > voters.length
}
