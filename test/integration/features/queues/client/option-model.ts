/**
 * The promise of each queue option and operation, as a check of one run's history. The history has only what an
 * application sees: its own calls and their results, and the attempts of its handler.
 */
import { expect } from 'vitest'
import {
  type JobCounts,
  type JobInfo,
  type JobState,
  jobStates,
} from '../../../../../src/features/queues/client/admin/jobs/job-types.ts'

export const optionNames = [
  'order',
  'priorities',
  'concurrency',
  'rateLimit',
  'deduplication',
  'delay',
  'ttl',
  'results',
  'transactions',
  'uniqueId',
  'outbox',
  'schedules',
  'keyLimits',
  'batches',
  'waits',
  'crashes',
] as const
export type OptionName = (typeof optionNames)[number]

export const limits = { concurrency: 3, rateLimit: { max: 10, intervalMs: 500 }, ttlMs: 2500 }
export const keyLimits = { keyConcurrency: 2, keyRateLimit: { max: 3, intervalMs: 700 } }
export const batchSize = 3
export const attemptCount = 5
export const priorities = { high: 9, normal: 1 }
/** The jobs of each level that are queued before the first start. The last one has a separate key. */
export const backlogCount = 24
/** How long a job that a worker has prefetched may still start. */
export const prefetchMs = 1500

export interface ModelJob {
  /** Its position in the send order, and its value. */
  readonly number: number
  readonly key: string
  readonly level: keyof typeof priorities
  readonly plan: 'succeeds' | 'fails-briefly' | 'fails-for-long' | 'dies' | 'waits'
  readonly deduplicationId?: string
  readonly uniqueId?: string
  readonly delayMs?: number
  readonly ttlMs?: number
  id?: string
  /** When the add, and then a retry of the dead job, was accepted. Only for a unique job. */
  acceptedAtMs?: number[]
  notBeforeMs?: number
  /** Why the job must never run. */
  exclusion?: 'duplicate' | 'aborted'
  /** The producer has warned that it cannot keep this job's order. */
  /** Set when a retry of the dead job begins. It then succeeds, at the end of its key. */
  isRevived?: boolean
  cancelledAtMs?: number
  /** The job was cancelled before it had reached its topic. */
  wasScheduled?: boolean
  purgedAtMs?: number
  /** A worker that crashed may have held it. That used an attempt, and may have lost its acknowledgement. */
  wasInCrash?: boolean
  /** The lookup at the end. */
  info?: Pick<JobInfo, 'state' | 'result'> | undefined
}

export interface Attempt {
  readonly job: ModelJob
  readonly startMs: number
  readonly timestampMs: number
  readonly isRevived: boolean
  /** False if its worker crashed before it ended. */
  succeeds: boolean
  /** The size of its batch, and the attempt number that the handler was given. */
  readonly batchCount: number
  readonly number: number
  endMs: number
}

export interface History {
  readonly jobs: ModelJob[]
  readonly attempts: Attempt[]
  readonly pauses: { readonly fromMs: number; toMs: number }[]
  deadLetters: readonly number[]
  /** Each start of a version of the application, and the queue's schedules after it. */
  readonly deployments: { readonly version: number; readonly listed: readonly string[] }[]
}

/** The names of the schedules that a version declares, in order. Version 1 has none. */
export function declaredBy(version: number): readonly string[] {
  return ['x', 'y', 'z'].filter((_, bit) => ((version - 1) >> bit) % 2 === 1)
}

function peakOf(attempts: readonly Attempt[], endOf = (one: Attempt) => one.endMs): number {
  return Math.max(
    ...attempts.map(
      ({ startMs }) =>
        attempts.filter((one) => one.startMs <= startMs && startMs < endOf(one)).length,
    ),
  )
}

function expectNone(
  { attempts }: History,
  promise: string,
  breaksIt: (attempt: Attempt) => boolean,
): void {
  expect(attempts.filter(breaksIt), promise).toEqual([])
}

