/**
 * Chooses which input of a task is processed next, and how far the task's clock may advance. The lowest stamp goes
 * first, and the earlier input wins a tie. An input without a record makes the others wait, as `TimePlan.waitOf` says.
 */
import { type Progress } from './progress-header.ts'
import { type ClockInput } from './task-clock.ts'
import { type Wait } from './time-plan.ts'

export interface OrderedInput extends Progress {
  readonly clock: ClockInput
  /** The next record, if it is known. Its stamp is then `watermarkMs`. */
  readonly head: object | undefined
  /** True for a partition of a user's topic that has been processed to its end, idle or not (KIP-695). */
  readonly isAtEnd: boolean
  /** See `SourceWatermark.mayCatchUp`. */
  readonly mayCatchUp: boolean
  /** True while the input is too far ahead of its topic's other partitions. */
  readonly isLeading: boolean
}

interface Entry<T> {
  readonly input: T
  readonly awaited: readonly { readonly other: T; readonly wait: Wait; readonly winsTie: boolean }[]
}

export class InputOrder<T extends OrderedInput> {
  readonly #entries: readonly Entry<T>[]

  constructor(inputs: readonly T[], waitOf: (input: T, other: T) => Wait) {
    this.#entries = inputs.map((input, at) => ({
      input,
      awaited: inputs
        .map((other, otherAt) => ({ other, wait: waitOf(input, other), winsTie: otherAt < at }))
        .filter(({ wait }) => wait !== 'none'),
    }))
  }

  /** Raises the clock's targets, and returns the input whose head may be processed. */
  next(): T | undefined {
    for (const { input, awaited } of this.#entries) {
      let targetMs = input.watermarkMs
      for (const { other, wait } of awaited)
        targetMs = Math.min(targetMs, passableMs(other, wait) + 1)
      if (targetMs > input.clock.targetMs) input.clock.targetMs = targetMs
    }
    let next: T | undefined
    for (const entry of this.#entries)
      if (entry.input.watermarkMs < (next?.watermarkMs ?? Infinity) && isFree(entry))
        next = entry.input
    return next
  }

  /** Sets `ClockInput.passableMs`. Call it after `next`. */
  publishPassable(): void {
    for (const { input } of this.#entries) {
      const { clock, watermarkMs } = input
      // A clock that is behind its input has timers to come.
      clock.passableMs = Math.min(
        passableMs(input, 'lookup'),
        clock.targetMs < watermarkMs ? clock.targetMs : Infinity,
      )
    }
  }
}

function isFree({ input, awaited }: Entry<OrderedInput>): boolean {
  if (input.head === undefined || input.isLeading) return false
  const { watermarkMs } = input
  for (const { other, wait, winsTie } of awaited) {
    if (passableMs(other, wait) < (winsTie ? watermarkMs : watermarkMs - 1)) return false
    // The record is repartitioned with the lower of the two clocks, and must not sort before older ones of other tasks.
    if (wait === 'watermark' && other.clock.targetMs < watermarkMs) return false
  }
  return true
}

/** Returns the highest stamp that is certain to precede the input's remaining records. */
function passableMs(input: OrderedInput, wait: Wait): number {
  if (input.head !== undefined) return input.watermarkMs - 1
  if (wait === 'watermark') return Math.min(input.throughMs, input.watermarkMs)
  if (wait === 'lookup' && input.mayCatchUp) return input.throughMs
  return input.isAtEnd ? Infinity : input.throughMs
}
