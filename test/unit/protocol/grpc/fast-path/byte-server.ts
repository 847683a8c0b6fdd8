/** A bare grpc-js server with one bidirectional byte stream, for tests of how grpc-js handles buffers. */
import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js'
import { byteMethod } from '../../../../bench/floor/bare-grpc.ts'

export const bytesPath = '/test.Bytes/Stream'

/** Starts the server on a free loopback port. */
export async function serveBytes(
  handler: (call: ServerDuplexStream<Buffer, Buffer>) => void,
): Promise<{ readonly port: number; readonly server: Server }> {
  const server = new Server({ 'grpc.max_receive_message_length': -1 })
  server.addService({ Stream: byteMethod(bytesPath) }, { Stream: handler })
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) => {
      if (error === null) resolve(bound)
      else reject(error)
    })
  })
  return { port, server }
}
