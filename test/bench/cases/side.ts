/**
 * The interface of one side of a comparison: a running cluster and the means to run a case on it. Earlier releases
 * implement it too (`released-side.ts`), so its member names must not change.
 */
import { type LoadResult } from '../load/spec.ts'
import { type Case } from './cases.ts'

/** The duration of a run. */
export interface Timing {
  /** With 0, a case runs cold at its estimated rate. */
  readonly warmUpSeconds: number
  readonly seconds: number
  /** Scales the record count of the consume and end-to-end cases. */
  readonly countShare: number
}

export interface Side {
  readonly name: string
  readonly pids: readonly number[]
  /** Describes the topic and producer settings of a case, for the report. */
  readonly settings: (load: Case) => string
  /** Prepares a case: writes the records that it will read, or warms up and calibrates its rate. */
  readonly prepare: (load: Case, timing: Timing) => Promise<void>
  /** Measures the case once. A case that writes gets a new topic. */
  readonly measure: (load: Case, timing: Timing) => Promise<LoadResult>
  /** Deletes what `prepare` created. */
  readonly finish: (load: Case) => Promise<void>
  readonly close: () => Promise<void>
}

/** The record count of a case, scaled by `timing.countShare`. */
export function scaledCount(recordCount: number, timing: Timing): number {
  return Math.ceil(recordCount * timing.countShare)
}

/** Formats settings for the report. */
export function formatSettings(settings: Readonly<Record<string, unknown>>): string {
  const entries = Object.entries(settings)
  return entries.length === 0
    ? 'defaults'
    : entries.map(([key, value]) => `${key}=${String(value)}`).join(' ')
}
