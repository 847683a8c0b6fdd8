/**
 * Counts the response of a unary call in its connection's memory until it has been sent, and resets the call if its
 * peer does not read it.
 */
import type { ServerUnaryCall } from '@grpc/grpc-js'
import type { Clock } from '../../../ports/clock.ts'
import type { ConnectionMemory } from '../../listener/memory-pool.ts'
import { http2StreamOf, resetStream } from '../http2-internals.ts'
import { stallTimeoutMs } from '../limits.ts'

export function holdResponse(
  call: ServerUnaryCall<unknown, unknown>,
  bytes: number,
  memory: ConnectionMemory,
  clock: Clock,
): void {
  const stream = http2StreamOf(call)
  if (stream.destroyed) return
  memory.add(bytes)
  const timer = clock.after(stallTimeoutMs(memory.transferBytes), () => {
    resetStream(call)
  })
  stream.once('close', () => {
    timer.cancel()
    memory.add(-bytes)
  })
}
