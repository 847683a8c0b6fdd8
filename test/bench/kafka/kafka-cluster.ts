/**
 * Runs a Kafka cluster of one or three combined KRaft nodes on loopback, with default settings and the JVM options of
 * Kafka's start scripts. Its files are in a temporary directory that `close` removes.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { openSync, closeSync, readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { run, stopChild } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { fetchKafka, type Jars, kafkaVersion } from './fetch.ts'

const heap = '1g'
const readyLimitMs = 180_000
const stopTimeoutMs = 15_000
/**
 * The shutdown timeout before a restart, the same as for Sluice. The last node waits for a quorum that is gone, and is
 * killed when the timeout expires.
 */
const restartStopTimeoutMs = 20_000
const formatLimitSeconds = 60
const clusterId = 'MkU3OEVBNTcwNTJENDM2Qg'
/** The JVM options of Kafka's start scripts. */
export const jvmOptions: readonly string[] = [
  '-server',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
].concat([
  '-XX:InitiatingHeapOccupancyPercent=35',
  '-XX:+ExplicitGCInvokesConcurrent',
  '-Djava.awt.headless=true',
])

interface Node {
  readonly id: number
  readonly dir: string
  readonly client: number
  readonly controller: number
  readonly hooks?: FaultHooks | undefined
}

/** Prepares the nodes for fault injection. */
export interface FaultHooks {
  /** Where proxies listen on the nodes' ports. */
  readonly advertisedHost?: string
  readonly variablesOf: (id: number) => Readonly<Record<string, string>>
  readonly onLaunched: (id: number, pid: number, ports: readonly number[]) => Promise<void>
}

export class KafkaCluster {
  readonly bootstrap: string
  /** The controller listener of node 1. */
  readonly controllerAddress: string
  /** The log directory of each node. */
  readonly logDirs: readonly string[]
  readonly close: () => Promise<void>
  readonly #nodes: readonly Node[]
  readonly #running: Running

  private constructor(nodes: readonly Node[], running: Running) {
    this.bootstrap = nodes.map(({ client }) => `127.0.0.1:${client}`).join(',')
    this.controllerAddress = `127.0.0.1:${nodes[0]?.controller}`
    this.logDirs = nodes.map(logDir)
    this.close = running.close
    this.#nodes = nodes
    this.#running = running
  }

  /**
   * Downloads, formats and starts the cluster, and waits until every node is ready. `settings` are further lines of
   * `server.properties`.
   */
  static async start(
    nodeCount: number,
    settings: readonly string[] = [],
    hooks?: FaultHooks,
  ): Promise<KafkaCluster> {
    const jars = await fetchKafka()
    const dir = await mkdtemp(join(tmpdir(), 'sluice-bench-kafka-'))
    const children: ChildProcess[] = []
    const close = registerCleanup(async () => {
      await Promise.all(children.map(async (child) => stopChild(child, stopTimeoutMs)))
      await rm(dir, { recursive: true, force: true })
    })
    try {
      const nodes = (await planNodes(dir, nodeCount)).map((planned) => ({ ...planned, hooks }))
      await Promise.all(nodes.map(async (self) => format(jars, self, nodes, settings)))
      for (const node of nodes) children.push(launch(jars, node))
      for (const { id, client, controller } of nodes)
        await hooks?.onLaunched(id, children[id - 1]?.pid ?? NaN, [client, controller])
      await Promise.all(nodes.map(async (node, index) => untilReady(node, children[index])))
      return new KafkaCluster(nodes, { jars, children, close })
    } catch (cause) {
      await close()
      throw cause
    }
  }

  /** The process IDs of the running nodes. */
  get pids(): readonly number[] {
    return this.#running.children.filter(isRunning).flatMap(({ pid }) => pid ?? [])
  }

  /** Kills a node with SIGKILL. */
  async kill(id: number): Promise<void> {
    const child = this.#running.children[id - 1]
    if (child !== undefined) await stopChild(child)
  }

  /** Shuts down all nodes concurrently and gracefully. Their files are kept. */
  async stop(): Promise<void> {
    const { children } = this.#running
    await Promise.all(children.map(async (child) => stopChild(child, restartStopTimeoutMs)))
  }

  /** Restarts the stopped nodes and waits until they are ready. */
  async resume(): Promise<void> {
    const { jars, children } = this.#running
    const starting = this.#nodes.map(async (self, index) => {
      if (isRunning(children[index])) return
      children[index] = launch(jars, self)
      await untilReady(self, children[index])
    })
    await Promise.all(starting)
  }

  /** Describes the version and settings of a cluster, for the report. */
  static describe(nodeCount: number): readonly string[] {
    const settings = properties(node(1, ''), [node(1, '')], nodeCount)
    return [
      `Kafka ${kafkaVersion}, ${nodeCount} combined KRaft node(s), java -Xms${heap} -Xmx${heap} ${jvmOptions.join(' ')}`,
      `server.properties other than addresses and directories: ${settings.filter((line) => line.includes('replication.factor') || line.includes('min.isr')).join(' ')}`,
    ]
  }
}

