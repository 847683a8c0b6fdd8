/**
 * A test fixture that runs quorum nodes on simulated hosts, with the real storage engine and driver and a simulated
 * network.
 */
import { ClusterClock } from '../../../../src/cluster/clock/cluster-clock.ts'
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { clusterId, directoryId, nodeId, offset } from '../../../../src/base/id.ts'
import { type Endpoint } from '../../../../src/protocol/core/api/endpoint.ts'
import { apisHandledBy } from '../../../../src/protocol/core/api/apis.ts'
import { type SnapshotId } from '../../../../src/protocol/core/api/quorum.ts'
import { type Settings } from '../../../../src/config/settings.ts'
import {
  metadataPartition,
  metadataTopicId,
} from '../../../../src/cluster/raft/core/metadata-topic.ts'
import {
  forEachBatch,
  isControl,
  nextOffset,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { readRecords } from '../../../../src/protocol/core/record/batch-reader.ts'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { writeAt } from '../../../../src/ports/file-store.ts'
import { type Ports } from '../../../../src/ports/ports.ts'
import { formatMetadataLog } from '../../../../src/cluster/raft/format-metadata-log.ts'
import { Quorum } from '../../../../src/cluster/raft/raft-driver.ts'
import { SnapshotFiles } from '../../../../src/cluster/raft/snapshot-files.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { ElectionStore } from '../../../../src/log/storage/election-store.ts'
import { LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import { metadataStorageSettings } from '../../../../src/log/storage/storage-settings.ts'
import { simCompressor } from '../../../../src/testkit/sim/runtime/sim-compressor.ts'
import { SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { SimNetwork } from '../../../../src/testkit/sim/network/sim-network.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { idOf, settingsWith } from '../../../golden/controller/controller-harness.ts'

const cluster = clusterId(idOf('cluster'))
const path = '/metadata'

/** One host, and its quorum node while that is running. */
export interface FixtureNode {
  readonly id: number
  /** Whether the node is in the initial voter set. */
  readonly isVoter: boolean
  /** Whether the node is a voter or can become one. */
  readonly isController: boolean
  readonly machine: SimMachine
  quorum: Quorum | undefined
  log: PartitionLog | undefined
  snapshots: SnapshotFiles | undefined
  files: Ports['files'] | undefined
  failure: unknown
}

/** Nodes are numbered in this order: voters, spare controllers, broker-only observers. */
export class QuorumFixture {
  readonly sim: SimScheduler
  readonly network: SimNetwork
  readonly nodes: readonly FixtureNode[]
  readonly defects: unknown[] = []
  /** The number of requests served so far, by API. */
  readonly served = new Map<string, number>()
  readonly #settings: Settings
  readonly #outside: SimMachine

  constructor(shape: {
    readonly voters: number
    readonly spares?: number
    readonly observers?: number
    /** The node IDs of the bootstrap servers. Default: all voters. */
    readonly bootstrap?: readonly number[]
    readonly seed?: number
  }) {
    this.sim = new SimScheduler({ seed: shape.seed ?? 1, host: openSimHost() })
    this.network = new SimNetwork(
      this.sim,
      (_, cause) => this.defects.push(cause),
      ({ api }) => this.served.set(api, (this.served.get(api) ?? 0) + 1),
    )
    this.#outside = new SimMachine(this.sim, 'outside')
    const controllerCount = shape.voters + (shape.spares ?? 0)
    const count = controllerCount + (shape.observers ?? 0)
    this.nodes = Array.from({ length: count }, (_, index) => ({
      id: index + 1,
      isVoter: index < shape.voters,
      isController: index < controllerCount,
      machine: new SimMachine(this.sim, `node-${index + 1}`),
      quorum: undefined,
      log: undefined,
      snapshots: undefined,
      files: undefined,
      failure: undefined,
    }))
    const voters = this.nodes.filter((node) => node.isVoter).map(({ id }) => id)
    const servers = (shape.bootstrap ?? voters).map((id) => `node-${id}:7093`)
    // Tests stop a leader before its followers have caught up. `node/disk-rollback.test.ts` covers the wait that follows.
    this.#settings = settingsWith({
      'controller.quorum.bootstrap.servers': servers,
      'controller.quorum.restart.wait.ms': '0',
    })
  }

  /** Formats and starts all nodes, then runs `work` inside the simulation. */
  async run(work: () => Promise<void>): Promise<void> {
    await this.sim.run(
      async () => {
        for (const node of this.nodes) await this.#format(node)
        for (const node of this.nodes) await this.start(node)
        await work()
      },
      { virtualMsMax: 120_000 },
    )
    if (this.defects.length > 0) throw present(this.defects[0], 'the first defect')
  }

  /** Starts a node's process. */
  async start(node: FixtureNode): Promise<void> {
    const ports = this.#portsOf(node)
    const identity = { clusterId: cluster, nodeId: nodeId(node.id) }
    const directory = await LogDirectory.open({
      ports,
      path,
      markEachGroup: true,
      ...identity,
      settings: metadataStorageSettings(this.#settings),
    })
    const log = present(directory.find(metadataTopicId, metadataPartition), 'the metadata log')
    const election = await ElectionStore.open({ files: ports.files, path: `${path}/election` })
    const snapshots = await SnapshotFiles.open(ports, path)
    node.failure = undefined
    const quorum = await Quorum.open({
      ports,
      clocks: new ClusterClock({ ...ports, machine: nodeId(0), isOnlyHost: () => true }),
      log,
      snapshots,
      election,
      directory,
      settings: this.#settings,
      identity: { ...identity, directoryId: directory.directoryId },
      controllerListener: node.isController ? endpointOf(node) : undefined,
      onFailure: (cause) => {
        node.failure = cause
      },
    })
    node.quorum = quorum
    node.log = log
    node.snapshots = snapshots
    node.files = ports.files
    if (!node.isController) return
    await ports.listeners.listen({
      endpoint: endpointOf(node),
      ...identity,
      apis: apisHandledBy('voter', 'quorum-leader'),
      handler: { handle: async (api, request) => quorum.handle(api as never, request as never) },
    })
  }

  /** Kills a node's process like `kill -9`, or cuts the power to its host. */
  stop(node: FixtureNode, mode: 'kill' | 'power-loss' = 'kill'): void {
    node.quorum = undefined
    if (mode === 'kill') {
      node.machine.kill()
      return
    }
    this.network.powerOff(node.machine.name)
    node.machine.powerOff()
  }

  /** Flips a bit in the middle of a running node's snapshot. */
  async corruptSnapshot(node: FixtureNode, id: SnapshotId): Promise<void> {
    const name = present(node.snapshots, 'the snapshots').pathOf(id)
    const file = await present(node.files, 'the files').open(name, { mode: 'write' })
    const at = Math.floor((await file.size()) / 2)
    const [byte = 0] = await file.read(at, 1)
    await writeAt(file, at, [Uint8Array.of(byte ^ 1)])
    await file.sync()
    await file.close()
  }

  /** Advances virtual time. */
  async sleep(ms: number): Promise<void> {
    await sleep(this.#clock(), ms)
  }

  /** Waits until a condition holds, and returns how long that took. */
  async until(holds: () => boolean, limitMs = 20_000): Promise<number> {
    const fromMs = this.sim.nowMs()
    while (!holds()) {
      if (this.sim.nowMs() - fromMs > limitMs) throw new Error(`not within ${limitMs} ms`)
      await this.sleep(1)
    }
    return this.sim.nowMs() - fromMs
  }

  /** The leader, once its LeaderChange record is committed. */
  active(): FixtureNode | undefined {
    return this.nodes.find((node) => node.quorum?.activeSince() !== undefined)
  }

  /** Waits for an active leader. */
  async elected(): Promise<FixtureNode> {
    await this.until(() => this.active() !== undefined)
    return present(this.active(), 'the active node')
  }

  /** Proposes one record on the active leader. */
  propose(text: string): ReturnType<Quorum['propose']> {
    const quorum = present(this.active()?.quorum, 'the active quorum node')
    return quorum.propose({ epoch: quorum.leadership().epoch, records: [utf8(text)] })
  }

  /** The records that a node knows to be committed. */
  async committedAt(node: FixtureNode): Promise<readonly string[]> {
    const quorum = present(node.quorum, `node ${node.id}`)
    const found: string[] = []
    for (let from = offset(0); from < quorum.highWatermark();) {
      const slices = await quorum.committed.read(from)
      for (const slice of slices) {
        forEachBatch(slice, (at) => {
          from = nextOffset(slice, at)
        })
        found.push(...textsIn(slice))
      }
    }
    return found
  }

  /**
   * Waits until all running nodes have committed the leader's whole log, checks that they agree, and returns the
   * records.
   */
  async converged(): Promise<readonly string[]> {
    const running = this.nodes.filter((node) => node.quorum !== undefined)
    const upTo = (): number => this.active()?.log?.endOffset() ?? Infinity
    await this.until(() => running.every((node) => node.quorum?.highWatermark() === upTo()))
    const all = await Promise.all(running.map(async (node) => this.committedAt(node)))
    const [first = []] = all
    if (all.some((texts) => texts.join() !== first.join())) throw new Error('the nodes disagree')
    return first
  }

  #clock(): Ports['clock'] {
    const running = this.#outside.process()
    if (running === undefined) this.#outsideClock = this.#outside.start().ports.clock
    return present(this.#outsideClock, 'the outside clock')
  }

  #outsideClock: Ports['clock'] | undefined

  #portsOf({ machine }: FixtureNode): Ports {
    const { process, ports } = machine.start()
    return { ...ports, ...this.network.portsOf(machine.name, process), compressor: simCompressor() }
  }

  async #format(node: FixtureNode): Promise<void> {
    const { ports } = node.machine.start()
    const identity = { clusterId: cluster, nodeId: nodeId(node.id) }
    const own = directoryId(idOf(`node${node.id}`))
    await LogDirectory.format({ ...ports, path, ...identity, directoryId: own })
    const directory = await LogDirectory.open({
      ports,
      path,
      markEachGroup: true,
      ...identity,
      settings: metadataStorageSettings(this.#settings),
    })
    const log = await directory.createLog({
      topicId: metadataTopicId,
      partition: metadataPartition,
      policy: sizeOnlyPolicy('ack', 1 << 30),
    })
    const voters = this.nodes
      .filter((one) => one.isVoter)
      .map((one) => ({
        nodeId: nodeId(one.id),
        directoryId: directoryId(idOf(`node${one.id}`)),
        endpoints: [endpointOf(one)],
      }))
    if (node.isVoter) await formatMetadataLog(log, voters)
    await directory.close()
    node.machine.kill()
  }
}

function endpointOf(node: { readonly id: number }): Endpoint {
  return { listener: 'CONTROLLER', host: `node-${node.id}`, port: 7093 }
}

function textsIn(bytes: Uint8Array): readonly string[] {
  const found: string[] = []
  forEachBatch(bytes, (at) => {
    if (isControl(bytes, at)) return
    for (const view of readRecords(bytes, at)) {
      found.push(String.fromCharCode(...(view.value() ?? [])))
    }
  })
  return found
}
