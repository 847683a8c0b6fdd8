/**
 * A test fixture with a controller on one simulated host, and stub brokers that only listen and send heartbeats on
 * others.
 */
import {
  brokerEpoch,
  clusterId,
  directoryId,
  incarnationId,
  nodeId,
  type BrokerEpoch,
} from '../../../../src/base/id.ts'
import { type Apis } from '../../../../src/protocol/core/api/apis.ts'
import { type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import { type Settings } from '../../../../src/config/settings.ts'
import { type ControllerApi } from '../../../../src/cluster/controller/core/controller-feature.ts'
import { supportedFeatures } from '../../../../src/cluster/metadata/core/features.ts'
import { type PartitionRegistration } from '../../../../src/cluster/metadata/core/image/image.ts'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { ControllerRuntime } from '../../../../src/cluster/controller/controller-runtime.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { MetadataPublisher } from '../../../../src/cluster/raft/metadata-publisher.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { SimNetwork } from '../../../../src/testkit/sim/network/sim-network.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { idOf, settingsWith } from '../../../golden/controller/controller-harness.ts'
import { InMemoryLog } from './in-memory-log.ts'
import { nodeFeatures } from '../../../../src/features/node.ts'

const host = openSimHost()
const cluster = clusterId(idOf('cluster'))

export class ControllerFixture {
  readonly sim: SimScheduler
  readonly network: SimNetwork
  readonly machine: SimMachine
  readonly log: InMemoryLog
  readonly metadata = new MetadataPublisher()
  readonly controller: ControllerRuntime
  readonly clock: Clock
  readonly failures: unknown[] = []

  constructor(changes: Partial<Settings> = {}) {
    this.sim = new SimScheduler({ seed: 1, host })
    this.network = new SimNetwork(this.sim, (_, cause) => this.failures.push(cause))
    this.machine = new SimMachine(this.sim, 'controller')
    const { ports, process } = this.machine.start()
    this.clock = ports.clock
    this.log = new InMemoryLog(ports.clock, this.metadata)
    this.controller = new ControllerRuntime({
      features: nodeFeatures.flatMap(({ controller }) => controller ?? []),
      ports: { ...ports, ...this.network.portsOf('controller', process) },
      settings: settingsWith(changes),
      nodeId: nodeId(1),
      clusterId: cluster,
      quorum: this.log,
      metadata: this.metadata,
      firstRecords: [],
      onFailure: (_, cause) => this.failures.push(cause),
    })
  }

  /** Runs a test inside the simulation. The controller is active unless `isActive` is false. */
  async run(
    work: () => Promise<void>,
    options: { readonly isActive?: boolean } = {},
  ): Promise<void> {
    await this.sim.run(async () => {
      this.controller.start()
      if (options.isActive !== false) {
        this.log.becomeLeader()
        await this.sleep(10)
      }
      await work()
      await this.controller.close()
    })
    if (this.failures.length > 0)
      throw new Error('background work failed', { cause: this.failures })
  }

  /** Advances virtual time. */
  async sleep(ms: number): Promise<void> {
    await sleep(this.clock, ms)
  }

  /** Sends a request with a 10 s deadline. */
  async request<A extends ControllerApi>(
    api: A,
    request: Apis[A]['request'],
  ): Promise<Outcome<Apis[A]['response']>> {
    const context = { deadlineAtMs: this.clock.nowMs() + 10_000 }
    return this.controller.handle(api, request, context)
  }

  /** Starts a broker that listens and sends heartbeats until it is killed. */
  async broker(id: number): Promise<StubBroker> {
    const broker = new StubBroker(this, id)
    await broker.start()
    return broker
  }

  /** Creates a topic with these replicas. */
  async create(name: string, replicas: readonly number[]): Promise<void> {
    const outcome = await this.request('create-topics', {
      topics: [{ name, assignments: [replicas.map(nodeId)], configs: {} }],
      validateOnly: false,
    })
    if (!outcome.ok) throw new Error(outcome.message)
  }

  /** The committed state of a topic's partition 0. */
  partition(name: string): PartitionRegistration {
    const image = this.metadata.current()
    const id = image.topicIds.get(name)
    const found = id === undefined ? undefined : image.topics.get(id)?.partitions[0]
    if (found === undefined) throw new Error(`no topic ${name}`)
    return found
  }

  /** Whether the broker is fenced in the committed image. */
  isFenced(id: number): boolean | undefined {
    return this.metadata.current().brokers.get(nodeId(id))?.isFenced
  }
}

/** A broker on its own host. Each `start` begins a new incarnation. */
export class StubBroker {
  readonly id: number
  readonly machine: SimMachine
  readonly #fixture: ControllerFixture
  #incarnationCount = 0
  #epoch: BrokerEpoch = brokerEpoch(0)

  constructor(fixture: ControllerFixture, id: number) {
    this.#fixture = fixture
    this.id = id
    this.machine = new SimMachine(fixture.sim, `broker${id}`)
  }

  /** Listens, registers, sends a heartbeat every 100 ms, and waits until it is unfenced. */
  async start(): Promise<void> {
    const fixture = this.#fixture
    const { process } = this.machine.start()
    this.#incarnationCount += 1
    await fixture.network.portsOf(`broker${this.id}`, process).listeners.listen({
      endpoint: { listener: 'CLIENT', host: `broker${this.id}`, port: 9 },
      clusterId: cluster,
      nodeId: nodeId(this.id),
      apis: [],
      handler: {
        handle: async () => Promise.reject(new Error('nothing is served here')),
      },
    })
    const registered = await fixture.request('register-broker', {
      brokerId: nodeId(this.id),
      clusterId: cluster,
      incarnationId: incarnationId(idOf(`life${this.id}x${this.#incarnationCount}`)),
      endpoints: [{ listener: 'CLIENT', host: `broker${this.id}`, port: 9 }],
      features: supportedFeatures,
      directories: [
        {
          directoryId: directoryId(idOf(`dir${this.id}`)),
          wasClean: true,
          uncleanLogs: [],
          mayMissLogs: false,
        },
      ],
      hasUnopenedDirectory: false,
    })
    if (!registered.ok) throw new Error(registered.message)
    this.#epoch = registered.value.brokerEpoch
    const beat = (): void => {
      this.heartbeat().then(
        () => process.after(100, beat),
        (cause: unknown) => fixture.failures.push(cause),
      )
    }
    beat()
    await fixture.sleep(20)
  }

  async heartbeat(wantsShutdown = false): Promise<Outcome<Apis['broker-heartbeat']['response']>> {
    return this.#fixture.request('broker-heartbeat', {
      brokerId: nodeId(this.id),
      brokerEpoch: this.#epoch,
      metadataOffset: this.#fixture.metadata.current().offset,
      wantsFence: false,
      wantsShutdown,
      waitMsMax: 0,
      offlineDirectoryIds: [],
      movedReplicas: [],
      leaderless: { logs: [] },
    })
  }
}
