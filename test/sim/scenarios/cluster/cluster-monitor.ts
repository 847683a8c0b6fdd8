/**
 * Inspects every node after every event, and every response that a node sends, and feeds the quorum and replication
 * checkers. For a dead node it reports the last known state, because the node's disk still counts.
 */
import { nodeId, offset } from '../../../../src/base/id.ts'
import { type VoteRequest, type VoteResponse } from '../../../../src/protocol/core/api/quorum.ts'
import {
  type RegisterBrokerRequest,
  type RegisterBrokerResponse,
} from '../../../../src/protocol/core/api/register-broker.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
} from '../../../../src/cluster/metadata/core/image/image.ts'
import { type VoterSet } from '../../../../src/cluster/raft/core/voter-set.ts'
import { type Leader } from '../../../../src/log/partitions/core/leader.ts'
import { type NodeInternals } from '../../../../src/node/node.ts'
import { type HostedPartition } from '../../../../src/log/partitions/hosted-partition.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { QuorumChecker, type QuorumView } from '../checker/quorum-checker.ts'
import { ReplicationChecker, type ReplicaView } from '../checker/replication-checker.ts'
import {
  type ClusterNode,
  hostOf,
  type SimCluster,
} from '../../../../src/testkit/sim/sim-cluster.ts'
import { type ServedRequest } from '../../../../src/testkit/sim/network/sim-connection.ts'
import { type Rollback } from './disk-rollback.ts'

interface Inspection {
  readonly node: ClusterNode['node']
  readonly incarnation: number
  readonly entryCount: number
}
/** An offset beyond the end of every log. */
const logEnd = offset(Number.MAX_SAFE_INTEGER)

export class ClusterMonitor {
  readonly #quorum: QuorumChecker
  readonly #replication: ReplicationChecker
  readonly #quorumViews = new Map<string, QuorumView>()
  readonly #replicaViews = new Map<string, ReplicaView>()
  readonly #halted = new Set<string>()
  readonly #incarnations = new Map<string, number>()
  readonly #quorumStarts = new Map<string, number>()
  readonly #registered = new Map<
    string,
    { readonly incarnation: number; readonly epochAtStart: number }
  >()
  /** Cached keys of `#replicaViews`. Rebuilding them after each event would take longer than all the comparisons. */
  readonly #keys = new WeakMap<HostedPartition, string>()
  /** By host: the node that was last inspected, and its process's entry count at that time. */
  readonly #inspections = new Map<string, Inspection>()
  #inspectedImage: MetadataImage | undefined
  readonly #voterNames = new WeakMap<VoterSet, readonly string[]>()
  #image: MetadataImage | undefined
  /** Whether anything has changed since the replication checker last ran. */
  #hasReplicaChanges = false

  constructor(violate: (violation: Violation) => void) {
    this.#quorum = new QuorumChecker(violate)
    this.#replication = new ReplicationChecker(violate, minIsrOf)
  }

  /** Returns the newest committed image that any node has had. */
  image(): MetadataImage | undefined {
    return this.#image
  }

  /** Returns the highest high watermark that the partition has reached. */
  highWatermarkOf(topic: string, partition: number): number {
    const id = this.#image?.topicIds.get(topic)
    return id === undefined ? 0 : this.#replication.highWatermarkOf(id, partition)
  }

  /** Returns a copy of the highest high watermarks so far, keyed by `${topicId}-${partition}`. */
  highWatermarks(): ReadonlyMap<string, number> {
    return this.#replication.highWatermarks()
  }

  /** Records that a deletion of records was acknowledged to a client. */
  deleted(topic: string, partition: number, before: number): void {
    const id = this.#image?.topicIds.get(topic)
    if (id === undefined) return
    this.#replication.deleted(id, partition, before)
    this.#hasReplicaChanges = true
  }

  /** Records an injected rollback of a stopped node. */
  rolledBack({ node, hasRecords, hasMetadata }: Rollback): void {
    if (hasRecords) this.#replication.rolledBack(node.planned.id)
    if (hasMetadata) this.#quorum.rolledBack(node.host)
  }

