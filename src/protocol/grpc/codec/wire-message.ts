/**
 * An outgoing message. Its fields are encoded at once, and its records are attached by reference, so that they are
 * copied at most once: into the outgoing frame.
 */
import { releaseSlice } from '../../../base/buffer-refcount.ts'

/**
 * The only members that grpc-js 1.14 uses on a serialized message: `length` on the client, `byteLength` on the server,
 * and `copy`. A Buffer satisfies this interface.
 */
export interface WireMessage {
  readonly length: number
  readonly byteLength: number
  /** Writes the message into `out` at position `at`. The record bytes must not change before this call. */
  readonly copy: (out: Uint8Array, at: number) => void
}

/** Casts a message for the grpc-js typings, which require a Buffer although a `WireMessage` is enough. */
export function asBuffer(message: WireMessage): Buffer {
  return message as Buffer
}

/** Bytes that follow the first `at` encoded bytes of a message. */
export interface Attachment {
  at: number
  readonly bytes: Uint8Array
  /** True for large slices of a log, which may be sent from their own buffer. */
  readonly isReferable: boolean
  /** True for slices of a log, which are released once they are copied or sent. */
  readonly isStored: boolean
}

/** Stored records that are sent from their own buffer, after the first `at` bytes of the frame. */
export interface ReferencedSlice {
  readonly at: number
  readonly slice: Uint8Array
}

/** Below this length, a loop copies faster than a view can be created. */
const loopBytesMax = 256

export interface EncodedParts {
  readonly slab: Uint8Array
  readonly from: number
  readonly to: number
  readonly attachments: readonly Attachment[]
  readonly attachedBytes: number
  readonly referableBytes: number
}

export class EncodedMessage implements WireMessage {
  readonly length: number
  readonly byteLength: number
  /** The part of `length` that `copy` can leave out. */
  readonly referableBytes: number
  #parts: EncodedParts

  constructor(parts: EncodedParts) {
    this.length = parts.to - parts.from + parts.attachedBytes
    this.byteLength = this.length
    this.referableBytes = parts.referableBytes
    this.#parts = parts
  }

  /** Copies the encoded fields out of their slab. A message that waits would otherwise keep far more than its length. */
  detach(): void {
    const { slab, from, to } = this.#parts
    this.#parts = { ...this.#parts, slab: slab.slice(from, to), from: 0, to: to - from }
  }

  /** With `skipsReferable`, large stored records are returned instead of being copied, and the caller releases them. */
  copy(out: Uint8Array, start: number, skipsReferable = false): readonly ReferencedSlice[] {
    const references: ReferencedSlice[] = []
    const { slab, from, to, attachments } = this.#parts
    let next = from
    let at = start
    for (let index = 0; index <= attachments.length; index++) {
      const attachment = attachments[index]
      const end = attachment === undefined ? to : from + attachment.at
      if (end - next > loopBytesMax) {
        out.set(slab.subarray(next, end), at)
        at += end - next
        next = end
      } else while (next < end) out[at++] = slab[next++] ?? 0
      if (attachment === undefined) break
      const { bytes, isReferable, isStored } = attachment
      if (isReferable && skipsReferable) references.push({ at, slice: bytes })
      else {
        out.set(bytes, at)
        at += bytes.length
        if (isStored) releaseSlice(bytes)
      }
    }
    return references
  }
}
