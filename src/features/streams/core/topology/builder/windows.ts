/**
 * Window definitions for `windowedBy`, and their validation. `graceMs` has no default: the user must choose how long
 * after its end a window still accepts late records.
 */
import { TopologyError } from '../topology-error.ts'
import { checkNames } from './options.ts'

/** A tumbling, hopping or sliding window definition. Create one with `windows`. */
export interface TimeWindow {
  /** The window type. */
  readonly type: 'tumbling' | 'hopping' | 'sliding'
  /** The window size in ms. For sliding windows, the maximum time difference between records. */
  readonly sizeMs: number
  /** The interval between window start times, in ms. */
  readonly advanceMs: number
  /** Offset of the window start times from multiples of `advanceMs`. */
  readonly offsetMs: number
  /** Grace period: how long after its end a window still accepts late records, in ms. */
  readonly graceMs: number
}

/** A session window definition. Create one with `windows.session`. */
export interface SessionWindow {
  /** The window type. */
  readonly type: 'session'
  /** The inactivity gap that ends a session, in ms. */
  readonly gapMs: number
  /** Grace period: how long after the gap a session still accepts late records, in ms. */
  readonly graceMs: number
}

/**
 * Creates window definitions for `windowedBy`. `graceMs` is required: it is how long after its end
 * a window still accepts late records.
 */
export const windows = {
  /**
   * Fixed-size, non-overlapping windows: `[0, size)`, `[size, 2 * size)` and so on. They are
   * aligned to the Unix epoch, a Thursday in UTC. `offsetMs` shifts them: with four days, weekly
   * windows start on Monday.
   *
   * @example
   * const weeks = windows.tumbling({ sizeMs: 7 * dayMs, offsetMs: 4 * dayMs, graceMs: 0 })
   */
  tumbling: (window: {
    readonly sizeMs: number
    readonly offsetMs?: number
    readonly graceMs: number
  }): TimeWindow =>
    checked({ type: 'tumbling', offsetMs: 0, ...window, advanceMs: window.sizeMs }, window),
  /** Fixed-size windows that start every `advanceMs`. A record can belong to several windows. */
  hopping: (window: {
    readonly sizeMs: number
    readonly advanceMs: number
    readonly offsetMs?: number
    readonly graceMs: number
  }): TimeWindow => checked({ type: 'hopping', offsetMs: 0, ...window }, window),
  /**
   * One window for each distinct set of records that are at most `differenceMs` apart. Both bounds
   * are inclusive.
   */
  sliding: (window: { readonly differenceMs: number; readonly graceMs: number }): TimeWindow =>
    checked(
      {
        type: 'sliding',
        sizeMs: window.differenceMs,
        advanceMs: 1,
        offsetMs: 0,
        graceMs: window.graceMs,
      },
      window,
    ),
  /** Session windows. A record extends a session of its key if it is within `gapMs` of that session. */
  session: (window: { readonly gapMs: number; readonly graceMs: number }): SessionWindow =>
    checked({ type: 'session', ...window }, window),
} as const

/** Throws unless `window` comes from `windows` and `emit` is valid. Untyped JavaScript may get either wrong. */
export function checkWindow(window: unknown, options: { readonly emit?: unknown }): void {
  checkNames('windowedBy', options, ['emit'])
  const { emit } = options
  const { type } = (window ?? {}) as Partial<TimeWindow | SessionWindow>
  if (type === undefined || !Object.hasOwn(windows, type)) {
    throw new TopologyError(
      'windowedBy needs a window: windowedBy(windows.tumbling({ sizeMs: 60_000, graceMs: 5_000 }))',
    )
  }
  if (emit === undefined || emit === 'on-update' || emit === 'on-window-close') return
  throw new TopologyError(
    `windowedBy was given emit ${JSON.stringify(emit)}: expected 'on-update' or 'on-window-close'`,
  )
}

const optionNames = {
  tumbling: ['sizeMs', 'offsetMs', 'graceMs'],
  hopping: ['sizeMs', 'advanceMs', 'offsetMs', 'graceMs'],
  sliding: ['differenceMs', 'graceMs'],
  session: ['gapMs', 'graceMs'],
}

function checked<W extends TimeWindow | SessionWindow>(window: W, options: object): W {
  const { type, graceMs, ...lengths } = window
  checkNames(`a ${type} window`, options, optionNames[type])
  for (const [name, value] of Object.entries({ ...lengths, graceMs })) {
    const min = ['graceMs', 'offsetMs'].includes(name) || type === 'sliding' ? 0 : 1
    if (Number.isSafeInteger(value) && value >= min) continue
    throw new TopologyError(
      `a ${type} window has ${name} ${String(value)}: expected an integer of at least ${min} (milliseconds)`,
    )
  }
  if (window.type === 'hopping' && window.advanceMs > window.sizeMs) {
    throw new TopologyError(
      `a hopping window of ${window.sizeMs} ms that advances by ${window.advanceMs} ms leaves gaps: advance by at most its size`,
    )
  }
  return window
}