export const promises: Readonly<Record<OptionName, (history: History) => void>> = {
  order: ({ attempts }) => {
    for (const [key, own] of Map.groupBy(attempts, ({ job }) => job.key)) {
      expect(peakOf(own), `jobs of ${key} at once`).toBe(1)
      const inLine = own.filter(({ job, isRevived }) => !isRevived && job.delayMs === undefined)
      for (const ofLevel of Map.groupBy(inLine, ({ job }) => job.level).values()) {
        const numbers = ofLevel.map(({ job }) => job.number)
        expect(numbers, `the order of ${key}`).toEqual(
          numbers.toSorted((left, right) => left - right),
        )
      }
    }
    const normal = attempts.filter(({ job }) => job.level === 'normal')
    expect(
      normal.findIndex(({ job }) => job.number === backlogCount - 1),
      'keys take turns',
    ).toBeLessThan(0.7 * backlogCount)
  },
  priorities: ({ attempts }) => {
    const urgent = attempts.slice(0, backlogCount).filter(({ job }) => job.level === 'high')
    expect(urgent.length, 'urgent jobs among the first').toBeGreaterThan(0.7 * backlogCount)
  },
  concurrency: ({ attempts }) => {
    expect(peakOf(attempts), 'jobs at once').toBeLessThanOrEqual(limits.concurrency)
  },
  rateLimit: ({ attempts }) => {
    const { max, intervalMs } = limits.rateLimit
    expect(
      peakOf(attempts, ({ startMs }) => startMs + intervalMs),
      'starts per interval',
    ).toBeLessThanOrEqual(max)
  },
  keyLimits: ({ attempts }) => {
    const { max, intervalMs } = keyLimits.keyRateLimit
    for (const [key, own] of Map.groupBy(attempts, ({ job }) => job.key)) {
      expect(peakOf(own), `jobs of ${key} at once`).toBeLessThanOrEqual(keyLimits.keyConcurrency)
      expect(
        peakOf(own, ({ startMs }) => startMs + intervalMs),
        `starts of ${key} per interval`,
      ).toBeLessThanOrEqual(max)
    }
  },
  batches: ({ attempts }) => {
    expect(
      Math.max(...attempts.map(({ batchCount }) => batchCount)),
      'the largest batch',
    ).toBeOneOf([2, batchSize])
  },
  waits: (history) => {
    expectNone(
      history,
      'no wait uses an attempt',
      ({ job, number }) => job.plan === 'waits' && job.wasInCrash !== true && number > 1,
    )
  },
  crashes: (history) => {
    expectNone(
      history,
      'no job exceeds its attempts',
      ({ job, number }) => job.wasInCrash !== true && number > attemptCount,
    )
  },
  deduplication: (history) => {
    expectNone(history, 'no duplicate runs', ({ job }) => job.exclusion === 'duplicate')
  },
  uniqueId: (history) => {
    expectNone(history, 'no duplicate runs', ({ job }) => job.exclusion === 'duplicate')
    expectNone(
      history,
      'no job is accepted while another with its ID has an attempt ahead',
      ({ job, isRevived, startMs }) => {
        const sinceMs = job.acceptedAtMs?.[Number(isRevived)] ?? Infinity
        if ((job.cancelledAtMs ?? job.purgedAtMs) !== undefined) return false
        return history.jobs
          .filter((other) => other !== job && other.uniqueId === job.uniqueId)
          .some(({ acceptedAtMs = [] }) =>
            acceptedAtMs.some((atMs) => sinceMs < atMs && atMs < startMs),
          )
      },
    )
  },
  delay: (history) => {
    expectNone(history, 'no job runs early', ({ job, startMs }) => startMs < (job.notBeforeMs ?? 0))
  },
  ttl: (history) => {
    expectNone(
      history,
      'no expired job runs',
      ({ job, startMs, timestampMs }) =>
        Math.floor(startMs) > timestampMs + (job.ttlMs ?? Infinity),
    )
  },
  results: ({ attempts }) => {
    for (const { job, succeeds } of attempts)
      if (succeeds && (job.cancelledAtMs ?? job.purgedAtMs) === undefined)
        expect(job.info?.result, 'the result').toBe(job.number)
  },
  outbox: (history) => {
    expectNone(history, 'no aborted job runs', ({ job }) => job.exclusion === 'aborted')
  },
  schedules: ({ deployments }) => {
    for (const [index, { listed }] of deployments.entries()) {
      const newest = Math.max(...deployments.slice(0, index + 1).map(({ version }) => version))
      expect(listed, `the schedules of version ${newest}`).toEqual([
        'by hand',
        ...declaredBy(newest),
      ])
    }
  },
  transactions: (history) => {
    expectNone(history, 'no aborted job runs', ({ job }) => job.exclusion === 'aborted')
  },
}

