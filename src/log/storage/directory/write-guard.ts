/**
 * Runs every write of a log directory and tracks whether writes are still allowed. No write starts after one has
 * failed: LevelDB loses later synced writes after a full disk, and after a failed fsync the page cache may hold data
 * that is not on disk.
 */
import { isShortage, StorageFault } from '../../../ports/fault.ts'
import { type DirectorySpace } from './directory-space.ts'

/** True if the directory can be recovered in place once space, descriptors or memory are available again. */
export function isTransient(cause: unknown): cause is StorageFault {
  return cause instanceof StorageFault && (cause.code === 'no-space' || isShortage(cause))
}

/** Guards the writes of one directory incarnation, from recovery until close or the first failed write. */
export class WriteGuard {
  readonly #path: string
  readonly #disk: Pick<DirectorySpace, 'level'>
  readonly #listeners: ((failure: StorageFault) => void)[] = []
  #failure: StorageFault | undefined
  #isClosing = false

  constructor(path: string, disk: Pick<DirectorySpace, 'level'>) {
    this.#path = path
    this.#disk = disk
  }

  /** Runs `work` unless an earlier write has failed. If `work` throws, the directory fails. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    this.assertNotFailed()
    try {
      return await work()
    } catch (cause) {
      this.fail(cause)
      throw cause
    }
  }

  /** Records a failed write, which blocks all further writes. */
  fail(cause: unknown): void {
    if (this.#failure !== undefined) return
    const reason = cause instanceof Error ? cause.message : String(cause)
    const message = `${this.#path} does not accept writes: ${reason}`
    this.#failure = new StorageFault(isTransient(cause) ? cause.code : 'poisoned', message, {
      cause,
    })
    for (const listener of this.#listeners) listener(this.#failure)
  }

  /** Returns the fault of the first failed write. Its code is `poisoned` unless it is transient. */
  failure(): StorageFault | undefined {
    return this.#failure
  }

  /**
   * Registers a listener that is called synchronously on the first failed write, so that nothing in flight is
   * acknowledged afterwards.
   */
  onFailure(listener: (failure: StorageFault) => void): void {
    if (this.#failure === undefined) this.#listeners.push(listener)
    else listener(this.#failure)
  }

  /** Starts the shutdown: new requests are rejected, and accepted ones are completed. */
  close(): void {
    this.#isClosing = true
  }

  isWritable(): boolean {
    return this.#failure === undefined && !this.#isClosing
  }

  /** Throws if a write has failed. */
  assertNotFailed(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Throws if a write has failed or the directory is closing. */
  assertWritable(): void {
    this.assertNotFailed()
    if (this.#isClosing) throw new StorageFault('closed', `${this.#path} is closing`)
  }

  /** Like `assertWritable`, but also throws if the disk is full. */
  assertAppendable(): void {
    this.assertWritable()
    if (this.#disk.level() === 'full')
      throw new StorageFault('no-space', `the disk of ${this.#path} is full`)
  }
}
