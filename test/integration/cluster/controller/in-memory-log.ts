/**
 * An in-memory metadata log with one voter. It commits each batch one virtual millisecond after the append, unless the
 * test holds commits or revokes leadership. Records are encoded and decoded, as in the real log.
 */
import { epoch, nodeId, offset, type Epoch, type Offset } from '../../../../src/base/id.ts'
import { applyRecords } from '../../../../src/cluster/metadata/core/delta/apply.ts'
import { decodeRecord } from '../../../../src/cluster/metadata/core/record-codec.ts'
import { type MetadataRecord } from '../../../../src/cluster/metadata/core/records/record.ts'
import { type ControllerLog } from '../../../../src/cluster/controller/controller-log.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type MetadataPublisher } from '../../../../src/cluster/raft/metadata-publisher.ts'
import { Notifier } from '../../../../src/runtime/notifier.ts'

interface Pending {
  readonly baseOffset: Offset
  readonly records: readonly MetadataRecord[]
  readonly settle: (isCommitted: boolean) => void
}

export class InMemoryLog implements ControllerLog {
  readonly leadershipChanged = new Notifier()
  /** While set, batches are appended but not committed. */
  isHeld = false
  /** While set, appends are rejected as if the real queue were full. */
  isFull = false
  readonly batches: (readonly MetadataRecord[])[] = []
  readonly #clock: Clock
  readonly #publisher: MetadataPublisher
  #epoch = epoch(0)
  #since: Offset | undefined
  #end = offset(0)
  #pending: Pending[] = []

  constructor(clock: Clock, publisher: MetadataPublisher) {
    this.#clock = clock
    this.#publisher = publisher
  }

  readonly leadership = (): ReturnType<ControllerLog['leadership']> =>
    this.#since === undefined
      ? { epoch: this.#epoch, isLeader: false }
      : { epoch: this.#epoch, leaderId: nodeId(1), isLeader: true }

  readonly checkpointer = { isUnconfirmed: (): boolean => false }
  readonly seekers = { reports: (): [] => [], noteResignation: (): void => undefined }

  readonly activeSince = (): ReturnType<ControllerLog['activeSince']> =>
    this.#since === undefined ? undefined : { epoch: this.#epoch, offset: this.#since }

  readonly resign = async (): Promise<void> => {
    this.loseLeadership()
    return Promise.resolve()
  }

  readonly endOffset = (): Offset => this.#end

  readonly replicas = (): undefined => undefined

  readonly hasCapacity = (): boolean => !this.isFull

  readonly propose: ControllerLog['propose'] = (batch) => {
    if (this.#since === undefined || batch.epoch !== this.#epoch || this.isFull) return undefined
    const records = batch.records.map((bytes) => {
      const decoded = decodeRecord(bytes)
      if (!decoded.ok) throw new Error(decoded.message)
      return decoded.record
    })
    const baseOffset = this.#end
    this.#end = offset(baseOffset + records.length)
    const committed = new Promise<boolean>((resolve) => {
      this.#pending.push({ baseOffset, records, settle: resolve })
    })
    this.#clock.after(1, () => {
      this.commit()
    })
    return { baseOffset, committed }
  }

  /** Becomes leader of the next epoch, and commits its LeaderChange record immediately. */
  becomeLeader(): void {
    this.#epoch = epoch(this.#epoch + 1)
    this.#end = offset(this.#end + 1)
    this.#since = this.#end
    this.#publish([], this.#end, this.#epoch)
    this.leadershipChanged.notify()
  }

  /** Simulates a voter change, which takes one offset without a metadata record. */
  changeVoters(): void {
    this.#end = offset(this.#end + 1)
  }

  /** Loses leadership and truncates the uncommitted batches. */
  loseLeadership(): void {
    this.#since = undefined
    const lost = this.#pending
    this.#pending = []
    this.#end = this.#publisher.current().offset
    for (const { settle } of lost) settle(false)
    this.leadershipChanged.notify()
  }

  /** Simulates a storage failure: pending batches fail, but this node still leads. */
  fail(): void {
    const lost = this.#pending
    this.#pending = []
    for (const { settle } of lost) settle(false)
  }

  /** Commits the pending batches, unless commits are held. */
  commit(): void {
    if (this.isHeld) return
    const ready = this.#pending
    this.#pending = []
    for (const { baseOffset, records, settle } of ready) {
      this.batches.push(records)
      this.#publish(records, baseOffset, this.#epoch)
      settle(true)
    }
  }

  #publish(records: readonly MetadataRecord[], at: Offset, inEpoch: Epoch): void {
    const image = this.#publisher.current()
    const applied = applyRecords(image, records, { offset: at, epoch: inEpoch })
    this.#publisher.publish(applied.image, applied.delta)
  }
}
