/**
 * The file that the floor measurement writes. Each frame is a separate write, because larger writes can cost ten times
 * the CPU time (see `host/system/files/system-file.ts`). Without O_DSYNC, it syncs in the background as a broker does.
 */
import { constants } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'

const bytesMax = 4 * 1024 ** 3
const syncBytes = 16 * 1024 ** 2

/** Wraps around to the start of the file at 4 GiB. */
export class FrameFile {
  readonly #file: FileHandle
  readonly #isDurable: boolean
  #at = 0
  #dirtyBytes = 0

  private constructor(file: FileHandle, isDurable: boolean) {
    this.#file = file
    this.#isDurable = isDurable
  }

  /** With `isDurable`, each write is on disk when it returns (O_DSYNC). */
  static async open(path: string, isDurable: boolean): Promise<FrameFile> {
    const flags = constants.O_RDWR | constants.O_CREAT | (isDurable ? constants.O_DSYNC : 0)
    return new FrameFile(await open(path, flags), isDurable)
  }

  async append(frame: Uint8Array): Promise<void> {
    const at = this.#at
    this.#at = at > bytesMax ? 0 : at + frame.length
    await this.#file.write(frame, 0, frame.length, at)
    this.#dirtyBytes += frame.length
    if (this.#isDurable || this.#dirtyBytes < syncBytes) return
    this.#dirtyBytes = 0
    this.#file.datasync().catch(() => undefined) // The next write will fail too.
  }

  async read(at: number, length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafeSlow(length)
    await this.#file.read(bytes, 0, length, at)
    return bytes
  }

  async close(): Promise<void> {
    await this.#file.close()
  }
}
