/** A cluster of real processes that an old release has created, whose nodes a test starts with any build. */
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import {
  configFileOf,
  logFileOf,
  spawnNode,
  type StartedNode,
  waitForExit,
  waitForReady,
} from '../../src/app/local-cluster/node-process.ts'
import { signal, stateOf } from '../../src/app/local-cluster/process-identity.ts'
import { type LocalNode, readState } from '../../src/app/local-cluster/state-file.ts'
import { present } from '../../src/base/assert.ts'
import { readProperties, writeProperties } from '../../src/config/properties.ts'
import { server } from '../processes/bundled.ts'
import { freePort } from '../processes/free-port.ts'
import { type Build, thisBuild } from '../rolling/releases.ts'
import type { WriteOrder } from './write-cluster.ts'

type Properties = Readonly<Record<string, string>>

const writer = fileURLToPath(new URL('write-cluster.ts', import.meta.url))
const limitMs = 180_000

export class OldCluster {
  readonly ids: Record<string, string>
  /** The environment of the nodes that are started from now on. */
  variables: Properties = {}
  readonly #nodes: readonly LocalNode[]
  /** The settings that the release wrote. */
  readonly #settings = new Map<number, Properties>()
  readonly #saslPorts = new Map<number, number>()
  readonly #started = new Map<number, StartedNode>()

  private constructor(nodes: readonly LocalNode[], ids: Record<string, string>) {
    this.#nodes = nodes
    this.ids = ids
    for (const { id, dir, process: identity } of nodes) {
      this.#settings.set(id, readProperties(readFileSync(configFileOf(dir), 'utf8')))
      if (identity !== undefined)
        this.#started.set(id, { identity, logFile: logFileOf(dir), logStart: 0 })
    }
  }

  /** Resolves with the release's nodes running. `stack` kills every node, also if the release fails to write. */
  static async create(order: WriteOrder, stack: AsyncDisposableStack): Promise<OldCluster> {
    const written = promisify(execFile)(process.execPath, [writer, JSON.stringify(order)])
    const ids = await written.then(
      ({ stdout }) => JSON.parse(stdout.slice(stdout.lastIndexOf('\n'))) as Record<string, string>,
      () => ({}),
    )
    const state = await readState(join(order.dir, 'cluster'))
    const cluster = new OldCluster(state?.nodes ?? [], ids)
    stack.defer(async () => cluster.kill(cluster.nodeIds()))
    await written
    for (const id of cluster.nodeIds('broker')) cluster.#saslPorts.set(id, await freePort())
    return cluster
  }

  nodeIds(role?: 'broker' | 'controller'): readonly number[] {
    return this.#nodes
      .filter(({ roles }) => role === undefined || roles.includes(role))
      .map(({ id }) => id)
  }

  bootstrap(): string {
    return this.#nodes
      .flatMap(({ ports }) => (ports.grpc === undefined ? [] : `127.0.0.1:${ports.grpc}`))
      .join(',')
  }

  /** Only the nodes of this version have that listener. */
  saslAddress(): string {
    return [...this.#saslPorts.values()].map((port) => `127.0.0.1:${port}`).join(',')
  }

  metadataDirOf(id: number): string {
    return join(this.#nodeOf(id).dir, 'metadata')
  }

  start(ids: readonly number[], build: Build, changes: Properties = {}): void {
    for (const id of ids) {
      const { dir } = this.#nodeOf(id)
      const settings = present(this.#settings.get(id), 'the settings of a node')
      const isCurrent = build === thisBuild
      const values = { ...settings, ...(isCurrent && this.#saslSettings(id, settings)), ...changes }
      writeFileSync(configFileOf(dir), writeProperties(values))
      const program = isCurrent ? server : join(build.root, 'src/app/server/main.ts')
      this.#started.set(id, spawnNode(dir, this.variables, program))
    }
  }

  /** Rejects with the error of a node that exits. */
  async ready(ids: readonly number[]): Promise<void> {
    const wait = { limitMs, hasQuorum: async () => Promise.resolve(true) }
    await Promise.all(ids.map(async (id) => waitForReady(this.#processOf(id), wait)))
  }

  async stop(ids: readonly number[]): Promise<void> {
    await this.#end(ids, 'SIGTERM')
  }

  async kill(ids: readonly number[]): Promise<void> {
    await this.#end(ids, 'SIGKILL')
  }

  signal(ids: readonly number[], name: NodeJS.Signals): void {
    for (const id of ids) signal(this.#processOf(id).identity, name)
  }

  hasExited(id: number): boolean {
    return stateOf(this.#processOf(id).identity) === 'gone'
  }

  /** What the node's latest process has printed. */
  logOf(id: number): string {
    const { logFile, logStart } = this.#processOf(id)
    return readFileSync(logFile).toString('utf8', logStart)
  }

  async #end(ids: readonly number[], name: NodeJS.Signals): Promise<void> {
    const started = ids.filter((id) => this.#started.has(id))
    this.signal(started, name)
    for (const id of started)
      if (!(await waitForExit(this.#processOf(id).identity, limitMs)))
        throw new Error(`node ${id} is still running after ${name}`)
  }

  /** Lets the checks authenticate as a stored user. */
  #saslSettings(id: number, settings: Properties): Properties {
    const port = this.#saslPorts.get(id)
    return {
      ...(port !== undefined && {
        listeners: `${settings['listeners']},USERS://127.0.0.1:${port}`,
      }),
      'listener.security.protocol.map':
        'CLIENT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'security.exceptions': 'anonymous-nodes,no-acls',
    }
  }

  #nodeOf(id: number): LocalNode {
    return present(
      this.#nodes.find((node) => node.id === id),
      `node ${id}`,
    )
  }

  #processOf(id: number): StartedNode {
    return present(this.#started.get(id), `the process of node ${id}`)
  }
}
