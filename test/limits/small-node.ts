/**
 * Starts a node with a 256 MB heap, and provides functions that send it one request in each protocol and describe the
 * outcome.
 */
import { connect } from 'node:net'
import { type ApiName } from '../../src/protocol/core/api/apis.ts'
import { itemLimitsOf } from '../../src/config/memory-plan.ts'
import { GrpcTransport } from '../../src/protocol/grpc/client/transport.ts'
import { systemClock } from '../../src/host/system/system-clock.ts'
import { longFetchTimeout, startTemporaryCluster } from '../processes/temporary-cluster.ts'

const heapMib = 256
const timeoutMs = 60_000

/** The item limit of an ordinary request to this node. */
export const itemCountMax = itemLimitsOf(heapMib * 1024 * 1024).requestCountMax

export interface SmallNode extends AsyncDisposable {
  readonly dir: string
  readonly bootstrap: string
  readonly port: number
  /** The URL of the HTTP port. */
  readonly http: string
}

/** Starts the node with the topic `t`, which has one partition. */
export async function startSmallNode(): Promise<SmallNode> {
  const options = process.env['NODE_OPTIONS']
  process.env['NODE_OPTIONS'] = `--max-old-space-size=${heapMib}`
  const running = await startTemporaryCluster({ nodeCount: 1, set: [longFetchTimeout] }).finally(
    () => {
      if (options === undefined) delete process.env['NODE_OPTIONS']
      else process.env['NODE_OPTIONS'] = options
    },
  )
  const port = Number(running.bootstrap.split(':')[1])
  const node = { ...running, port, http: `http://${running.status.nodes[0]?.http ?? ''}` }
  await createTopic(node)
  return node
}

/** Creates the topic `t` unless it exists. */
export async function createTopic(node: SmallNode): Promise<void> {
  await sendHttp(node, 'POST /api/v1/topics', '{"name":"t","partitions":1}')
}

/** Returns `ok`, or the error code and message. Each call has its own connection. */
export async function sendGrpc(node: SmallNode, api: ApiName, request: unknown): Promise<string> {
  const transport = new GrpcTransport({ clock: systemClock(), telemetry: { log: () => undefined } })
  const hello = { protocolMin: 1, protocolMax: 1, clientId: 'limits', features: [] }
  const channel = transport.connect({ host: '127.0.0.1', port: node.port, hello, role: 'client' })
  try {
    const outcome = await channel.request(api, request as never, { timeoutMs })
    return outcome.ok ? 'ok' : `${outcome.code} ${outcome.message}`
  } catch (cause) {
    return `no response: ${String(cause)}`
  } finally {
    await channel.close()
  }
}

/** Returns the size of the response. `frame` is a request without its length. */
export async function sendKafka(node: SmallNode, frame: Uint8Array): Promise<string> {
  const length = Buffer.alloc(4)
  length.writeInt32BE(frame.length)
  const socket = connect({ port: node.port, host: '127.0.0.1', timeout: timeoutMs })
  socket.on('error', () => undefined).write(Buffer.concat([length, frame]))
  return new Promise<string>((resolve) => {
    socket.once('data', (chunk: Buffer) => {
      resolve(`${chunk.readInt32BE(0)} bytes`)
    })
    socket.once('close', () => {
      resolve('connection closed')
    })
    socket.once('timeout', () => {
      resolve('no response: timeout')
    })
  }).finally(() => socket.destroy())
}

/** Returns the status and the body. `route` is a method and a path, such as `POST /config`. */
export async function sendHttp(node: SmallNode, route: string, body?: string): Promise<string> {
  const [method = '', path = ''] = route.split(' ')
  try {
    const signal = AbortSignal.timeout(timeoutMs)
    const response = await fetch(`${node.http}${path}`, { method, body: body ?? null, signal })
    return `${response.status} ${await response.text()}`
  } catch (cause) {
    return `no response: ${String(cause)}`
  }
}
