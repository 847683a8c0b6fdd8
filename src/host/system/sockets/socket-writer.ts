/**
 * Writes to the descriptor of a plaintext socket, which never blocks. The socket's `write` makes the same system call,
 * but also allocates a native request and schedules a tick.
 */
import { writevSync } from 'node:fs'
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { nativeHandleOf } from './native-handle.ts'

/** Returns how many bytes the kernel has taken. The caller must pass the rest to the socket's `write`. */
export type TryWrite = (parts: readonly Uint8Array[]) => number

export function socketWriter(socket: Socket): TryWrite {
  const fd = socket instanceof TLSSocket ? -1 : (nativeHandleOf(socket)?.fd ?? -1)
  return (parts) => {
    // The descriptor of a closed socket may already belong to another connection or to a file.
    if (fd < 0 || !socket.writable || socket.writableLength > 0) return 0
    try {
      return writevSync(fd, parts)
    } catch {
      return 0 // The send buffer is full, or the connection has failed, which the socket's own write then reports.
    }
  }
}