interface Running {
  readonly jars: Jars
  /** The most recent process of each node. */
  readonly children: ChildProcess[]
  readonly close: () => Promise<void>
}

function isRunning(child: ChildProcess | undefined): boolean {
  return child?.exitCode === null && child.signalCode === null
}

function node(id: number, dir: string, client = 0, controller = 0): Node {
  return { id, dir, client, controller }
}

async function planNodes(dir: string, count: number): Promise<readonly Node[]> {
  const ports = await freePorts(2 * count)
  return Array.from({ length: count }, (_, index) =>
    node(index + 1, join(dir, `node${index + 1}`), ports[2 * index], ports[2 * index + 1]),
  )
}

function properties(self: Node, nodes: readonly Node[], count: number): readonly string[] {
  const proxy = self.hooks?.advertisedHost
  const voters = nodes.map(({ id, controller }) => `${id}@${proxy ?? '127.0.0.1'}:${controller}`)
  const majority = Math.floor((count + 1) / 2)
  return [
    'process.roles=broker,controller',
    `node.id=${self.id}`,
    `controller.quorum.voters=${voters.join(',')}`,
    'controller.listener.names=CONTROLLER',
    `listeners=PLAINTEXT://127.0.0.1:${self.client},CONTROLLER://127.0.0.1:${self.controller}`,
    ...(proxy === undefined
      ? []
      : [
          `advertised.listeners=PLAINTEXT://${proxy}:${self.client},CONTROLLER://${proxy}:${self.controller}`,
        ]),
    `log.dirs=${logDir(self)}`,
    `offsets.topic.replication.factor=${count}`,
    `transaction.state.log.replication.factor=${count}`,
    `transaction.state.log.min.isr=${majority}`,
    `share.coordinator.state.topic.replication.factor=${count}`,
    `share.coordinator.state.topic.min.isr=${majority}`,
  ]
}

function logDir({ dir }: Node): string {
  return join(dir, 'log')
}

function configFile({ dir }: Node): string {
  return join(dir, 'server.properties')
}

async function format(
  jars: Jars,
  self: Node,
  nodes: readonly Node[],
  settings: readonly string[],
): Promise<void> {
  await mkdir(self.dir, { recursive: true })
  const lines = [...properties(self, nodes, nodes.length), ...settings]
  await writeFile(configFile(self), lines.join('\n') + '\n')
  await run(
    'java',
    [`-Dlog4j2.configurationFile=${jars.clientLogging}`, '-cp', jars.classPath].concat(
      ['kafka.tools.StorageTool', 'format', '--cluster-id', clusterId],
      ['--config', configFile(self)],
    ),
    { limitSeconds: formatLimitSeconds, what: "Kafka's StorageTool" },
  )
}

function logFile({ dir }: Node): string {
  return join(dir, 'server.log')
}

function launch(jars: Jars, self: Node): ChildProcess {
  const output = openSync(logFile(self), 'w')
  const child = spawn(
    'java',
    [`-Xms${heap}`, `-Xmx${heap}`, ...jvmOptions].concat(
      [`-Dlog4j2.configurationFile=${jars.serverLogging}`, '-cp', jars.classPath],
      // A compiler thread that ends would take its CPU time with it.
      ['-XX:-UseDynamicNumberOfCompilerThreads'],
      ['kafka.Kafka', configFile(self)],
    ),
    {
      stdio: ['ignore', output, output],
      env: { ...process.env, ...self.hooks?.variablesOf(self.id) },
    },
  )
  closeSync(output)
  return child
}

async function untilReady(self: Node, child: ChildProcess | undefined): Promise<void> {
  const limitAtMs = performance.now() + readyLimitMs
  for (;;) {
    const log = readFileSync(logFile(self), 'utf8')
    if (log.includes('Kafka Server started')) return
    if (child?.exitCode !== null || performance.now() > limitAtMs)
      throw new Error(`Kafka node ${self.id} did not start:\n${log.slice(-2000)}`)
    await pause(50)
  }
}

async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer())
  const ports = await Promise.all(
    servers.map(
      async (server) =>
        new Promise<number>((resolve, reject) => {
          server.once('error', reject)
          server.listen(0, '127.0.0.1', () => {
            const address = server.address()
            resolve(typeof address === 'object' && address !== null ? address.port : 0)
          })
        }),
    ),
  )
  await Promise.all(servers.map(async (server) => new Promise((resolve) => server.close(resolve))))
  return ports
}
