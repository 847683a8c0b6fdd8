/**
 * Limits the memory for gRPC messages that a client has compressed (`grpc-encoding`). grpc-js limits the size of each
 * message, but decompresses all received messages concurrently, and 64 KiB can expand to 64 MiB. With this interceptor
 * a listener decompresses one message at a time, and charges the result to the connection until it is delivered.
 *
 * grpc-js has no option for this, so the interceptor replaces a private method of the call. Uncompressed calls are not
 * affected.
 */
import { type ServerInterceptingCall, type ServerInterceptor, status } from '@grpc/grpc-js'
import { Semaphore } from '../../../runtime/semaphore.ts'
import type { ConnectionMemory } from '../../listener/memory-pool.ts'

interface DecompressingCall extends Pick<ServerInterceptingCall, 'getPeer'> {
  readonly incomingEncoding: string
  start: ServerInterceptingCall['start']
  decompressMessage: (message: Buffer, encoding: string) => Buffer | Promise<Buffer>
}

/** grpc-js ends the call with the code and details of the error. */
class ExhaustedError extends Error {
  readonly code = status.RESOURCE_EXHAUSTED
  readonly details =
    'The node has no memory for this compressed message now: retry, or send it uncompressed.'
}

export function limitDecompression(
  memoryOf: (peer: string) => ConnectionMemory,
): ServerInterceptor {
  // The receive windows limit how many messages can wait.
  const semaphore = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  return (_method, call) => {
    const base = call as unknown as DecompressingCall
    if (base.incomingEncoding !== 'identity') limitCall(base, memoryOf(base.getPeer()), semaphore)
    return call as ServerInterceptingCall
  }
}

function limitCall(call: DecompressingCall, memory: ConnectionMemory, semaphore: Semaphore): void {
  const decompress = call.decompressMessage.bind(call)
  const start = call.start.bind(call)
  /** The sizes of the messages that are decompressed and not yet delivered, oldest first. */
  const undeliveredSizes: number[] = []
  let isCancelled = false
  call.decompressMessage = async (message, encoding) =>
    semaphore.run(async () => {
      const decompressed = isCancelled ? undefined : await decompress(message, encoding)
      if (isCancelled || decompressed === undefined || !memory.tryReserve(decompressed.length))
        throw new ExhaustedError()
      undeliveredSizes.push(decompressed.length)
      return decompressed
    })
  call.start = (listener) => {
    start({
      ...listener,
      onReceiveMessage: (message) => {
        memory.add(-(undeliveredSizes.shift() ?? 0))
        listener.onReceiveMessage(message)
      },
      onCancel: () => {
        isCancelled = true
        for (const bytes of undeliveredSizes.splice(0)) memory.add(-bytes)
        listener.onCancel()
      },
    })
  }
}
