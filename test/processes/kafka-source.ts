/**
 * A fake Kafka broker on a loopback port, for use as a mirror's source. It has one topic with one record, and needs no
 * cluster.
 */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { handleFrame, type KafkaState } from '../sim/scenarios/mirror/kafka-handlers.ts'
import { SourceLog } from '../sim/scenarios/mirror/source-log.ts'

interface KafkaSource extends AsyncDisposable {
  readonly address: string
  readonly port: number
  readonly append: (value: string) => void
}

export async function openKafkaSource(
  topic: string,
  timestampMs = Date.now(),
): Promise<KafkaSource> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket)
    serve(socket, kafka)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const log = new SourceLog(1, () => undefined)
  const append = (value: string): void => {
    log.write({ values: [value], timestampMs })
  }
  append('old')
  const kafka: KafkaState = {
    clusterId: 'the-source',
    isOld: true,
    brokerIds: [1],
    addressOf: () => ({ host: '127.0.0.1', port }),
    topics: new Map([[topic, { id: 'A'.repeat(22), configs: {}, logs: [log] }]]),
    groups: new Map(),
    commitMetadata: new Map(),
    unlistedGroups: new Map(),
    shareGroups: new Set(),
    acls: [],
    users: [],
    lastAuthBytes: new Uint8Array(0),
    deniedTopics: new Set(),
    partitionBytesMax: Infinity,
    maybeCorrupt: (records) => records,
  }
  return {
    address: `127.0.0.1:${port}`,
    port,
    append,
    [Symbol.asyncDispose]: async () => {
      for (const socket of sockets) socket.destroy()
      await server[Symbol.asyncDispose]()
    },
  }
}

/** Handles one request at a time, which is all that a mirror sends on a connection. */
function serve(socket: Socket, kafka: KafkaState): void {
  let bytes = Buffer.alloc(0)
  let delayed: NodeJS.Timeout | undefined
  const respond = (frame: Uint8Array, mayWait: boolean): void => {
    const response = handleFrame(kafka, { brokerId: 1, frame, mayWait })
    if (typeof response === 'number') {
      delayed = setTimeout(respond, response, frame, false)
      return
    }
    const size = Buffer.alloc(4)
    size.writeInt32BE(response.length)
    socket.write(Buffer.concat([size, response]))
  }
  socket.on('data', (chunk: Buffer) => {
    bytes = Buffer.concat([bytes, chunk])
    if (bytes.length < 4 || bytes.length < 4 + bytes.readInt32BE()) return
    respond(bytes.subarray(4), true)
    bytes = Buffer.alloc(0)
  })
  socket.on('error', () => undefined) // a mirror resets its connections when it stops
  socket.on('close', () => {
    clearTimeout(delayed)
  })
}