/** The states that a job can have in a queue that is at rest. Undefined stands for a job that is not counted. */
function possibleStates(
  { attempts }: History,
  job: ModelJob,
  nowMs: number,
): readonly (JobState | undefined)[] {
  if (job.exclusion !== undefined) return [undefined]
  if (job.cancelledAtMs !== undefined)
    return job.wasScheduled === true ? [undefined] : ['cancelled']
  const own = attempts.filter(
    (one) => one.job === job && one.isRevived === (job.isRevived ?? false),
  )
  const unstarted = (job.notBeforeMs ?? 0) > nowMs ? 'scheduled' : 'waiting'
  const failed = own.length >= attemptCount && job.plan !== 'waits' ? 'dead' : 'retrying'
  const started = own.some(({ succeeds }) => succeeds) ? 'completed' : failed
  const state = own.length === 0 ? unstarted : started
  const states: JobState[] = [state]
  if (job.ttlMs !== undefined && (state === 'waiting' || state === 'retrying')) states.push('dead')
  if (job.plan === 'waits' && state === 'retrying') states.push('waiting')
  if (job.wasInCrash === true) states.push('retrying', 'dead')
  if (job.purgedAtMs === undefined) return states
  // A purge also forgets the completed jobs without a status.
  return [...states.filter((one) => one === 'completed' || one === 'dead'), 'cancelled', undefined]
}

/** Each count is one exact number, unless a purge or a time to live leaves the state of a job open. */
export function expectCounts(history: History, counts: JobCounts, nowMs: number): void {
  const possible = history.jobs.map((job) => [...new Set(possibleStates(history, job, nowMs))])
  const nearest = jobStates.map((state) => {
    const candidates = possible.filter((states) => states.includes(state))
    const certainCount = candidates.filter((states) => states.length === 1).length
    return [state, Math.max(certainCount, Math.min(counts[state], candidates.length))]
  })
  expect(counts, 'the counts').toEqual(Object.fromEntries(nearest))
}

/** What holds with any options. Only a crash of its worker makes a job succeed twice. */
export function expectCommonPromises(history: History): void {
  const { jobs, attempts, pauses, deadLetters } = history
  expectNone(history, 'no job starts in a pause', ({ startMs }) =>
    pauses.some(({ fromMs, toMs }) => fromMs + prefetchMs < startMs && startMs < toMs),
  )
  expectNone(
    history,
    'no cancelled job starts',
    ({ job, startMs }) => startMs > (job.cancelledAtMs ?? Infinity),
  )
  expectNone(
    history,
    'no purged job starts',
    ({ job, startMs }) => startMs > (job.purgedAtMs ?? Infinity) + prefetchMs,
  )
  for (const job of jobs) {
    if (job.exclusion !== undefined || job.purgedAtMs !== undefined) continue
    const about = `job ${JSON.stringify(job)}`
    if (job.cancelledAtMs !== undefined) {
      expect(job.info?.state, about).toBe('cancelled')
      continue
    }
    const successes = attempts.filter((one) => one.job === job && one.succeeds)
    const successCount = Math.min(successes.length, job.wasInCrash === true ? 1 : Infinity)
    const mayDie = job.ttlMs !== undefined || (job.plan === 'dies' && job.isRevived !== true)
    // A job that succeeded without a status is unknown once retention has deleted it.
    expect(
      [job.info?.state ?? 'completed', successCount, deadLetters.includes(job.number)],
      about,
    ).toEqual(mayDie && successCount === 0 ? ['dead', 0, true] : ['completed', 1, false])
  }
}
