/**
 * The commit protocol of one writer. Its first write is a fencing write, which moves the pointer and so fails every
 * commit that an earlier writer has in flight. After a write with an unknown outcome it fences again, and continues from
 * whatever the table then holds. Calls must not overlap.
 */
import { timestampOf } from '../../base/ages.ts'
import { present } from '../../base/assert.ts'
import { type Epoch, type TopicId } from '../../base/id.ts'
import {
  type CommitBase,
  committed,
  emptyTable,
  type TableChange,
  type TableMetadata,
  takenOver,
} from '../../core/iceberg/table/table-metadata.ts'
import { type TablePolicy } from '../../core/iceberg/table/table-policy.ts'
import { ObjectStoreFault } from '../ports/object-store.ts'
import { ManifestFiles } from './manifest-files.ts'
import { type TableDeps, TableFault } from './table-deps.ts'
import { newTableUuid, type StoredTable, type TableHead, type TableStore } from './table-store.ts'

/** The leadership of partition 0 that makes a broker the writer. */
export interface WriterTerm {
  readonly topicId: TopicId
  readonly topic: string
  readonly epoch: Epoch
}

export class OwnedTable {
  readonly store: TableStore
  readonly files: ManifestFiles
  readonly #deps: TableDeps
  readonly #term: WriterTerm
  /** The result of this writer's last write, if the store acknowledged it. */
  #owned: StoredTable | undefined

  constructor(deps: TableDeps, term: WriterTerm, store: TableStore) {
    this.#deps = deps
    this.#term = term
    this.store = store
    this.files = new ManifestFiles(store, deps.ports.entropy)
  }

  /** Undefined until `own` succeeds, and after a commit failed. */
  owned(): StoredTable | undefined {
    return this.#owned
  }

  current(): StoredTable {
    return present(this.#owned, 'an owned table')
  }

  /** Confirms that the last write is this writer's, or fences. Creates a table that does not exist. */
  async own(policy: TablePolicy): Promise<void> {
    const found = await this.store.current(this.#owned).catch((cause: unknown) => {
      const isCorrupt = cause instanceof ObjectStoreFault && cause.code === 'damaged'
      throw isCorrupt ? this.#needsRebuild(cause.message) : cause
    })
    if (found !== undefined && found === this.#owned) return
    this.#owned = undefined
    if (found === undefined) return this.#create(policy)
    this.#checkEpoch(found)
    if (found.metadata.isDeleted) return this.#write(found, this.#empty(found, policy))
    if (found.metadata.location !== this.store.location)
      throw this.#needsRebuild(
        `The table was written at ${found.metadata.location}, and its files name that location`,
      )
    await this.#write(found, takenOver(this.#baseOf(found, policy), this.#term.epoch))
  }

  async commit(policy: TablePolicy, change: TableChange): Promise<void> {
    const current = this.current()
    await this.#write(current, committed(this.#baseOf(current, policy), change))
  }

  /** Replaces the table with an empty one, even if it is unreadable. Its files become garbage. */
  async reset(policy: TablePolicy): Promise<void> {
    const head = await this.store.currentOrHead()
    if ('metadata' in head) this.#checkEpoch(head)
    await this.#write(head, this.#empty(head, policy))
  }

  async #create(policy: TablePolicy): Promise<void> {
    // A new table would sweep those files, although restoring the pointer would bring the old one back.
    if ((await this.store.list()).some((path) => path.startsWith('data/')))
      throw this.#needsRebuild(
        `${this.store.location} has data files, but no metadata/version-hint.text`,
      )
    const head = { version: 0, pointerTag: undefined }
    await this.#write(head, this.#empty(head, policy))
  }

  async #write(head: TableHead, metadata: TableMetadata): Promise<void> {
    this.#owned = undefined
    this.#owned = await this.store.commit(head, metadata)
    if (this.#owned === undefined) throw new TableFault('Another write to the table came first')
  }

  #checkEpoch({ metadata }: StoredTable): void {
    if (metadata.epoch > this.#term.epoch)
      throw new TableFault(
        `A writer of leader epoch ${metadata.epoch} has taken over the table from epoch ${this.#term.epoch}`,
      )
  }

  #baseOf({ metadata, path }: StoredTable, policy: TablePolicy): CommitBase {
    return { metadata, path, policy, ...this.#deps.time.now() }
  }

  #empty(head: TableHead, policy: TablePolicy): TableMetadata {
    const identity = {
      ...this.#term,
      version: head.version + 1,
      uuid: newTableUuid(this.#deps.ports.entropy),
      location: this.store.location,
      isDeleted: false,
      updatedAtMs: timestampOf(this.#deps.time.now()),
    }
    return emptyTable(identity, policy)
  }

  #needsRebuild(problem: string): TableFault {
    return new TableFault(
      `${problem}. Repair the warehouse, or fill the table again from the topic: sluice table rebuild ${this.#term.topic}`,
      { isPermanent: true },
    )
  }
}
