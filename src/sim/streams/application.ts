/** One process of the application, on a machine that may be killed or held up. */
import { ClusterClient } from '../../engine/client/client.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { sleep } from '../../engine/runtime/sleep.ts'
import { StreamsApp } from '../../engine/streams/streams-app.ts'
import { type TaskMetrics } from '../../engine/streams/task-host.ts'
import { type SimCluster } from '../sim-cluster.ts'
import { type SimMachine } from '../sim-machine.ts'
import { expected } from '../transactions/writer.ts'
import { type OperatorPlan, topologyOf } from './planned-topology.ts'

/** The options that all processes of a seed have. */
export interface ApplicationPlan {
  readonly operators: OperatorPlan
  /** Whether the application runs with exactly-once. */
  readonly isExact: boolean
  /** Whether stores are on the disk of the machine, which outlives the process. */
  readonly hasDisk: boolean
  readonly standbyReplicas: number
  readonly commitIntervalMs: number
  /** Whether memory is so short that rows leave it all the time. */
  readonly isCramped: boolean
}

const restartPauseMs = 100

/** One life of a process. */
export class Application {
  /** Where it runs. */
  readonly machine: SimMachine
  readonly #plan: ApplicationPlan
  readonly #client: ClusterClient
  readonly #clock: Clock
  #app: StreamsApp | undefined
  #isStopped = false

  /** `on` is the machine of the process before, if that had one of its own. */
  constructor(cluster: SimCluster, plan: ApplicationPlan, on: SimMachine | undefined) {
    const { machine, ports } = cluster.clientMachine(on)
    this.machine = machine
    this.#plan = plan
    this.#clock = ports.clock
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.#client = new ClusterClient(ports, {
      bootstrap,
      clientId: machine.name,
      requestTimeoutMs: 3000,
    })
  }

  /** Runs until `stop`. An application that gave up is started again, as a supervisor does. */
  async run(): Promise<void> {
    const { operators, isExact, hasDisk, standbyReplicas, commitIntervalMs } = this.#plan
    while (!this.#isStopped) {
      this.#app = new StreamsApp(this.#client, topologyOf(operators), {
        applicationId: 'app',
        standbyReplicas,
        commitIntervalMs,
        guarantee: isExact ? 'exactly-once' : 'at-least-once',
        ...(hasDisk && { stateDir: '/state' }),
        ...(this.#plan.isCramped && { cachedRowsMax: 2, cachedBytesMax: 4096 }),
      })
      try {
        await this.#app.start()
        await this.#app.finished
      } catch (cause) {
        expected(cause)
        await this.#app.close().catch(expected)
        await sleep(this.#clock, restartPauseMs)
      }
    }
    await this.#client.close({ timeoutMs: 1000 }).catch(expected)
    this.machine.kill()
  }

  /** Closes the application. */
  stop(): void {
    this.#isStopped = true
    this.#app?.close().catch(expected)
  }

  /** The tasks of this process. */
  tasks(): readonly TaskMetrics[] {
    return this.machine.process() === undefined ? [] : (this.#app?.metrics() ?? [])
  }
}
