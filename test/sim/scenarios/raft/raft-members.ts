/** Creates the nodes of a simulated quorum, and replaces a node's directory when its disk is lost. */
import { present } from '../../../../src/base/assert.ts'
import { clusterId, directoryId, nodeId, type NodeId } from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type Endpoint } from '../../../../src/protocol/core/api/endpoint.ts'
import { type ReplicaKey } from '../../../../src/protocol/core/api/quorum.ts'
import { VoterSet } from '../../../../src/cluster/raft/core/voter-set.ts'
import { RaftDisk } from './raft-disk.ts'
import { SimRaftNode, type NodeEnvironment } from './raft-node.ts'
import { type RaftPlan } from './raft-plan.ts'
import { bootstrapBatch } from './sim-batch.ts'

const cluster = clusterId('raftraftraftraftraftra')
const times = { fetchTimeoutMs: 1000, fetchWaitMsMax: 300, retryMs: 50, fetchBytesMax: 1 }

export class RaftMembers {
  /** The voter set with which every log starts. */
  readonly initialVoters: VoterSet
  readonly #random: Random
  readonly #world: NodeEnvironment
  readonly #electionTimeoutMs: number
  #nodes: readonly SimRaftNode[]
  #directoryCount = 0

  /** The first nodes are voters, followed by controllers that can become voters, and then brokers. */
  constructor(plan: RaftPlan, parts: { readonly random: Random; readonly world: NodeEnvironment }) {
    this.#random = parts.random
    this.#world = parts.world
    this.#electionTimeoutMs = plan.electionTimeoutMs
    const { voterCount, spareCount, observerCount } = plan
    const controllerCount = voterCount + spareCount
    const keys = Array.from({ length: controllerCount + observerCount }, (_, index) =>
      this.#newKey(nodeId(index + 1)),
    )
    this.initialVoters = new VoterSet(
      keys.slice(0, voterCount).map((key) => ({ ...key, endpoints: [endpointOf(key.nodeId)] })),
    )
    this.#nodes = keys.map((key, index) =>
      this.#createNode(key, {
        endpoint: index < controllerCount ? endpointOf(key.nodeId) : undefined,
        disk: new RaftDisk(index < voterCount ? [bootstrapBatch(this.initialVoters)] : []),
        priorIncarnations: 0,
      }),
    )
  }

  all(): readonly SimRaftNode[] {
    return this.#nodes
  }

  byId(id: NodeId): SimRaftNode | undefined {
    return this.#nodes.find((node) => node.key.nodeId === id)
  }

  /** Returns the nodes that are or can become voters. They are the bootstrap servers of all nodes. */
  controllers(): readonly SimRaftNode[] {
    return this.#nodes.filter((node) => node.isController)
  }

  /** Returns the members of a voter set whose directories are not lost. */
  voters({ voters }: VoterSet): readonly SimRaftNode[] {
    return voters.flatMap((key) => this.#nodes.filter((node) => isOf(node, key)))
  }

  /** Returns a node that considers itself the leader. */
  leader(): SimRaftNode | undefined {
    return this.#nodes.find((node) => node.raft()?.status().role === 'leader')
  }

  /** Replaces a stopped node, whose disk is lost, by one with an empty disk and a new directory ID. */
  replace(lost: SimRaftNode): SimRaftNode {
    const { nodeId: id } = lost.key
    const added = this.#createNode(this.#newKey(id), {
      endpoint: endpointOf(id),
      disk: new RaftDisk([]),
      priorIncarnations: lost.incarnation(),
    })
    this.#nodes = this.#nodes.map((node) => (node === lost ? added : node))
    return present(this.byId(id), 'the new node')
  }

  #newKey(id: NodeId): ReplicaKey {
    this.#directoryCount += 1
    return { nodeId: id, directoryId: directoryId(String(this.#directoryCount).padStart(22, '0')) }
  }

  #createNode(
    key: ReplicaKey,
    parts: {
      readonly endpoint: Endpoint | undefined
      readonly disk: RaftDisk
      readonly priorIncarnations: number
    },
  ): SimRaftNode {
    return new SimRaftNode(
      {
        key,
        clusterId: cluster,
        ...parts,
        times: { ...times, electionTimeoutMs: this.#electionTimeoutMs },
        random: this.#random.fork(`node ${Number(key.directoryId)}`),
      },
      this.#world,
    )
  }
}

function isOf(node: SimRaftNode, key: ReplicaKey): boolean {
  return node.key.nodeId === key.nodeId && node.key.directoryId === key.directoryId
}

function endpointOf(id: NodeId): Endpoint {
  return { listener: 'CONTROLLER', host: `node${id}`, port: 1 }
}
