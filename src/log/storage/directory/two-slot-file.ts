/**
 * A small, crash-safe file with two checksummed slots, 4 KiB apart. The newer valid slot is authoritative and a write
 * always goes to the other one, so a torn write or a flipped bit leaves one slot intact. Slot layout:
 *
 *     offset  bytes  field
 *          0      4  magic
 *          4      8  sequence number
 *         12      4  payload length n
 *         16      n  payload
 *     16 + n      4  CRC32C of all preceding bytes
 */
import { crc32c } from '../../../base/crc32c.ts'
import { int64At, setInt32, setInt64, uint32At } from '../../../base/big-endian.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type File, type FileStore, type WriteListener } from '../../../ports/file-store.ts'
import { closeOnFailure } from './close-on-failure.ts'

const magic = 0x534c3253
const slotBytes = 4096
const headerBytes = 16
const crcBytes = 4

interface Slot {
  readonly sequence: number
  readonly bytes: Uint8Array
}

/** An open two-slot file. The owner must not issue concurrent writes. */
export class TwoSlotFile {
  readonly #file: File
  #sequence: number
  #slotIndex: number
  #bytes: Uint8Array | undefined

  private constructor(file: File, newest: Slot | undefined, slotIndex: number) {
    this.#file = file
    this.#sequence = newest?.sequence ?? 0
    this.#bytes = newest?.bytes
    this.#slotIndex = slotIndex
  }

  /** Creates and syncs a file with two empty slots. The caller syncs the parent directory. */
  static async create(files: FileStore, path: string): Promise<TwoSlotFile> {
    const file = await files.open(path, { mode: 'create', durable: true })
    await closeOnFailure(file, async () => {
      await file.allocate(2 * slotBytes)
      await file.sync()
    })
    return new TwoSlotFile(file, undefined, 0)
  }

  /** Opens the file. Rejects with `corrupt` if it has been written to but neither slot is valid. */
  static async open(
    files: FileStore,
    path: string,
    mode: 'read' | 'write' = 'write',
  ): Promise<TwoSlotFile> {
    const file = await files.open(path, { mode, durable: mode === 'write' })
    const bytes = await closeOnFailure(file, async () => file.read(0, 2 * slotBytes))
    const slots = [decodeSlot(bytes, 0), decodeSlot(bytes, slotBytes)]
    const [first, second] = slots
    if (first === undefined && second === undefined && bytes.some((byte) => byte !== 0)) {
      await file.close()
      throw new StorageFault('corrupt', `both slots of ${path} are corrupt`)
    }
    const isSecondNewer = (second?.sequence ?? -1) > (first?.sequence ?? -1)
    return isSecondNewer ? new TwoSlotFile(file, second, 1) : new TwoSlotFile(file, first, 0)
  }

  /** Returns the payload of the newest valid slot, or undefined before the first write. */
  load(): Uint8Array | undefined {
    return this.#bytes
  }

  /** Overwrites the older slot. The write is durable when this resolves. */
  async write(bytes: Uint8Array): Promise<void> {
    const failure = await new Promise<unknown>((resolve) => {
      this.submit(bytes, resolve)
    })
    if (failure !== undefined) throw failure as Error
  }

  /** Like `write`, with a callback. */
  submit(bytes: Uint8Array, listener: WriteListener): void {
    const slot = new Uint8Array(headerBytes + bytes.length + crcBytes)
    this.#sequence += 1
    this.#slotIndex = 1 - this.#slotIndex
    setInt32(slot, 0, magic)
    setInt64(slot, 4, this.#sequence)
    setInt32(slot, 12, bytes.length)
    slot.set(bytes, headerBytes)
    setInt32(slot, slot.length - crcBytes, crc32c(slot.subarray(0, slot.length - crcBytes)))
    this.#file.submit({ position: this.#slotIndex * slotBytes, slices: [slot] }, (failure) => {
      if (failure === undefined) this.#bytes = bytes
      listener(failure)
    })
  }

  /** Writes both slots in turn, so that neither holds an older payload. */
  async writeBoth(bytes: Uint8Array): Promise<void> {
    await this.write(bytes)
    await this.write(bytes)
  }

  /** Closes the file. Idempotent. */
  async close(): Promise<void> {
    await this.#file.close()
  }
}

function decodeSlot(bytes: Uint8Array, at: number): Slot | undefined {
  if (bytes.length < at + headerBytes + crcBytes) return undefined
  const length = uint32At(bytes, at + 12)
  const crcAt = at + headerBytes + length
  if (uint32At(bytes, at) !== magic || length > slotBytes - headerBytes - crcBytes) return undefined
  if (crcAt + crcBytes > bytes.length) return undefined
  if (uint32At(bytes, crcAt) !== crc32c(bytes.subarray(at, crcAt))) return undefined
  return {
    sequence: int64At(bytes, at + 4),
    bytes: bytes.slice(at + headerBytes, crcAt),
  }
}
