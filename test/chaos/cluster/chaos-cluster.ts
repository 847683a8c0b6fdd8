/**
 * The interface through which faults control the cluster under test, implemented with containers and with plain
 * processes. Each operation resolves once it has taken effect.
 */
import { type Build } from '../../rolling/releases.ts'
import { type FaultKind } from '../plan.ts'
import { type ClusterSecurity } from './security.ts'
import { type Network } from './network.ts'
import { type ChaosStore } from './object-store.ts'
import { type DiskFault } from '../../processes/faulty-disk.ts'

export interface ClusterNode {
  readonly id: number
  readonly isBroker: boolean
  readonly isController: boolean
}

/** The state of a node's process. `incarnation` is unique among the run's processes, and empty if the node is down. */
export interface NodeStatus {
  readonly incarnation: string
  readonly state: 'running' | 'frozen' | 'gone'
}

export interface ChaosCluster {
  readonly nodes: readonly ClusterNode[]
  /** The bootstrap addresses for clients in this process. */
  readonly bootstrap: string
  readonly network: Network
  /** Undefined if the cluster runs without TLS, authentication and ACLs. */
  readonly security: ClusterSecurity | undefined
  readonly status: (id: number) => Promise<NodeStatus>
  /** Sends SIGKILL. */
  readonly kill: (id: number) => Promise<void>
  /** Sends SIGTERM and waits for the process to exit. */
  readonly stop: (id: number) => Promise<void>
  /** Starts a stopped node. Resolves when its process is running, which may be long before the node is ready. */
  readonly start: (id: number) => Promise<void>
  /** Selects the version for the node's next start: the last release or this checkout. */
  readonly setVersion: (id: number, version: 'released' | 'this') => Promise<void>
  /** Suspends a node with SIGSTOP or with the cgroup freezer. */
  readonly freeze: (id: number, method: 'signal' | 'freezer') => Promise<void>
  readonly thaw: (id: number) => Promise<void>
  /** Deletes the data directories of a stopped broker and formats new ones. */
  readonly wipe: (id: number) => Promise<void>
  /** Flips a bit of the record that contains `marker`. Resolves with false if no segment file of the broker has it. */
  readonly flipBit: (id: number, marker: string) => Promise<boolean>
  /** Fills a node's disk. Resolves with a function that frees the space. */
  readonly fillDisk: (id: number) => Promise<() => Promise<void>>
  /** Degrades a node's disk. Resolves with a function that repairs it, and counts the affected calls. */
  readonly degradeDisk: (id: number, fault: DiskFault) => Promise<() => Promise<number>>
  /** Sets the offset of a node's wall clock. */
  readonly setClock: (id: number, aheadMs: number) => Promise<void>
  /** The `host:port` of a node's HTTP listener. */
  readonly httpAddress: (id: number) => string
  /** The total time that the cluster has waited for a CPU, which is significant on a busy host. */
  readonly starvedMs: () => Promise<number>
  /** Saves the recent logs of all nodes to a directory, after a failure. */
  readonly saveLogs: (directory: string) => Promise<void>
  /** Closes the proxies. The janitor removes everything else. */
  readonly close: () => Promise<void>
}

export interface ClusterOptions {
  /** A name that is unique among all runs. */
  readonly name: string
  readonly brokerCount: number
  readonly isSplit: boolean
  readonly hasProxies: boolean
  /** The planned faults. They determine whether nodes need a small disk, an adjustable clock or security settings. */
  readonly kinds: ReadonlySet<FaultKind>
  /** The object store that all nodes use, if the run has one. */
  readonly store: ChaosStore | undefined
  /** The build of the last release, if the plan includes an upgrade. */
  readonly released: Build | undefined
}

/**
 * Lists a cluster's nodes. Brokers are numbered from 1. The controllers are either the first three brokers or three
 * dedicated nodes numbered after the brokers.
 */
export function nodesOf({
  brokerCount,
  isSplit,
}: Pick<ClusterOptions, 'brokerCount' | 'isSplit'>): readonly ClusterNode[] {
  const controllerCount = 3
  const nodeCount = brokerCount + (isSplit ? controllerCount : 0)
  return Array.from({ length: nodeCount }, (_, index) => ({
    id: index + 1,
    isBroker: index < brokerCount,
    isController: isSplit ? index >= brokerCount : index < controllerCount,
  }))
}

/** Whether a fault needs the preloaded library of `faulty-disk.ts`. */
export function degradesDisk(kind: FaultKind): boolean {
  return kind === 'hung-disk' || kind === 'slow-disk'
}

/** A run with corruption has no tail cache, which would hide it until long after the run. */
export function settingsFor(kinds: ReadonlySet<FaultKind>): Readonly<Record<string, string>> {
  return kinds.has('corruption') ? { 'log.tail.cache.bytes': '0' } : {}
}

/** Settings of every node, scaled down for a test. All others keep their defaults. */
export const nodeSettings: Readonly<Record<string, string>> = {
  'log.dir.reserve.bytes': String(16 << 20),
  'log.dir.ballast.bytes': String(4 << 20),
  'log.segment.bytes': String(8 << 20),
  'broker.session.timeout.ms': '6000',
  'group.consumer.session.timeout.ms': '8000',
  'group.consumer.heartbeat.interval.ms': '1000',
  'offsets.topic.num.partitions': '5',
  'transaction.state.log.num.partitions': '5',
  // Ensures several metadata snapshots in each run.
  'metadata.log.max.record.bytes.between.snapshots': '20000',
  'metadata.max.retention.bytes': '20000',
}
