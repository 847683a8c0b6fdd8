/** One process of the Streams application under test, on a machine that may be killed or paused. */
import { PortableClient } from '../../../portable-client.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { type TaskMetrics } from '../../../../src/features/streams/client/tasks/task-context.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { assertSdkError } from '../transactions/writer.ts'
import { type OperatorPlan, topologyOf } from './planned-topology.ts'

/** Options shared by all processes of a seed. */
export interface ApplicationPlan {
  readonly operators: OperatorPlan
  readonly isExactlyOnce: boolean
  /** Whether state stores are on the machine's disk, which outlives the process. */
  readonly hasDisk: boolean
  readonly standbyReplicas: number
  readonly commitIntervalMs: number
  /** Whether the store cache is so small that rows are constantly evicted. */
  readonly hasTinyCache: boolean
}

const restartPauseMs = 100

export class Application {
  readonly machine: SimMachine
  readonly #plan: ApplicationPlan
  readonly #client: PortableClient
  readonly #clock: Clock
  #app: StreamsApp | undefined
  #isStopped = false

  /** `previous` is the machine of the preceding process, if its disk is to be reused. */
  constructor(cluster: SimCluster, plan: ApplicationPlan, previous: SimMachine | undefined) {
    const { machine, ports } = cluster.clientMachine(previous)
    this.machine = machine
    this.#plan = plan
    this.#clock = ports.clock
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.#client = new PortableClient(ports, {
      bootstrap,
      clientId: machine.name,
      requestTimeoutMs: 3000,
    })
  }

  /** Runs until `stop` is called. An application that fails is restarted, as a supervisor would do. */
  async run(): Promise<void> {
    const { operators, isExactlyOnce, hasDisk, standbyReplicas, commitIntervalMs } = this.#plan
    while (!this.#isStopped) {
      this.#app = new StreamsApp(this.#client, topologyOf(operators), {
        applicationId: 'app',
        standbyReplicas,
        commitIntervalMs,
        time: operators.results.includes('spans') ? 'watermarks' : 'stream-time',
        idlePartitionMs: 1e9, // faults delay the producer, and the records of an idle partition may be late
        guarantee: isExactlyOnce ? 'exactly-once' : 'at-least-once',
        ...(hasDisk && { stateDir: '/state' }),
        ...(this.#plan.hasTinyCache && { cachedRowsMax: 2, cachedBytesMax: 4096 }),
      })
      try {
        await this.#app.start()
        await this.#app.finished
      } catch (cause) {
        assertSdkError(cause)
        await this.#app.close().catch(assertSdkError)
        await sleep(this.#clock, restartPauseMs)
      }
    }
    await this.#client.close({ timeoutMs: 1000 }).catch(assertSdkError)
    this.machine.kill()
  }

  stop(): void {
    this.#isStopped = true
    this.#app?.close().catch(assertSdkError)
  }

  /** Returns the metrics of this process's tasks. */
  tasks(): readonly TaskMetrics[] {
    return this.machine.process() === undefined ? [] : (this.#app?.metrics() ?? [])
  }
}
