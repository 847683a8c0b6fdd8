/**
 * A test harness that runs the controller without a quorum: each decision is replayed immediately, as if committed. IDs
 * are derived from short strings, so that golden output is readable.
 */
import {
  topicId,
  directoryId,
  clusterId,
  epoch,
  incarnationId,
  nodeId,
  partitionIndex,
  brokerEpoch,
  offset,
  type NodeId,
  type Offset,
} from '../../../src/base/id.ts'
import { type MovedReplica } from '../../../src/protocol/core/api/broker-heartbeat.ts'
import { type ControllerReplica } from '../../../src/cluster/controller/core/soft-state.ts'
import { type UncleanLog } from '../../../src/protocol/core/api/register-broker.ts'
import { type Apis } from '../../../src/protocol/core/api/apis.ts'
import { type Outcome } from '../../../src/protocol/core/api/error-code.ts'
import { settings, type Settings } from '../../../src/config/settings.ts'
import { Controller } from '../../../src/cluster/controller/core/controller.ts'
import { type ControllerApi } from '../../../src/cluster/controller/core/controller-feature.ts'
import { type Decision } from '../../../src/cluster/controller/core/decision.ts'
import { type LogReports } from '../../../src/cluster/controller/core/election/log-reports.ts'
import { emptyImage } from '../../../src/cluster/metadata/core/image/empty.ts'
import {
  type FeatureLevels,
  type MetadataImage,
  type PartitionRegistration,
} from '../../../src/cluster/metadata/core/image/image.ts'
import { type MetadataRecord } from '../../../src/cluster/metadata/core/records/record.ts'
import { supportedFeatures } from '../../../src/cluster/metadata/core/features.ts'
import { nodeFeatures } from '../../../src/features/node.ts'

/** The default settings, with overrides. */
export function settingsWith(changes: Partial<Settings> = {}): Settings {
  const defaults = Object.entries(settings).map(([key, setting]) => [key, setting.default])
  return { ...(Object.fromEntries(defaults) as Settings), ...changes }
}

/** A valid UUID string that contains `text`. */
export function idOf(text: string): string {
  return `${'A'.repeat(21 - text.length)}${text}A`
}

export interface Registration {
  readonly incarnation?: string
  readonly directories?: readonly string[]
  readonly hasUnopenedDirectory?: boolean
  readonly rack?: string
  readonly machine?: number
  readonly uncleanLogs?: readonly UncleanLog[]
  readonly mayMissLogs?: boolean
  readonly features?: readonly FeatureLevels[]
}

export class ControllerHarness {
  readonly alive = new Set<NodeId>()
  readonly unstable = new Set<NodeId>()
  /** The incarnations that the controller remembers as registered. */
  readonly remembered = new Set<string>()
  controllers: readonly ControllerReplica[] = []
  readonly #controller: Controller
  readonly #incarnations = new Map<number, number>()
  #records: readonly MetadataRecord[] = []
  #topicCount = 0

