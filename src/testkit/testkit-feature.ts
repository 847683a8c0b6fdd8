/** What a feature adds to a `TestCluster`, beyond its simulated ports. `features/testkit.ts` lists the features. */
import { type Client } from '../app/sdk/client.ts'
import { type Clock } from '../ports/clock.ts'
import { type Ports } from '../ports/ports.ts'
import { type ClusterPlan, type FeatureSettings } from './cluster-plan.ts'
import { type SimProcess } from './sim/runtime/sim-process.ts'
import { type Timeline } from './sim/runtime/timeline.ts'
import { type ClusterNode, type SimCluster } from './sim/sim-cluster.ts'

export interface TestkitFeature {
  readonly settings?: FeatureSettings
  /** Called before a cluster starts. It loads what the nodes need, because virtual time cannot wait for an import. */
  readonly open?: (plan: ClusterPlan) => OpenFeature | Promise<OpenFeature>
}

/** A feature's part of one test cluster. */
export interface OpenFeature {
  /** Replaces simulated ports of a node's new process. */
  readonly portsOf?: (node: ClusterNode, process: SimProcess, ports: Ports) => Partial<Ports>
  /** Returns the public methods that the feature declares on `TestCluster`. */
  readonly methodsOf?: (cluster: ClusterInternals) => object
  /** Whether `advance` must simulate idle time too. */
  readonly preventsSkips?: boolean
  /** Called once the nodes have stopped. */
  readonly close?: () => Promise<void>
}

/** What the methods of a feature are built on. */
export interface ClusterInternals {
  readonly simulated: SimCluster<Timeline>
  /** The clock of the cluster's clients. */
  readonly clock: Clock
  /** The cluster's wall-clock time. */
  readonly nowMs: () => number
  readonly client: () => Client
  /** Polls `missing` until it returns undefined. On timeout, its last result becomes the error message. */
  readonly until: (missing: () => Promise<string | undefined>, timeoutMs?: number) => Promise<void>
}
