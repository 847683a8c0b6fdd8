/**
 * Keeps the model of a log in both the worker and the driver. The worker reports each call over the pipe before it
 * applies the call. The driver replays it on its own model, which survives the worker.
 */
import { type FlushMode } from '../../src/log/storage/log-policy.ts'
import { CompactedLog } from '../sim/scenarios/storage/compacted-log.ts'
import { type RecoveredLog, LogModel } from '../sim/scenarios/storage/log-model.ts'
import { type ActorModel } from '../sim/scenarios/storage/storage-actor.ts'
import { type ModelEvent } from './protocol.ts'

/** The worker's model, which reports every change to the driver. */
export class ReportingModel implements ActorModel {
  readonly index: number
  readonly compacted?: CompactedLog
  /** Each worker derives its first epoch from its cycle number, so that epochs never decrease. */
  epoch = 0
  readonly #inner: LogModel
  readonly #report: (event: ModelEvent) => void

  constructor(
    options: {
      readonly index: number
      readonly flush: FlushMode
      /** The offset up to which the log was offered to compaction, or null if the log is not compacted. */
      readonly compactedTo: number | null
    },
    report: (event: ModelEvent) => void,
  ) {
    this.index = options.index
    if (options.compactedTo !== null) {
      this.compacted = new CompactedLog(true, (offset) => {
        report({ type: 'offered', offset })
      })
      this.compacted.compactedTo = options.compactedTo
    }
    this.#inner = new LogModel(options.index, options.flush, this.compacted)
    this.#report = report
  }

  /** Initializes the model from the recovered log, which the driver verifies against its own model. */
  adopt(found: RecoveredLog | undefined): void {
    this.#inner.presence = found === undefined ? 'gone' : 'there'
    if (found !== undefined) this.#inner.adopt(found)
  }

  get presence(): LogModel['presence'] {
    return this.#inner.presence
  }

  set presence(presence: LogModel['presence']) {
    this.#apply({ type: 'presence', presence })
  }

  get flush(): FlushMode {
    return this.#inner.flush
  }

  set flush(flush: FlushMode) {
    this.#apply({ type: 'flush', flush })
  }

  get isModeKnown(): boolean {
    return this.#inner.isModeKnown
  }

  set isModeKnown(isModeKnown: boolean) {
    this.#apply({ type: 'known', isModeKnown })
  }

  begin(): void {
    this.#apply({ type: 'begin' })
  }

  append(base: number, next: number, bytes: Uint8Array): void {
    this.#apply({ type: 'append', base, next, bytes })
  }

  acknowledge(end: number): void {
    this.#apply({ type: 'acknowledged', end })
  }

  truncate(offset: number): number {
    this.#apply({ type: 'cut', offset })
    return this.#inner.end()
  }

  restart(offset: number): void {
    this.#apply({ type: 'restart', offset })
  }

  moveStart(offset: number): void {
    this.#apply({ type: 'start', offset })
  }

  confirmChange(): void {
    this.#apply({ type: 'answered' })
  }

  keepOnlyNewest(): void {
    this.#apply({ type: 'newest' })
  }

  bytesFrom(from: number): Uint8Array {
    return this.#inner.bytesFrom(from)
  }

  offsetAt(share: number): number {
    return this.#inner.offsetAt(share)
  }

  #apply(event: ModelEvent): void {
    this.#report(event)
    applyEvent(this.#inner, event)
  }
}

/** Applies a reported event to a model. */
export function applyEvent(model: LogModel, event: ModelEvent): void {
  switch (event.type) {
    case 'presence':
      model.presence = event.presence
      break
    case 'flush':
      model.flush = event.flush
      break
    case 'begin':
      model.begin()
      break
    case 'append':
      model.append(event.base, event.next, event.bytes)
      break
    case 'acknowledged':
      model.acknowledge(event.end)
      break
    case 'cut':
      model.truncate(event.offset)
      break
    case 'restart':
      model.restart(event.offset)
      break
    case 'start':
      model.moveStart(event.offset)
      break
    case 'offered':
      if (model.compacted !== undefined)
        model.compacted.compactedTo = Math.max(model.compacted.compactedTo, event.offset)
      break
    case 'known':
      model.isModeKnown = event.isModeKnown
      break
    case 'answered':
      model.confirmChange()
      break
    case 'newest':
      model.keepOnlyNewest()
  }
}