  constructor(changes: Partial<Settings> = {}, logReports?: LogReports) {
    this.#controller = new Controller({
      image: emptyImage,
      features: nodeFeatures.flatMap(({ controller }) => controller ?? []),
      nodeConfig: { nodeId: 1, settings: settingsWith(changes) },
      context: {
        clusterId: clusterId(idOf('cluster')),
        isAlive: (id) => this.alive.has(id),
        wasRegistered: (_, incarnation) => this.remembered.has(incarnation),
        appliedOffsetOf: () => this.image().offset,
        isStable: (id) => !this.unstable.has(id),
        newTopicId: () => topicId(idOf(`topic${++this.#topicCount}`)),
        controllers: () => this.controllers,
        ...(logReports && { logReports }),
      },
    })
    this.perform(this.#controller.decideBootstrap([]))
  }

  image(): MetadataImage {
    return this.#controller.image()
  }

  /** The records of the latest decision. */
  records(): readonly MetadataRecord[] {
    return this.#records
  }

  /** Replays a decision and returns its response. */
  perform<T>(decision: Decision<T>): Outcome<T> {
    this.#records = []
    if (!decision.ok) return decision
    const at = this.image().offset
    this.#records = decision.records
    this.#controller.replay(decision.records, { offset: at, epoch: epoch(1) })
    return { ok: true, value: decision.reply(at) }
  }

  /** Decides and replays a request. */
  request<A extends ControllerApi>(
    api: A,
    request: Apis[A]['request'],
  ): Outcome<Apis[A]['response']> {
    return this.perform(this.#controller.decide(api, request))
  }

  /** Registers a new incarnation of a broker. */
  register(id: number, options: Registration = {}): Outcome<{ readonly brokerEpoch: number }> {
    const count = (this.#incarnations.get(id) ?? 0) + 1
    this.#incarnations.set(id, count)
    return this.request('register-broker', {
      brokerId: nodeId(id),
      clusterId: clusterId(idOf('cluster')),
      incarnationId: incarnationId(idOf(options.incarnation ?? `life${id}x${count}`)),
      endpoints: [{ listener: 'CLIENT', host: 'localhost', port: 7000 + id }],
      ...(options.rack !== undefined && { rack: options.rack }),
      ...(options.machine !== undefined && { machine: nodeId(options.machine) }),
      features: options.features ?? supportedFeatures,
      directories: (options.directories ?? [`dir${id}`]).map((name, index) => {
        const uncleanLogs = index === 0 ? (options.uncleanLogs ?? []) : []
        const wasClean = uncleanLogs.length === 0
        const mayMissLogs = options.mayMissLogs ?? false
        return { directoryId: directoryId(idOf(name)), wasClean, uncleanLogs, mayMissLogs }
      }),
      hasUnopenedDirectory: options.hasUnopenedDirectory ?? false,
    })
  }

  /** Sends a heartbeat from the current registration. The broker is caught up unless `applied` says otherwise. */
  heartbeat(
    id: number,
    intent: {
      readonly fence?: boolean
      readonly shutdown?: boolean
      readonly applied?: Offset
      readonly offline?: readonly string[]
      readonly moved?: readonly MovedReplica[]
    } = {},
  ): Outcome<Apis['broker-heartbeat']['response']> {
    return this.request('broker-heartbeat', {
      brokerId: nodeId(id),
      brokerEpoch: this.image().brokers.get(nodeId(id))?.epoch ?? brokerEpoch(0),
      metadataOffset: intent.applied ?? this.image().offset,
      wantsFence: intent.fence === true,
      wantsShutdown: intent.shutdown === true,
      waitMsMax: 0,
      offlineDirectoryIds: (intent.offline ?? []).map((name) => directoryId(idOf(name))),
      movedReplicas: intent.moved ?? [],
      leaderless: { logs: [] },
    })
  }

  /** Registers and unfences brokers. */
  startBrokers(...ids: readonly number[]): void {
    for (const id of ids) {
      this.register(id)
      this.heartbeat(id)
      this.alive.add(nodeId(id))
    }
  }

  /** Fences a broker as if its session had expired. */
  fence(id: number): Outcome<{ readonly isFenced: boolean }> {
    const broker = this.image().brokers.get(nodeId(id))
    this.alive.delete(nodeId(id))
    const silent = { brokerId: nodeId(id), brokerEpoch: broker?.epoch ?? brokerEpoch(0) }
    return this.perform(this.#controller.decideFence(silent))
  }

  /** Runs one step of automatic preferred leader election. */
  rebalance(): Outcome<{ readonly movedCount: number; readonly waitingCount: number }> {
    return this.perform(this.#controller.decideRebalance())
  }

  /** Adds missing replicas to internal topics. */
  addReplicas(): Outcome<{ readonly addedCount: number; readonly isWaiting: boolean }> {
    return this.perform(this.#controller.decideAddReplicas())
  }

  create(
    name: string,
    options: {
      readonly partitions?: number
      readonly replication?: number
      readonly assignments?: readonly (readonly number[])[]
      readonly configs?: Readonly<Record<string, string>>
    } = {},
  ): Outcome<Apis['create-topics']['response']> {
    const { partitions, replication, assignments, configs } = options
    return this.request('create-topics', {
      validateOnly: false,
      topics: [
        {
          name,
          ...(partitions !== undefined && { partitionCount: partitions }),
          ...(replication !== undefined && { replicationFactor: replication }),
          ...(assignments !== undefined && {
            assignments: assignments.map((ids) => ids.map(nodeId)),
          }),
          configs: configs ?? {},
        },
      ],
    })
  }

  /** Sends AlterPartition as the partition's leader, to change the ISR or to resign. */
  alterIsr(
    topic: string,
    partition: number,
    intent: {
      readonly isr?: readonly number[]
      readonly resigns?: boolean
      readonly hasAll?: true
      /** Whether the leader has verified the target replicas of a reassignment. Defaults to true. */
      readonly isVerified?: boolean
    },
  ): Outcome<Apis['alter-partition']['response']> {
    const current = this.partition(topic, partition)
    const leader = current.leader ?? nodeId(0)
    const epochOf = (id: NodeId): Offset => offset(this.image().brokers.get(id)?.epoch ?? 0)
    return this.request('alter-partition', {
      brokerId: leader,
      brokerEpoch: brokerEpoch(epochOf(leader)),
      partitions: [
        {
          topicId: this.image().topicIds.get(topic) ?? topicId(idOf('none')),
          partition: partitionIndex(partition),
          leaderEpoch: current.leaderEpoch,
          partitionEpoch: current.partitionEpoch,
          newIsr: (intent.isr ?? []).map((id) => ({
            brokerId: nodeId(id),
            brokerEpoch: brokerEpoch(epochOf(nodeId(id))),
          })),
          resigns: intent.resigns === true,
          ...(intent.hasAll && { hasAll: true }),
          ...(intent.isVerified !== false && { isVerified: true }),
        },
      ],
    })
  }

  /** Reassigns a partition. Without `replicas`, cancels its reassignment. */
  reassign(
    topic: string,
    partition: number,
    replicas?: readonly number[],
  ): Outcome<Apis['alter-reassignments']['response']> {
    const intent = { topic, partition: partitionIndex(partition) }
    const target = replicas === undefined ? {} : { replicas: replicas.map(nodeId) }
    return this.request('alter-reassignments', { partitions: [{ ...intent, ...target }] })
  }

  /** Sets or deletes one config. */
  configure(
    resource: Apis['alter-configs']['request']['resources'][number]['resource'],
    key: string,
    value?: string,
  ): Outcome<Apis['alter-configs']['response']> {
    return this.request('alter-configs', {
      validateOnly: false,
      resources: [{ resource, changes: [{ key, ...(value !== undefined && { value }) }] }],
    })
  }

  partition(topic: string, partition: number): PartitionRegistration {
    const id = this.image().topicIds.get(topic)
    const found = id === undefined ? undefined : this.image().topics.get(id)?.partitions[partition]
    if (found === undefined) throw new Error(`no partition ${topic}-${partition}`)
    return found
  }
}
