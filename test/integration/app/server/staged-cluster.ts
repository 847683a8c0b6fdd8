/**
 * A real broker and a real controller in the test's process. The test can hold the broker at each step of its start,
 * by failing its requests to the controller or by delaying its writes.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { HttpPort } from '../../../../src/app/server/http-port.ts'
import { storagePorts } from '../../../../src/app/server/storage-ports.ts'
import { type OpenedListener, systemPorts } from '../../../../src/app/server/system-ports.ts'
import { present } from '../../../../src/base/assert.ts'
import { clusterId, directoryId, nodeId } from '../../../../src/base/id.ts'
import { type ApiName } from '../../../../src/protocol/core/api/apis.ts'
import { parseSettings } from '../../../../src/config/parse.ts'
import { type Settings } from '../../../../src/config/settings.ts'
import { formatNode } from '../../../../src/node/format-node.ts'
import { Node } from '../../../../src/node/node.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { type Ports } from '../../../../src/ports/ports.ts'
import { Channel } from '../../../../src/ports/transport.ts'
import { freePort } from '../../../processes/free-port.ts'
import { cluster as id, deferred } from '../../../unit/protocol/grpc/fixture.ts'
import { nodeFeatures } from '../../../../src/features/node.ts'

const host = '127.0.0.1'

export class StagedCluster implements AsyncDisposable {
  /** The broker's requests for these APIs fail as if the controller were down. */
  readonly blocked = new Set<ApiName>()
  readonly clientPort: number
  /** Called with each successful response of the controller, before the broker sees it. */
  onResponse: (api: ApiName, response: unknown) => void = () => undefined
  /** Called when a request of a client reaches the broker. */
  onRequest: (api: ApiName) => void = () => undefined
  readonly #directory: string
  readonly #settings: Readonly<Record<'broker' | 'controller', Settings>>
  #broker: { readonly node: Node; readonly http: HttpPort } | undefined
  #controller: Node | undefined
  #writesResume: Promise<void> | undefined

  private constructor(directory: string, clientPort: number, controllerPort: number) {
    this.#directory = directory
    this.clientPort = clientPort
    const settingsOf = (role: string, node: number, listeners: string): Settings => {
      const values = {
        'node.id': String(node),
        'process.roles': role,
        listeners,
        'controller.quorum.bootstrap.servers': `${host}:${controllerPort}`,
        'http.listener': `${host}:0`,
        'log.dirs': join(directory, role, 'records'),
        'metadata.log.dir': join(directory, role, 'metadata'),
        'iceberg.warehouse.url': pathToFileURL(join(directory, 'warehouse')).href,
        'broker.session.timeout.ms': '3000',
        'offsets.topic.num.partitions': '1',
        'transaction.state.log.num.partitions': '1',
        'scheduled.topic.num.partitions': '1',
        'share.coordinator.state.topic.num.partitions': '1',
      }
      const parsed = parseSettings([{ source: 'file', where: 'the test', values }])
      if (!parsed.ok) throw new Error(parsed.message)
      return parsed.settings
    }
    this.#settings = {
      broker: settingsOf('broker', 1, `CLIENT://${host}:${clientPort}`),
      controller: settingsOf('controller', 2, `CONTROLLER://${host}:${controllerPort}`),
    }
  }

  /** Formats both nodes, and starts neither. */
  static async format(): Promise<StagedCluster> {
    const directory = await mkdtemp(join(tmpdir(), 'sluice-staged-'))
    const port = await freePort()
    const cluster = new StagedCluster(directory, await freePort(), port)
    const endpoint = { listener: 'CONTROLLER', host, port }
    const voter = { nodeId: nodeId(2), directoryId: directoryId('B'.repeat(21) + 'A'), endpoint }
    for (const settings of Object.values(cluster.#settings))
      await formatNode({
        ports: storagePorts(),
        settings,
        clusterId: clusterId(id),
        nodeId: nodeId(settings['node.id']),
        initialControllers: [voter],
      })
    return cluster
  }

  get broker(): Node {
    return present(this.#broker, 'a running broker').node
  }

  get httpAddress(): string {
    return present(this.#broker, 'a running broker').http.address
  }

  async startController(): Promise<void> {
    const settings = this.#settings.controller
    this.#controller = await Node.start({
      ports: portsOf(settings, []),
      features: nodeFeatures,
      settings,
      nodeId: nodeId(2),
    })
  }

  async stopController(): Promise<void> {
    await this.#controller?.close()
  }

  async startBroker(): Promise<void> {
    const settings = this.#settings.broker
    const listeners: OpenedListener[] = []
    const ports = this.#withHooks(portsOf(settings, listeners))
    const http = present(await HttpPort.open(settings), 'an HTTP port')
    const node = await Node.start({ ports, features: nodeFeatures, settings, nodeId: nodeId(1) })
    http.serve({ node, settings, ports, listeners })
    this.#broker = { node, http }
  }

  async stopBroker(): Promise<void> {
    await this.#broker?.http.close()
    await this.#broker?.node.close()
    this.#broker = undefined
  }

  /** Delays the creation of logs until the returned function is called. */
  holdLogCreation(): () => void {
    const { promise, resolve } = deferred<undefined>()
    this.#writesResume = promise
    return () => {
      resolve(undefined)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopBroker()
    await this.stopController()
    await rm(this.#directory, { recursive: true, force: true })
  }

  #withHooks(ports: Ports): Ports {
    const connect: Ports['transport']['connect'] = (options) => {
      const channel = ports.transport.connect(options)
      const failIfBlocked = (api: ApiName): void => {
        if (this.blocked.has(api)) throw new TransportFault('refused', `${api} is blocked`)
      }
      return Channel.from(channel, async (api, request, limits) => {
        failIfBlocked(api)
        const outcome = await channel.request(api, request, limits)
        if (outcome.ok) this.onResponse(api, outcome.value)
        failIfBlocked(api)
        return outcome
      })
    }
    const open: Ports['stores']['open'] = async (path, options) => {
      const store = await ports.stores.open(path, options)
      if (!path.startsWith(join(this.#directory, 'broker', 'records'))) return store
      const batch = store.batch.bind(store)
      const held: typeof batch = async (...call) => {
        await this.#writesResume
        return batch(...call)
      }
      return Object.assign(store, { batch: held })
    }
    const probe: Ports['transport']['probe'] = async (...call) => ports.transport.probe(...call)
    const listen: Ports['listeners']['listen'] = async (options) => {
      const handle: typeof options.handler.handle = async (api, request, context) => {
        this.onRequest(api)
        return options.handler.handle(api, request, context)
      }
      return ports.listeners.listen({ ...options, handler: { handle } })
    }
    return { ...ports, transport: { connect, probe }, stores: { open }, listeners: { listen } }
  }
}

function portsOf(settings: Settings, listeners: OpenedListener[]): Ports {
  const onListening = (listener: OpenedListener): void => {
    listeners.push(listener)
  }
  return systemPorts(settings, { log: () => undefined }, onListening, () => true)
}
