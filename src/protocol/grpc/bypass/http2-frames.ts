/** The parts of HTTP/2's frame layout (RFC 9113 §4.1) that the bypass reads and writes. */
import { setInt32, uint32At } from '../../../base/big-endian.ts'

/** A client's first bytes, `PRI * HTTP/2.0…`. A SETTINGS frame follows them. */
export const prefaceBytes = 24
export const headerBytes = 9
const settingBytes = 6
const windowUpdateBytes = headerBytes + 4

/** A peer accepts frames of the `initial` size until its settings say otherwise. */
export const payloadBytesMax = { initial: 16_384, largest: 2 ** 24 - 1 } as const

export const frameTypes = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  windowUpdate: 8,
  continuation: 9,
} as const

export const frameFlags = { endStream: 1, ack: 1, endHeaders: 4 } as const

export const settingIds = { initialWindowSize: 4, maxFrameSize: 5 } as const

export interface FrameHeader {
  readonly length: number
  readonly type: number
  readonly flags: number
  readonly streamId: number
}

export function readFrameHeader(bytes: Uint8Array, at: number): FrameHeader {
  return {
    length: ((bytes[at] ?? 0) << 16) | ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0),
    type: bytes[at + 3] ?? 0,
    flags: bytes[at + 4] ?? 0,
    streamId: uint31At(bytes, at + 5),
  }
}

export function writeFrameHeader(out: Uint8Array, at: number, header: FrameHeader): void {
  setInt32(out, at, (header.length << 8) | header.type)
  out[at + 4] = header.flags
  setInt32(out, at + 5, header.streamId)
}

/** Stream 0 stands for the connection. */
export function windowUpdateFrame(streamId: number, bytes: number): Uint8Array {
  const frame = new Uint8Array(windowUpdateBytes)
  writeFrameHeader(frame, 0, { length: 4, type: frameTypes.windowUpdate, flags: 0, streamId })
  setInt32(frame, headerBytes, bytes)
  return frame
}

/** Reads a stream ID or a window increment, whose first bit is reserved. */
export function uint31At(bytes: Uint8Array, at: number): number {
  return uint32At(bytes, at) & 0x7fffffff
}

/** Returns the last value that the payload of a SETTINGS frame has for a setting. */
export function settingOf(payload: Uint8Array, id: number): number | undefined {
  let value: number | undefined
  for (let at = 0; at + settingBytes <= payload.length; at += settingBytes)
    if (uint32At(payload, at) >>> 16 === id) value = uint32At(payload, at + 2)
  return value
}
