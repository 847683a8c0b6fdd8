/**
 * Handles ElectLeaders requests (preferred and unclean), and the automatic leader rebalance that runs some time after a
 * broker returns. A preferred replica is elected only if it is in the ISR.
 */
import { present } from '../../../../base/assert.ts'
import { partitionIndex, type NodeId } from '../../../../base/id.ts'
import {
  type ElectLeadersRequest,
  type ElectLeadersResponse,
} from '../../../../protocol/core/api/cluster-admin.ts'
import { type ErrorCode } from '../../../../protocol/core/api/error-code.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
} from '../../../metadata/core/image/image.ts'
import { peersNotReaching, type ReachabilityReports } from '../cluster/reachability.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import {
  isEligible,
  registrationAt,
  type ImagePartition,
  isDemoted,
} from '../replication/eligibility.ts'
import { partitionsWhere } from '../replication/partitions.ts'
import { type ChangeIntent, planChange } from '../replication/plan-change.ts'
import { type SoftState } from '../soft-state.ts'
import { electionContextOf } from './election-context.ts'
import { electByComparison } from './election.ts'
import { candidatesOf, obstacleOf } from './unclean.ts'

type PartitionResult = ElectLeadersResponse['partitions'][number]

/** Limits the leader changes of one automatic step, to keep its batch small. */
const movedCountMax = 1000

/**
 * Elects leaders for the listed partitions. Without a list, covers every partition that needs the election: those not
 * led by their preferred replica or, for an unclean election, those without a leader.
 */
export function decideElectLeaders(
  view: ClusterView,
  request: ElectLeadersRequest,
): Decision<ElectLeadersResponse> {
  const isUnclean = request.isUnclean === true
  const isForced = request.isForced === true
  const designated = isUnclean ? request.replica : undefined
  const draft = new Draft(view)
  const hasDesiredLeader = ({ leader, replicas }: PartitionRegistration): boolean =>
    isUnclean ? leader !== undefined : leader === replicas[0]
  const requested =
    request.partitions ??
    partitionsWhere(view.image, (partition) => !hasDesiredLeader(partition)).map(
      ({ topic, partition }) => ({
        topic: topic.name,
        partition,
      }),
    )
  const targets: ImagePartition[] = []
  const partitions = requested.map((one): PartitionResult => {
    const id = view.image.topicIds.get(one.topic)
    const topic = id === undefined ? undefined : view.image.topics.get(id)
    const known = topic?.partitions[one.partition]
    if (topic === undefined || known === undefined)
      return failed(one, 'UNKNOWN_TOPIC_OR_PARTITION', 'There is no such partition.')
    if (designated === undefined && hasDesiredLeader(known)) {
      const message = isUnclean
        ? 'The partition already has a leader.'
        : 'The preferred replica is already the leader.'
      return failed(one, 'ELECTION_NOT_NEEDED', message)
    }
    const target = { topic, partition: partitionIndex(one.partition) }
    const obstacle = isUnclean ? describeObstacle(view, target, request) : undefined
    if (obstacle !== undefined) return failed(one, 'LEADER_NOT_AVAILABLE', obstacle)
    if (!isUnclean && !canElectPreferred(view.image, known)) {
      const state = isDemoted(view.image, preferredOf(target)) ? 'demoted' : 'not in the ISR'
      const message = `The preferred replica, broker ${preferredOf(target)}, is ${state}.`
      return failed(one, 'PREFERRED_LEADER_NOT_AVAILABLE', message)
    }
    targets.push(target)
    return { topic: one.topic, partition: one.partition }
  })
  electAll(
    draft,
    targets,
    isUnclean ? { mayBeUnclean: true, isForced, designated } : { wantsPreferred: true },
  )
  return decided(draft.records(), { partitions })
}

