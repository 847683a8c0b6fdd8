/**
 * The commit protocol of one writer. Its first write is a fencing write, which moves the pointer and so fails every
 * commit that an earlier writer has in flight. After a write with an unknown outcome it fences again, and continues from
 * whatever the table then holds. Calls must not overlap.
 */
import { present } from '../../../base/assert.ts'
import { type Epoch, type TopicId } from '../../../base/id.ts'
import { firstTimes } from '../core/table/commit-times.ts'
import { idlePolicy } from '../core/table/idle-tables.ts'
import { isBehindMark, isMarkOf, tableMark } from '../core/table/table-mark.ts'
import {
  type Branch,
  branchOf,
  type CommitBase,
  committed,
  currentSchema,
  emptyTable,
  isOutdated,
  rebuildPublished,
  rebuildStarted,
  type TableChange,
  type TableMetadata,
  takenOver,
  withColumnsOf,
} from '../core/table/table-metadata.ts'
import { type TablePolicy } from '../core/table/table-policy.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { ManifestFiles } from './manifest-files.ts'
import { type TableDeps, TableFault } from './table-deps.ts'
import {
  missingTable,
  newTableUuid,
  type StoredTable,
  type TableHead,
  type TableStore,
} from './table-store.ts'
import { markLevel, storeMarkKey } from '../../tiered-storage/core/index.ts'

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
  readonly #markKey: string
  /** The result of this writer's last write, if the store acknowledged it. */
  #owned: StoredTable | undefined
  #fenceCount = 0

  constructor(deps: TableDeps, term: WriterTerm, store: TableStore) {
    this.#deps = deps
    this.#term = term
    this.#markKey = storeMarkKey('table', term.topicId)
    this.store = store
    this.files = new ManifestFiles(store, deps.ports.entropy)
  }

  /** Undefined until `own` succeeds, and after a commit failed. */
  owned(): StoredTable | undefined {
    return this.#owned
  }

  /** How often `own` has found something other than this writer's last write. */
  fenceCount(): number {
    return this.#fenceCount
  }

  current(): StoredTable {
    return present(this.#owned, 'an owned table')
  }

  branch(branch: Branch = 'written'): TableMetadata {
    return branchOf(this.current().metadata, branch)
  }

  /**
   * Like `own`, for a table without a writer. It needs no fence, because its commits read no records. Returns false if
   * there is no table.
   */
  async adopt(): Promise<boolean> {
    const mark = this.#deps.marks.get(this.#markKey)
    const found = await this.store.current(this.#owned)
    if (found !== this.#owned) this.#fenceCount += 1
    this.#owned = undefined
    if (found === undefined || found.metadata.isDeleted) return false
    if (isBehindMark(found.metadata, mark) || found.metadata.location !== this.store.location)
      throw new TableFault(
        `${this.store.location} has an older or a moved copy of the table. Restore the current warehouse`,
      )
    this.#owned = found
    return true
  }

  /** Confirms that the last write is this writer's, or fences. Creates a table that has never existed. */
  async own(policy: TablePolicy): Promise<void> {
    const mark = this.#deps.marks.get(this.#markKey)
    const found = await this.store.current(this.#owned).catch((cause: unknown) => {
      const isCorrupt = cause instanceof ObjectStoreFault && cause.code === 'damaged'
      throw isCorrupt ? this.#needsRebuild(cause.message) : cause
    })
    if (found !== undefined && found === this.#owned) {
      this.#markIfNew(found.metadata)
      return
    }
    this.#owned = undefined
    this.#fenceCount += 1
    if (found === undefined) return this.#create(policy, mark)
    if (isBehindMark(found.metadata, mark))
      throw new TableFault(
        `${this.store.location} has an older state of the table than the cluster has written. Restore the current warehouse, or continue without the rows that the topic no longer has: sluice table resume ${this.#term.topic}`,
        { isPermanent: true },
      )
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
    const base = this.#baseOf(current, policy)
    const next = committed(base, change)
    const unexpired = committed(base, { ...change, postponesExpiry: true })
    const isSafe =
      next.snapshots.length === unexpired.snapshots.length || (await this.hasLatestLimits(policy))
    await this.#write(current, isSafe ? next : unexpired)
  }

  /** Whether rows and snapshots may expire by this policy. A lagging broker's may be outdated. */
  async hasLatestLimits({ retentionMs, snapshotCount }: TablePolicy): Promise<boolean> {
    if (!(await this.#deps.confirmConfigs())) return false
    const latest = idlePolicy(this.#deps.metadata.current(), this.current().metadata)
    return latest.retentionMs === retentionMs && latest.snapshotCount === snapshotCount
  }

  async updateIfOutdated(policy: TablePolicy): Promise<void> {
    if (isOutdated(this.#baseOf(this.current(), policy))) await this.commit(policy, {})
  }

  /** Like `own`, but accepts a table that is behind its mark. Returns whether it was. */
  async ownEvenIfOlder(policy: TablePolicy): Promise<boolean> {
    const mark = this.#deps.marks.get(this.#markKey)
    const head = await this.store.currentOrHead()
    const isOlder = 'metadata' in head && isBehindMark(head.metadata, mark)
    if (isOlder && !(await this.#deps.marks.remove(this.#markKey)))
      throw new TableFault('The controller has not recorded the change')
    await this.own(policy)
    return isOlder
  }

  /** Starts a rebuild. A table that cannot be served meanwhile is emptied at once, and its files become garbage. */
  async rebuild(policy: TablePolicy, resetsColumns = false): Promise<void> {
    const found = await this.store.currentOrHead()
    if ('metadata' in found) this.#checkEpoch(found)
    const version = Math.max(found.version, markLevel(this.#deps.marks.get(this.#markKey)))
    const head = { version, pointerTag: found.pointerTag }
    const empty = this.#empty(head, policy)
    if (!('metadata' in found) || found.metadata.isDeleted) return this.#write(head, empty)
    const next = resetsColumns ? empty : withColumnsOf(found.metadata, empty)
    const isServed = found.metadata.location === this.store.location
    await this.#write(head, isServed ? rebuildStarted(this.#baseOf(found, policy), next) : next)
  }

  async publishRebuild(policy: TablePolicy): Promise<void> {
    const [current, rebuild] = [this.current(), this.branch()]
    const change = {
      operation: 'overwrite',
      schema: currentSchema(rebuild),
      added: [],
      removed: [],
    } as const
    const snapshot = await this.files.writeSnapshot(rebuild, change)
    await this.#write(current, rebuildPublished(this.#baseOf(current, policy), snapshot))
  }

  async #create(policy: TablePolicy, mark: string | undefined): Promise<void> {
    // A new table would sweep those files, although restoring the pointer would bring the old one back.
    if ((await this.store.list()).some((path) => path.startsWith('data/')))
      throw this.#needsRebuild(
        `${this.store.location} has data files, but no metadata/version-hint.text`,
      )
    if (mark !== undefined) throw this.#needsRebuild(missingTable(this.store))
    const head = { version: 0, pointerTag: undefined }
    await this.#write(head, this.#empty(head, policy))
  }

  async #write(head: TableHead, metadata: TableMetadata): Promise<void> {
    this.#owned = undefined
    this.#owned = await this.store.commit(head, metadata)
    if (this.#owned === undefined) throw new TableFault('Another write to the table came first')
    this.#markIfNew(metadata)
  }

  #markIfNew(metadata: TableMetadata): void {
    const { marks } = this.#deps
    if (!isMarkOf(marks.get(this.#markKey), metadata))
      marks.raiseSoon(this.#markKey, tableMark(metadata))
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
      ...firstTimes(head.version + 1, this.#deps.time.now()),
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
