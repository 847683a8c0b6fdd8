/** The time of one input of a `TaskClock`: a time of an input topic, or a lane of a reorder buffer. */

export interface ClockInput {
  ms: number
  /** Where `TaskClock.advance` moves `ms`. */
  targetMs: number
  /** The highest stamp that is certain to precede the remaining records. Only reorder buffers need it. */
  passableMs: number
  /** Replaces `passableMs` in the stage that has the lane. */
  ofLane: (() => number) | undefined
}

/** The `passableMs` that lets no record pass, not even one from before the first watermark. */
export const nothingPassableMs = -3

export function lowestMs(inputs: readonly ClockInput[]): number {
  let ms = Infinity
  for (const input of inputs) if (input.ms < ms) ms = input.ms
  return ms
}

export function lowestPassableMs(inputs: readonly ClockInput[]): number {
  let ms = Infinity
  for (const input of inputs) ms = Math.min(ms, input.ofLane?.() ?? input.passableMs)
  return ms
}