/** Explains why an unclean election cannot run now, or returns undefined if it can. */
function describeObstacle(
  view: ClusterView,
  target: ImagePartition,
  { isForced, replica }: ElectLeadersRequest,
): string | undefined {
  if (replica !== undefined)
    return isEligible(view.image, registrationAt(target), replica)
      ? undefined
      : `Broker ${replica} has no online replica of it. Start that broker, or choose another replica.`
  const election = electionContextOf(view, { target, partition: registrationAt(target) }, {})
  const candidates = candidatesOf(election)
  const isComparing = !election.isRecovering && electByComparison(election) === 'wait'
  const awaited = candidates.offline.length > 0 ? 'in-doubt' : 'pending'
  const obstacle = obstacleOf(candidates) ?? (isComparing ? awaited : undefined)
  const [offline, pending] = [candidates.offline.join(', '), candidates.pending.join(', ')]
  if (obstacle === 'offline') return `None of its replicas is online. Start broker ${offline}.`
  if (obstacle === undefined || isForced === true) return undefined
  if (obstacle === 'pending') return `Broker ${pending} has not reported its log yet. Try again.`
  if (obstacle === 'in-doubt')
    return `Its online replica may be an older copy, and electing it could erase records on broker ${offline}. Start that broker, or run: sluice elect unclean --topic ${target.topic.name} --force`
  return `Its best online replica is empty because it is new or its disk was replaced, and electing it would erase the log on broker ${offline}. Start that broker. If its disk is lost too, run: sluice elect unclean --topic ${target.topic.name} --force`
}

function failed(
  requested: Pick<PartitionResult, 'topic' | 'partition'>,
  code: ErrorCode,
  message: string,
): PartitionResult {
  return { topic: requested.topic, partition: requested.partition, error: { code, message } }
}

/** Runs one step of the automatic rebalance. `movedCount` is 0 once no leadership can be moved. */
export function decideRebalance(
  view: ClusterView,
  context: Pick<SoftState, 'isStable'> & ReachabilityReports,
): Decision<{ readonly movedCount: number; readonly waitingCount: number }> {
  const misplaced = notLedByPreferred(view.image)
  if (misplaced.length === 0) return decided([], { movedCount: 0, waitingCount: 0 })
  const counts = preferredCounts(view.image)
  const misplacedCounts = new Map<NodeId, number>()
  for (const id of misplaced.map(preferredOf))
    misplacedCounts.set(id, (misplacedCounts.get(id) ?? 0) + 1)
  const imbalanceMax = view.nodeConfig.settings['leader.imbalance.per.broker.percentage'] / 100
  const isImbalanced = (id: NodeId): boolean =>
    (misplacedCounts.get(id) ?? 0) / (counts.get(id) ?? 1) > imbalanceMax
  const imbalanced = new Set([...counts.keys()].filter(isImbalanced))
  const due = misplaced.filter((target) => imbalanced.has(preferredOf(target)))
  const isReady = (id: NodeId): boolean =>
    context.isStable(id) && peersNotReaching(view.image, id, context).length === 0
  const ready = new Set([...imbalanced].filter(isReady))
  const stable = due.filter((target) => ready.has(preferredOf(target)))
  const moved = stable.slice(0, movedCountMax)
  const draft = new Draft(view)
  electAll(draft, moved, { wantsPreferred: true })
  return decided(draft.records(), {
    movedCount: moved.length,
    waitingCount: due.length - moved.length,
  })
}

function preferredOf(target: ImagePartition): NodeId {
  return present(registrationAt(target).replicas[0], 'a preferred replica')
}

function preferredCounts(image: MetadataImage): ReadonlyMap<NodeId, number> {
  const counts = new Map<NodeId, number>()
  for (const { partitions } of image.topics.values()) {
    for (const { replicas } of partitions) {
      const [preferred] = replicas
      if (preferred !== undefined) counts.set(preferred, (counts.get(preferred) ?? 0) + 1)
    }
  }
  return counts
}

function notLedByPreferred(image: MetadataImage): readonly ImagePartition[] {
  return partitionsWhere(
    image,
    (partition) =>
      partition.leader !== partition.replicas[0] && canElectPreferred(image, partition),
  )
}

export function canElectPreferred(image: MetadataImage, partition: PartitionRegistration): boolean {
  const [preferred] = partition.replicas
  return (
    preferred !== undefined &&
    partition.isr.includes(preferred) &&
    !isDemoted(image, preferred) &&
    isEligible(image, partition, preferred)
  )
}

function electAll(draft: Draft, targets: readonly ImagePartition[], intent: ChangeIntent): void {
  const view = draft.view()
  const changes = targets.map((target) => planChange(view, target, intent))
  draft.add(changes.filter((change) => change !== undefined))
}
