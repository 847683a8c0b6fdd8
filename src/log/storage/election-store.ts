/**
 * Persists the epoch, leader and vote of a Raft voter, like Kafka's `quorum-state` file. `save` writes and syncs both
 * slots of a two-slot file in turn before it resolves, so a single flipped bit cannot make the node vote twice in one
 * epoch.
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts'
import { directoryId, epoch, isUuid, nodeId } from '../../base/id.ts'
import { type ElectionState } from '../../cluster/raft/core/election-state.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type FileStore } from '../../ports/file-store.ts'
import { TwoSlotFile } from './directory/two-slot-file.ts'

const formatNumber = 1

export class ElectionStore {
  readonly #path: string
  readonly #file: TwoSlotFile
  #failure: { readonly cause: unknown } | undefined
  #state: ElectionState | undefined

  private constructor(path: string, file: TwoSlotFile) {
    const bytes = file.load()
    this.#path = path
    this.#file = file
    this.#state = bytes === undefined ? undefined : decode(bytes, path)
  }

  /** Opens the file, creating it if it does not exist. */
  static async open(options: {
    readonly files: FileStore
    readonly path: string
  }): Promise<ElectionStore> {
    const { files, path } = options
    if (await files.exists(path)) {
      const file = await TwoSlotFile.open(files, path)
      const store = new ElectionStore(path, file)
      // The previous process may have crashed between the two slot writes. Rewrite both before the state is used.
      if (store.#state !== undefined) await store.save(store.#state)
      return store
    }
    const file = await TwoSlotFile.create(files, path)
    await files.syncDirectory(path.slice(0, path.lastIndexOf('/')))
    return new ElectionStore(path, file)
  }

  /** Returns the last saved state, or undefined before the first save. */
  load(): ElectionState | undefined {
    return this.#state
  }

  /** Resolves when `state` is durable in both slots. After one failed save, all later saves fail. */
  async save(state: ElectionState): Promise<void> {
    if (this.#failure !== undefined) {
      const { cause } = this.#failure
      throw new StorageFault(
        'poisoned',
        `${this.#path} does not accept writes after an earlier failure`,
        { cause },
      )
    }
    try {
      await this.#file.writeBoth(encode(state))
    } catch (cause) {
      this.#failure = { cause }
      throw cause
    }
    this.#state = state
  }

  /** Closes the file. Idempotent. */
  async close(): Promise<void> {
    await this.#file.close()
  }
}

function encode(state: ElectionState): Uint8Array {
  const writer = new ByteWriter(64).uint8(formatNumber).int32(state.epoch)
  writer.int32(state.leaderId ?? -1)
  writer.int32(state.votedFor?.nodeId ?? -1)
  if (state.votedFor !== undefined) writer.text(state.votedFor.directoryId)
  return writer.finish()
}

function decode(bytes: Uint8Array, path: string): ElectionState {
  const reader = new ByteReader(bytes)
  const format = reader.uint8()
  if (format !== formatNumber)
    throw new StorageFault('denied', `${path} has format ${format}, expected ${formatNumber}`)
  const savedEpoch = epoch(reader.int32())
  const leader = reader.int32()
  const candidate = reader.int32()
  const directory = candidate < 0 ? '' : reader.text()
  return {
    epoch: savedEpoch,
    ...(leader < 0 ? {} : { leaderId: nodeId(leader) }),
    ...(isUuid(directory)
      ? { votedFor: { nodeId: nodeId(candidate), directoryId: directoryId(directory) } }
      : {}),
  }
}
