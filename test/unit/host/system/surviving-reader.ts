/** A program that survives an uncaught exception between two reads, and prints the bytes that it has received. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { readDirectly } from '../../../../src/host/system/sockets/direct-reads.ts'

const server = createServer().listen(0, '127.0.0.1')
await once(server, 'listening')
const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
const [socket] = (await once(server, 'connection')) as [Socket]
const received: number[] = []
const onChunk = (chunk: Uint8Array) => {
  if (received.push(...chunk) === 1)
    process.nextTick(() => {
      throw new Error('a bug in the application')
    })
  else process.stdout.write(received.join(), () => process.exit())
}
const onFilled = (count: number, space: Uint8Array) => {
  onChunk(space.subarray(0, count))
}
readDirectly(socket, { onChunk, onFilled, freeSpace: () => new Uint8Array(1) }, () => true)
process.on('uncaughtException', () => client.write(Buffer.of(2)))
client.write(Buffer.of(1))
