/**
 * Stores a value of any size that a node rewrites periodically, and can run without. The value is one line of
 * checksummed JSON, written in place to `PATH.0` and `PATH.1` in turn, so a torn or failed write leaves the previous one.
 * Whether a directory has failed is decided by the writes of its logs, so no call throws a `StorageFault`. The exception is a
 * shortage during `load`, because a value that seems to be missing would make the directory look rolled back.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { parseChecksummed, withChecksum } from '../../base/checksummed-json.ts'
import { isShortage, StorageFault } from '../../ports/fault.ts'
import { writeAt } from '../../ports/file-store.ts'
import { type Ports } from '../../ports/ports.ts'

export type CheckpointPorts = Pick<Ports, 'files' | 'telemetry'>

interface Slot<T> {
  readonly sequence: number
  readonly value: T
}

const format = 1
const lineFeed = 0x0a

/** The owner must not make concurrent calls. */
export class CheckpointFile<T> {
  readonly #ports: CheckpointPorts
  readonly #path: string
  #sequence = 0
  /** The JSON of the last value that this process saved. */
  #savedJson: string | undefined
  #isFailing = false

  constructor(ports: CheckpointPorts, path: string) {
    this.#ports = ports
    this.#path = path
  }

  /** Returns the newest intact value, if there is one. */
  async load(): Promise<T | undefined> {
    const [first, second] = [await this.#read(0), await this.#read(1)]
    const newest = (second?.sequence ?? -1) > (first?.sequence ?? -1) ? second : first
    this.#sequence = newest?.sequence ?? 0
    return newest?.value
  }

  /** Returns true once the value is durable. An unchanged value is not written again. */
  async save(value: T): Promise<boolean> {
    const json = JSON.stringify(value)
    if (json === this.#savedJson && !this.#isFailing) return true
    try {
      await this.#write(json)
      // Neither file may keep the value of an earlier process, which would apply again if the other became corrupt.
      if (this.#savedJson === undefined) await this.#write(json)
    } catch (cause) {
      this.#report(cause)
      return false
    }
    this.#savedJson = json
    this.#isFailing = false
    return true
  }

  async #read(index: number): Promise<Slot<T> | undefined> {
    const { files } = this.#ports
    const path = `${this.#path}.${index}`
    try {
      if (!(await files.exists(path))) return undefined
      const file = await files.open(path, { mode: 'read' })
      try {
        const bytes = await file.read(0, await file.size())
        const line = bytes.subarray(0, bytes.indexOf(lineFeed))
        return parseChecksummed(line, format) as unknown as Slot<T> // decoder
      } finally {
        await file.close()
      }
    } catch (cause) {
      if (cause instanceof StorageFault && isShortage(cause)) throw cause
      if (!(cause instanceof MalformedBytesError)) this.#report(cause)
      return undefined
    }
  }

  async #write(json: string): Promise<void> {
    const { files } = this.#ports
    const sequence = this.#sequence + 1
    const path = `${this.#path}.${sequence % 2}`
    const isFirst = this.#savedJson === undefined
    const isNew = (isFirst || this.#isFailing) && !(await files.exists(path))
    const file = await files.open(path, { mode: isNew ? 'create' : 'write', durable: true })
    try {
      const line = withChecksum(`{"format":${format},"sequence":${sequence},"value":${json}}`)
      await writeAt(file, 0, [line])
    } finally {
      await file.close()
    }
    // The file may exist although the sync of its directory failed.
    if (isFirst || this.#isFailing) await files.syncDirectory(path.slice(0, path.lastIndexOf('/')))
    this.#sequence = sequence
  }

  #report(cause: unknown): void {
    if (!(cause instanceof StorageFault)) throw cause
    if (!this.#isFailing)
      this.#ports.telemetry.log('warn', 'checkpoint-file-failed', { path: this.#path, cause })
    this.#isFailing = true
  }
}
