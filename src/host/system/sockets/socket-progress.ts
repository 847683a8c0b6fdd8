/**
 * Detects whether a peer still moves bytes, from the counters of a socket. Events cannot tell: a large write reports
 * only its end, and Node's HTTP/2 session does not read while a write is blocked.
 */
import type { Socket } from 'node:net'

/** Node's own socket timeout reads `writeQueueSize` too. Without it, only received bytes count. */
interface HandleCounters {
  readonly bytesWritten?: number
  readonly writeQueueSize?: number
  /** The TCP handle below a TLS handle. */
  readonly _parent?: HandleCounters | null
}

export interface Movement {
  readonly receivedBytes: number
  /** Bytes of a blocked write that the kernel has taken. Other writes prove nothing: they succeed without a peer. */
  readonly drainedBytes: number
}

/** Returns a function that reports the movement since its previous call. */
export function watchProgress(socket: Socket): () => Movement {
  let before = countersOf(socket)
  return () => {
    const { readBytes, takenBytes, isBlocked } = before
    before = countersOf(socket)
    return {
      receivedBytes: before.readBytes - readBytes,
      drainedBytes: isBlocked ? Math.max(0, before.takenBytes - takenBytes) : 0,
    }
  }
}

function countersOf(socket: Socket): {
  readonly readBytes: number
  readonly takenBytes: number
  readonly isBlocked: boolean
} {
  const handle = Reflect.get(socket, '_handle') as HandleCounters | null | undefined // decoder: Node defines it
  const { bytesWritten = 0, writeQueueSize = 0 } = handle?._parent ?? handle ?? {}
  const takenBytes = bytesWritten - writeQueueSize
  return { readBytes: socket.bytesRead, takenBytes, isBlocked: writeQueueSize > 0 }
}
