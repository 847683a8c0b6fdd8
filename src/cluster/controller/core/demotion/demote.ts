/**
 * Decides the records that begin and end a demotion, and moves a demoted broker's partitions to other replicas.
 *
 * Invariants:
 * - A partition gives a demoted broker's place only to healthier replicas, so any number of brokers can be demoted.
 * - A demotion never makes a partition leaderless, elects uncleanly or takes an ISR below min ISR.
 */
import { type NodeId, partitionKey } from '../../../../base/id.ts'
import {
  type DemoteBrokerRequest,
  type DemoteBrokerResponse,
  type Demotion,
  type HealthReport,
  isDirectoryFault,
  membersToReplace,
  replicaSeverity,
} from '../../../../protocol/core/api/demotion.ts'
import { reject } from '../../../../protocol/core/api/error-code.ts'
import { minInsyncReplicas } from '../../../../config/effective-config.ts'
import { brokersSelectedBy } from '../../../metadata/core/hosts.ts'
import { type BrokerRegistration, type MetadataImage } from '../../../metadata/core/image/image.ts'
import { originalReplicas } from '../../../metadata/core/image/reassignment.ts'
import { type BrokerDemotionRecord } from '../../../metadata/core/records/broker.ts'
import { type PartitionChangeRecord } from '../../../metadata/core/records/partition.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import {
  brokerSeverity,
  type ImagePartition,
  isActive,
  isEligible,
  registrationAt,
} from '../replication/eligibility.ts'
import { partitionsWhere } from '../replication/partitions.ts'
import { planChange } from '../replication/plan-change.ts'

/** A demotion this long after the previous one has ended counts as the first again. */
const forgetAfterMs = 3_600_000

export function demotedBrokers(image: MetadataImage): readonly BrokerRegistration[] {
  return [...image.brokers.values()].filter(({ demotion }) => demotion !== undefined)
}

export const byOperator: Demotion = { cause: 'operator', detail: 'an operator requested it' }

/**
 * Whether the demotion lasts until an operator ends it. Its cause is `operator` only while the broker is healthy. An
 * automatic demotion has a count of at least 1.
 */
export function isOrdered({ demotion, demotionHistory }: BrokerRegistration): boolean {
  return demotion !== undefined && demotionHistory?.count === 0
}

/** The record that begins an automatic demotion, changes a cause or, without `demotion`, ends an automatic demotion. */
export function automaticRecord(
  broker: BrokerRegistration,
  demotion: Demotion | undefined,
  wallMs: number,
): BrokerDemotionRecord {
  const { count = 0, atMs = 0 } = broker.demotionHistory ?? {}
  const record = {
    type: 'broker-demotion',
    brokerId: broker.id,
    atMs: Math.max(0, wallMs),
  } as const
  if (demotion === undefined) return { ...record, count }
  if (broker.demotion !== undefined) return { ...record, demotion, count }
  return { ...record, demotion, count: wallMs - atMs > forgetAfterMs ? 1 : count + 1 }
}

/** Handles an operator's request. It also resets the delay that repeated demotions have built up. */
export function decideDemoteBroker(
  { image }: ClusterView,
  request: DemoteBrokerRequest,
): Decision<DemoteBrokerResponse> {
  const { brokerId } = request
  if (!image.brokers.has(brokerId))
    return reject(
      'BROKER_ID_NOT_REGISTERED',
      `Broker ${brokerId} is not registered. To list the brokers, run: sluice broker list`,
    )
  const all = [...image.brokers.values()]
  const ids = brokersSelectedBy(all, brokerId)
  const selected = all.filter(({ id }) => ids.includes(id))
  if (request.isDemoted && selected.length === all.length)
    return reject(
      'INVALID_REQUEST',
      `No other host can take over from broker ${brokerId}. Add a node first.`,
    )
  const records = selected
    .filter((broker) => (request.isDemoted ? !isOrdered(broker) : broker.demotion !== undefined))
    .map(({ id, demotion = byOperator }): BrokerDemotionRecord => ({
      type: 'broker-demotion',
      brokerId: id,
      ...(request.isDemoted && { demotion }),
      count: 0,
      atMs: 0,
    }))
  return decided(records, { brokerIds: selected.map(({ id }) => id) })
}

/**
 * Writes `records`, then moves what each demoted broker can give up now. `isWaiting` is true if a later report may allow
 * more, even without a change of the image.
 */
export function decideDemotions(
  view: ClusterView,
  records: readonly BrokerDemotionRecord[],
  reportOf: (broker: BrokerRegistration) => HealthReport | undefined,
): Decision<{ readonly isWaiting: boolean }> {
  const draft = new Draft(view)
  draft.add(records)
  let isWaiting = false
  for (const broker of demotedBrokers(draft.view().image)) {
    const current = draft.view()
    const report = reportOf(broker)
    isWaiting ||=
      report === undefined &&
      isActive(broker) &&
      isDirectoryFault(brokerSeverity(current.image, broker.id))
    const unreplicated =
      report?.unreplicated && new Set(report.unreplicated.partitions.map(partitionKey))
    for (const target of partitionsWhere(current.image, ({ isr }) => isr.includes(broker.id))) {
      const { leader, isr } = registrationAt(target)
      const change = planRelease(current, target, broker.id, reportOf)
      // Followers in the ISR confirm a coordinator's reads. Without any, it must first stop serving them itself.
      const isReady =
        change !== undefined &&
        (leader !== broker.id ||
          (unreplicated?.has(partitionKey(change)) === false &&
            (isr.some((id) => id === change.leader) || report?.isTransferring === true)))
      if (isReady) draft.add([change])
      else isWaiting ||= leader === broker.id && registrationAt(target).replicas.length > 1
    }
  }
  return decided(draft.records(), { isWaiting })
}

/** Takes one partition's leadership and ISR membership from a demoted broker, as far as healthier replicas allow. */
function planRelease(
  view: ClusterView,
  target: ImagePartition,
  id: NodeId,
  reportOf: (broker: BrokerRegistration) => HealthReport | undefined,
): PartitionChangeRecord | undefined {
  const { image } = view
  const partition = registrationAt(target)
  const { isr, leader, replicas } = partition
  const minIsr = minInsyncReplicas(image, {
    name: target.topic.name,
    replicaCount: originalReplicas(partition).length,
  })
  const severityOf = (replica: NodeId): number => {
    const broker = image.brokers.get(replica)
    const report = broker?.demotion && reportOf(broker)
    const directoryId = partition.directories[replicas.indexOf(replica)]
    // Without a report, as after a controller failover, a replica neither loses a place nor takes one on a guess.
    const isIntact =
      report === undefined
        ? replica === id
        : report.intactDirectoryIds?.some((each) => each === directoryId) === true
    return replicaSeverity(brokerSeverity(image, replica), isIntact)
  }
  const severity = severityOf(id)
  const healthier = replicas.filter(
    (each) => severityOf(each) < severity && isEligible(image, partition, each),
  )
  const memberCount = isr.filter((each) => healthier.includes(each)).length
  if (memberCount >= membersToReplace(severity, minIsr))
    return planChange(view, target, { leaving: id, severityOf })
  if (leader !== id) return undefined
  if (memberCount > 0) return planChange(view, target, { replacesLeader: true, severityOf })
  // A leader behind a slow link may have removed all of its followers, which are then in the ELR.
  if (isr.length >= minIsr || healthier.length < minIsr) return undefined
  const change = planChange(view, target, { leaving: id, severityOf })
  return change?.isUnclean !== true && healthier.some((each) => each === change?.leader)
    ? change
    : undefined
}