  /** Inspects all nodes and runs the checkers. Called after each event. */
  inspect(cluster: SimCluster): void {
    const imageBefore = this.#inspectedImage
    this.#inspectedImage = this.#image
    let hasChanged = false
    for (const node of cluster.nodes) {
      if (!this.#hasRun(node) && this.#image === imageBefore) continue
      this.#inspectNode(node, cluster.partsOf(node))
      hasChanged = true
    }
    if (!hasChanged) return
    this.#quorum.observe([...this.#quorumViews.values()])
    if (this.#image === undefined || !this.#hasReplicaChanges) return
    this.#replication.observe(this.#image, [...this.#replicaViews.values()])
    this.#hasReplicaChanges = false
  }

  /** Updates the newest image without running the checkers. */
  refreshImage(cluster: SimCluster): void {
    for (const node of cluster.nodes) this.#updateImage(cluster.partsOf(node)?.metadata.current())
  }

  /** Inspects a response that a node is about to send. */
  onResponse({ host, api, request, outcome }: ServedRequest): void {
    if (!outcome.ok) return
    const { value } = outcome
    const reportedEpoch = (value as Partial<VoteResponse>).leader?.epoch
    // A node whose disk has failed is about to stop, so the epochs that it reports are ignored.
    if (reportedEpoch !== undefined && !this.#halted.has(host)) {
      const incarnation = this.#incarnations.get(host) ?? 0
      this.#quorum.epochReported(host, incarnation, reportedEpoch)
    }
    if (api === 'vote') {
      const requested = request as VoteRequest
      const { isGranted } = value as VoteResponse
      const voter = `${host}/${requested.voter.directoryId}`
      if (isGranted && !requested.isPreVote)
        this.#quorum.voteGranted(voter, requested.epoch, String(requested.candidate.nodeId))
    }
    if (api === 'register-broker') {
      const { brokerId, directories } = request as RegisterBrokerRequest
      const partitions = directories.flatMap(({ uncleanLogs }) => uncleanLogs)
      const { brokerEpoch } = value as RegisterBrokerResponse
      if (partitions.length > 0)
        this.#replication.registeredUnclean({ brokerId, brokerEpoch, partitions })
    }
  }

  /** Whether the node has run code, started or stopped since the last inspection. */
  #hasRun({ host, machine, node, incarnation }: ClusterNode): boolean {
    const entryCount = machine.process()?.entryCount ?? 0
    const before = this.#inspections.get(host)
    const isSame = before?.node === node && before?.incarnation === incarnation
    if (isSame && before.entryCount === entryCount) return false
    this.#inspections.set(host, { node, incarnation, entryCount })
    return true
  }

  #inspectNode(node: ClusterNode, deps: NodeInternals | undefined): void {
    this.#incarnations.set(node.host, node.incarnation)
    const before = this.#quorumViews.get(node.host)
    if (deps === undefined) {
      if (before !== undefined) {
        const hasStarted = node.incarnation > before.incarnation
        const view = { ...before, isLeader: false, ...(hasStarted && { isOutdated: hasStarted }) }
        this.#quorumViews.set(node.host, view)
      }
      this.#forgetLeaders(node.planned.id)
      return
    }
    const isHalted = deps.quorum.failure() !== undefined
    if (isHalted) this.#halted.add(node.host)
    else if (this.#halted.delete(node.host))
      this.#quorumStarts.set(node.host, (this.#quorumStarts.get(node.host) ?? 0) + 1)
    if (!isHalted) this.#quorumViews.set(node.host, this.#quorumViewOf(node, deps))
    else if (before?.isLeader === true)
      this.#quorumViews.set(node.host, { ...before, isLeader: false })
    this.#updateImage(deps.metadata.current())
    if (!this.#isRegistered(node)) return
    for (const hosted of deps.hosted()) this.#inspectReplica(node.planned.id, hosted)
  }

  /** Most events leave most replicas unchanged. Their views are kept, so that the checker skips them. */
  #inspectReplica(node: number, hosted: HostedPartition): void {
    const { topicId, partition, log } = hosted
    const key = this.#keys.get(hosted) ?? `${topicId}-${partition}@${node}`
    this.#keys.set(hosted, key)
    const before = this.#replicaViews.get(key)
    const startOffset = log.startOffset()
    const durableOffset = log.durableOffset()
    const leader = leaderViewOf(hosted.state.leader())
    const isSame = before?.startOffset === startOffset && before.durableOffset === durableOffset
    if (isSame && isSameLeader(before.leader, leader)) return
    const view = { node, topicId, partition, startOffset, durableOffset }
    this.#replicaViews.set(key, leader === undefined ? view : { ...view, leader })
    this.#hasReplicaChanges = true
  }

  #updateImage(image: MetadataImage | undefined): void {
    if (image === undefined || image.offset <= (this.#image?.offset ?? -1)) return
    this.#image = image
    this.#hasReplicaChanges = true
  }

  /** A quorum restart within one process, after its disk was full, also counts as a new incarnation. */
  #quorumViewOf(node: ClusterNode, deps: NodeInternals): QuorumView {
    const { epoch, isLeader } = deps.quorum.leadership()
    const { metadataLog } = deps
    const highWatermark = deps.quorum.highWatermark()
    return {
      node: node.host,
      incarnation: node.incarnation + (this.#quorumStarts.get(node.host) ?? 0) / 1000,
      voters: [highWatermark, logEnd].map((end) => this.#namesOf(deps.quorum.votersAt(end))),
      epoch,
      isLeader,
      highWatermark,
      startOffset: metadataLog.startOffset(),
      endOffset: metadataLog.endOffset(),
      durableOffset: metadataLog.durableOffset(),
      epochs: metadataLog.epochs().entries(),
      image: deps.metadata.current(),
    }
  }

  #namesOf(voters: VoterSet): readonly string[] {
    const names = this.#voterNames.get(voters) ?? voters.voters.map((voter) => hostOf(voter.nodeId))
    this.#voterNames.set(voters, names)
    return names
  }

  /**
   * Whether the newest image contains the registration of the broker's current incarnation. Until it does, the image's
   * ISRs describe the previous incarnation: a broker that restarts with fewer records only reports that when it
   * registers.
   */
  #isRegistered(node: ClusterNode): boolean {
    const epoch = this.#image?.brokers.get(nodeId(node.planned.id))?.epoch ?? -1
    const before = this.#registered.get(node.host)
    if (before === undefined || before.incarnation !== node.incarnation)
      this.#registered.set(node.host, { incarnation: node.incarnation, epochAtStart: epoch })
    return epoch > (this.#registered.get(node.host)?.epochAtStart ?? epoch)
  }

  #forgetLeaders(node: number): void {
    for (const [key, view] of this.#replicaViews)
      if (view.node === node && view.leader !== undefined) {
        const { topicId, partition, startOffset, durableOffset } = view
        this.#replicaViews.set(key, { node, topicId, partition, startOffset, durableOffset })
        this.#hasReplicaChanges = true
      }
  }
}

function leaderViewOf(leader: Leader | undefined): ReplicaView['leader'] {
  if (leader === undefined) return undefined
  return {
    epoch: leader.registration().leaderEpoch,
    highWatermark: leader.highWatermark(),
    maximalIsr: leader.maximalIsr(),
  }
}

function isSameLeader(one: ReplicaView['leader'], other: ReplicaView['leader']): boolean {
  if (one === undefined || other === undefined) return one === other
  return (
    one.epoch === other.epoch &&
    one.highWatermark === other.highWatermark &&
    one.maximalIsr.length === other.maximalIsr.length &&
    one.maximalIsr.every((id, index) => id === other.maximalIsr[index])
  )
}

/**
 * Returns the cluster's `min.insync.replicas`. The default is 2 for three or more replicas, and otherwise 1. Replicas
 * that a reassignment is adding do not count.
 */
function minIsrOf(
  image: MetadataImage,
  { replicas, addingReplicas }: PartitionRegistration,
): number {
  const count = replicas.length - addingReplicas.length
  const requested = image.configs.get('cluster/')?.['min.insync.replicas']
  return requested === undefined ? (count >= 3 ? 2 : 1) : Math.min(Number(requested), count)
}
