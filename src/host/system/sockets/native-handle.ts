/**
 * Finds the native handle of a socket or an HTTP/2 stream. Node.js does not document it, so every user must also work
 * without one.
 */
import type { Duplex } from 'node:stream'
import { isTestedNode } from '../node-version.ts'

/** Node's `WriteWrap`. */
export interface WriteRequest {
  /** Gets 0, or a negative error number. */
  oncomplete: (status: number) => void
  /** Keeps the bytes from being collected while native code points to them. */
  buffer: unknown
  /** The status of a write that completed before it returned, or else null. */
  readonly writeStatus: number | null
}

/** A write's request, or its status if it needed none. */
export type WriteResult = WriteRequest | number

/** The methods of Node's `StreamBase`. */
export interface NativeHandle {
  /** Negative without a descriptor, and on Windows. */
  readonly fd: number
  readonly useUserBuffer: (buffer: Uint8Array) => void
  readonly writev: (request: null, parts: readonly Uint8Array[], areBytes: true) => WriteResult
  writeBuffer: (request: null, bytes: Uint8Array) => WriteResult
}

/** Returns undefined if the stream is not open, or if this runtime implements it differently. */
export function nativeHandleOf(stream: Duplex): NativeHandle | undefined {
  const key = symbolOf(stream, 'kHandle')
  const handle = (key && Reflect.get(stream, key)) as Partial<NativeHandle> | null | undefined // decoder: Node defines it
  const isKnown = handle?.useUserBuffer && handle.writeBuffer && handle.writev
  return isTestedNode && isKnown ? (handle as NativeHandle) : undefined
}

/** Finds the key of an object's own or inherited member by the description of its symbol. */
export function symbolOf(object: object | null, name: string): symbol | undefined {
  if (object === null) return undefined
  const own = Object.getOwnPropertySymbols(object).find(({ description }) => description === name)
  return own ?? symbolOf(Reflect.getPrototypeOf(object), name)
}
