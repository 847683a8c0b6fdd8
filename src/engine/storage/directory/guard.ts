/**
 * Says whether a directory may be written to, and runs its writes. After a failed write no other one begins:
 * LevelDB loses later synced writes after a full disk, and after a failed sync the kernel may show pages that no
 * disk has.
 */
import { StorageFault } from '../../ports/fault.ts'
import { type File } from '../../ports/file-store.ts'
import { type DirectorySpace } from './directory-space.ts'

/** Guards the writes of one life of a directory, from its recovery to its close or first failed write. */
export class Guard {
  readonly #path: string
  readonly #disk: Pick<DirectorySpace, 'level'>
  readonly #failed: ((failure: StorageFault) => void)[] = []
  #failure: StorageFault | undefined
  #isClosing = false

  constructor(path: string, disk: Pick<DirectorySpace, 'level'>) {
    this.#path = path
    this.#disk = disk
  }

  /** Runs work that writes, unless a write failed before; its failure is the directory's failure. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    this.assertSound()
    try {
      return await work()
    } catch (cause) {
      this.fail(cause)
      throw cause
    }
  }

  /** A write failed: nothing is written any more. */
  fail(cause: unknown): void {
    if (this.#failure !== undefined) return
    const isNoSpace = cause instanceof StorageFault && cause.code === 'no-space'
    const why = cause instanceof Error ? cause.message : String(cause)
    const message = `${this.#path} does not accept writes: ${why}`
    this.#failure = new StorageFault(isNoSpace ? 'no-space' : 'poisoned', message, { cause })
    for (const failed of this.#failed) failed(this.#failure)
  }

  /** The fault of the first failed write: `no-space` after a full disk, else `poisoned`. */
  failure(): StorageFault | undefined {
    return this.#failure
  }

  /** Calls `failed` in the very turn of the first failed write: nothing that is in flight is answered after it. */
  onFailure(failed: (failure: StorageFault) => void): void {
    if (this.#failure === undefined) this.#failed.push(failed)
    else failed(this.#failure)
  }

  /** The directory closes: callers are refused, and what they asked for before is finished. */
  close(): void {
    this.#isClosing = true
  }

  isWritable(): boolean {
    return this.#failure === undefined && !this.#isClosing
  }

  /** Throws after a failed write. */
  assertSound(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Throws when callers may write nothing. */
  assertWritable(): void {
    this.assertSound()
    if (this.#isClosing) throw new StorageFault('closed', `${this.#path} is closing`)
  }

  /** Throws when callers may append nothing. */
  assertAppendable(): void {
    this.assertWritable()
    if (this.#disk.level() === 'full')
      throw new StorageFault('no-space', `the disk of ${this.#path} is full`)
  }
}

/** Makes a new file ready; it is closed when that fails, since nobody else knows of it yet. */
export async function closeOnFailure(file: File, work: () => Promise<void>): Promise<void> {
  try {
    await work()
  } catch (cause) {
    await file.close().catch(() => undefined) // the first failure is the one to tell
    throw cause
  }
}
