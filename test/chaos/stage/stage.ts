/**
 * The cluster that a run of chaos breaks, as the faults see it: the same on containers and on plain
 * processes. Every act resolves when it has happened.
 */
import { type Build } from '../../rolling/releases.ts'
import { type FaultKind } from '../plan.ts'
import { type Lock } from './lock.ts'
import { type Network } from './network.ts'
import { type ChaosStore } from './object-store.ts'

/** One node of it. */
export interface StageNode {
  readonly id: number
  readonly isBroker: boolean
  readonly isController: boolean
}

/** The process of a node. `life` differs from that of every other process of the run; empty when nothing runs. */
export interface NodeLife {
  readonly life: string
  readonly state: 'running' | 'frozen' | 'gone'
}

/** The cluster under test. */
export interface Stage {
  readonly nodes: readonly StageNode[]
  /** For clients of this process. */
  readonly bootstrap: string
  readonly network: Network
  /** Absent: the cluster is open. */
  readonly lock: Lock | undefined
  readonly look: (id: number) => Promise<NodeLife>
  /** SIGKILL. */
  readonly kill: (id: number) => Promise<void>
  /** SIGTERM, and waits for the end. */
  readonly stop: (id: number) => Promise<void>
  /** Starts a node that is gone; resolves when its process runs, which may be long before it serves. */
  readonly start: (id: number) => Promise<void>
  /** The version with which a node starts from now on: that of the last release, or of the checkout. */
  readonly setVersion: (id: number, version: 'released' | 'this') => Promise<void>
  /** SIGSTOP, or all at once by the kernel's freezer. */
  readonly freeze: (id: number, how: 'signal' | 'freezer') => Promise<void>
  readonly thaw: (id: number) => Promise<void>
  /** Takes the records of a stopped broker away and formats new directories for them. */
  readonly wipe: (id: number) => Promise<void>
  /** Fills the disk of a node. Resolves with a function that frees it again. */
  readonly fillDisk: (id: number) => Promise<() => Promise<void>>
  /** Moves the wall clock of a node. */
  readonly setClock: (id: number, aheadMs: number) => Promise<void>
  /** Reads that clock, in ms since the Unix epoch. */
  readonly wallMs: (id: number) => Promise<number>
  /** How long the cluster has waited for a processor since the start: on a busy machine that is much. */
  readonly starvedMs: () => Promise<number>
  /** Writes the newest log lines of all nodes into a folder, after a failure. */
  readonly keepLogs: (folder: string) => Promise<void>
  /** Removes every trace. */
  readonly close: () => Promise<void>
}

export interface StageOptions {
  /** Unlike that of every other run. */
  readonly name: string
  readonly brokerCount: number
  readonly isSplit: boolean
  readonly hasProxies: boolean
  /** Some fault of the plan needs a small disk, a clock that can be set, or a lock. */
  readonly kinds: ReadonlySet<FaultKind>
  /** The object store of every node, where the run has one. */
  readonly store: ChaosStore | undefined
  /** The last release, where the plan has an upgrade. */
  readonly released: Build | undefined
}

/** The nodes of a cluster: brokers from 1 on; the controllers are its first three, or three of their own behind them. */
export function nodesOf({
  brokerCount,
  isSplit,
}: Pick<StageOptions, 'brokerCount' | 'isSplit'>): readonly StageNode[] {
  const controllerCount = 3
  const nodeCount = brokerCount + (isSplit ? controllerCount : 0)
  return Array.from({ length: nodeCount }, (_, index) => ({
    id: index + 1,
    isBroker: index < brokerCount,
    isController: isSplit ? index >= brokerCount : index < controllerCount,
  }))
}

/** Settings of every node: small enough for a test, else as they come. */
export const stageSettings: Readonly<Record<string, string>> = {
  'log.dir.reserve.bytes': String(16 << 20),
  'log.dir.ballast.bytes': String(4 << 20),
  'log.segment.bytes': String(8 << 20),
  'broker.session.timeout.ms': '6000',
  'group.consumer.session.timeout.ms': '8000',
  'group.consumer.heartbeat.interval.ms': '1000',
  'offsets.topic.num.partitions': '5',
  'transaction.state.log.num.partitions': '5',
  // Some snapshots of the metadata log in each run.
  'metadata.log.max.record.bytes.between.snapshots': '20000',
  'metadata.max.retention.bytes': '20000',
}
