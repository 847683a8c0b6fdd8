/** The copy of one partition while this broker leads it, and the notes that its leader makes in the metadata. */
import { type Moment } from '../../base/ages.ts'
import { type Epoch, type Offset, offset } from '../../base/id.ts'
import { type Halt, type PartitionCopy } from '../../core/api/mirrors.ts'
import { copyAt } from '../../core/metadata/image/mirrors.ts'
import { type MirroredTopicRecord } from '../../core/metadata/records/mirror.ts'
import { type CopyEnd, nextOffsetOf } from '../../core/mirror/history.ts'
import { CopyProgress } from '../../core/mirror/progress.ts'
import { type Leader } from '../../core/replica/leader.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type MirrorParts } from './mirror-parts.ts'
import { type SourcePartition } from './source-cluster.ts'

const noteTimeoutMs = 3000
/** A copy that cannot go on is left alone for so long. */
const restMs = 500
/** The greatest jump ahead of the clock that a copy passes over. */
const jumpMsMax = 61 * 60_000

/** It lives for one leader epoch: all that the next leader needs is in the log and in the notes. */
export class LedCopy {
  readonly hosted: HostedPartition
  readonly leader: Leader
  readonly leaderEpoch: Epoch
  readonly progress = new CopyProgress()
  /** Where the source has the partition; absent while that is not known. */
  place: SourcePartition | undefined
  /** The source's history was found to agree, under this leader of it and over this connection. */
  compared: { readonly sourceEpoch: number; readonly connection: string } | undefined
  /** Nothing is fetched until this much is committed: so three answers at most wait for the followers. */
  commitsFirst = offset(0)
  /** The batches that end the copy are in the log. */
  isTakenOver = false
  readonly #parts: MirrorParts
  #problem: string | undefined
  #restsUntilMs = 0
  #restCount = 0

  constructor(parts: MirrorParts, hosted: HostedPartition, leader: Leader) {
    this.#parts = parts
    this.hosted = hosted
    this.leader = leader
    this.leaderEpoch = leader.registration().leaderEpoch
  }

  noted(): PartitionCopy {
    return copyAt(this.#parts.metadata.current().mirrors, this.hosted)
  }

  /** `noted`, or a note with a newer time at which the copy was current. */
  planNote(): PartitionCopy {
    return this.progress.planNote(this.noted(), this.hosted.config(), progressTime(this.#parts))
  }

  topic(): MirroredTopicRecord | undefined {
    return this.#parts.metadata.current().mirrors.topics.get(this.hosted.topicId)
  }

  isLed(): boolean {
    return this.hosted.state.leader() === this.leader
  }

  /** Whether records of the source belong in it. */
  isCopying(): boolean {
    return this.isLed() && this.topic()?.phase === 'copying' && this.noted().halt === undefined
  }

  end(): CopyEnd {
    const { log } = this.hosted
    return { endOffset: log.endOffset(), leaderEpoch: log.lastEpoch() ?? this.leaderEpoch }
  }

  nextOffset(): Offset {
    return nextOffsetOf(this.noted(), this.hosted.log.endOffset())
  }

  /** Why this broker appends nothing to it now. */
  hindrance(): string | undefined {
    const refused = this.#parts.appender.copyRefusal(this.hosted)
    if (refused !== undefined || this.leader.hasEnoughInSync()) return refused?.message
    return `only ${this.leader.registration().isr.length} of its replicas here are in sync`
  }

  /** Why it does not go on, for people. */
  problem(): string | undefined {
    return this.hindrance() ?? this.#problem
  }

  isResting(): boolean {
    return this.#parts.ports.clock.nowMs() < this.#restsUntilMs
  }

  /** It cannot go on now. Afterwards its history is compared with the source's again. */
  rest(problem: string): void {
    const { clock, telemetry } = this.#parts.ports
    // Once is what every change of a leader brings.
    if (++this.#restCount === 2)
      telemetry.log('warn', 'mirror-waits', { ...this.where(), reason: problem })
    this.#problem = problem
    this.#restsUntilMs = clock.nowMs() + restMs
    this.compared = undefined
  }

  goOn(): void {
    this.#problem = undefined
    this.#restCount = 0
  }

  where(): { readonly topic: string; readonly partition: number } {
    return { topic: this.hosted.topicName, partition: this.hosted.partition }
  }
}

/**
 * Now, for `CopyProgress`. A clock that is an hour ahead for a while stops no copy. A greater jump counts at once: the machine may
 * have slept while the source dropped deletions.
 */
export function progressTime({ time, ports }: MirrorParts): Moment {
  const steady = time.now()
  const wallMs = ports.clock.wallMs()
  return wallMs - steady.wallMs > jumpMsMax ? { nowMs: steady.nowMs, wallMs } : steady
}

/** A change of what is noted of a copy. */
export interface Note {
  readonly led: LedCopy
  /** Made from `led.noted()`, with its version. */
  readonly copy: PartitionCopy
}

export function haltNote(led: LedCopy, halt: Halt): Note {
  return { led, copy: { ...led.noted(), halt } }
}

/**
 * Has the controller store notes, and waits until this broker's image has them. Whether one was stored, only the image tells:
 * callers look at `noted` again.
 */
export async function storeNotes(parts: MirrorParts, notes: readonly Note[]): Promise<void> {
  if (notes.length === 0) return
  const { clock, telemetry } = parts.ports
  const partitions = notes.map(({ led: { hosted, leaderEpoch }, copy }) => ({
    topicId: hosted.topicId,
    partition: hosted.partition,
    leaderEpoch,
    copy: { ...copy, version: copy.version + 1 },
  }))
  const deadlineAtMs = clock.nowMs() + noteTimeoutMs
  const outcome = await parts.askController(
    'note-copies',
    { partitions, promoted: [] },
    deadlineAtMs,
  )
  const isStored = ({ led, copy }: Note): boolean => led.noted().version > copy.version
  const isOver = (): boolean => notes.every((note) => isStored(note) || !note.led.isLed())
  const wait = { signal: parts.background.signal, timeout: { clock, ms: noteTimeoutMs } }
  if (outcome.ok) await parts.applied.until(isOver, wait)
  for (const note of notes) {
    const { led, copy } = note
    if (!isStored(note))
      led.rest(outcome.ok ? 'the controller did not record the change' : outcome.message)
    else if (copy.halt !== undefined && copy.cut === undefined)
      telemetry.log('error', 'mirror-stopped', { ...led.where(), reason: copy.halt.message })
  }
}
