/**
 * A hook that loads records, either in search steps until a page is full, or as a live tail. Both can be stopped, and
 * both keep a bounded number of records.
 */
import { type Signal, useSignal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import type { EndpointRequest } from '../../protocol/http/core/endpoints.ts'
import type { RecordView, StepView, TopicView } from '../../protocol/http/core/views.ts'
import { apiErrorOf, callApi, streamEvents } from '../api.ts'
import { changeCount } from '../use-query.ts'

export type SearchInput = EndpointRequest<'POST /topics/{topic}/search'>

export interface ReadState extends StepView {
  readonly isRunning: boolean
  /** In live mode, the number of records that the node skipped. */
  readonly leftOutCount: number
  readonly error?: string | undefined
  /** When the first step returned. Later steps read only the offsets that existed then. */
  readonly atMs?: number
}

export interface Records {
  readonly reading: ReadState
  /** Continues from the cursor. */
  readonly more: () => void
  readonly stop: () => void
  /** Discards the records, and reads again. */
  readonly reload: () => void
}

const pageSize = 50
/** Live mode keeps the newest `liveCountMax` records, and receives at most `liveRate` per second. */
export const liveCountMax = 200
const liveRate = 40
const reconnectMs = 1000
/** The node sends an event at least every 5 s. */
const silenceMsMax = 15_000

const initialState: ReadState = {
  records: [],
  cursor: null,
  passedCount: 0,
  leftCount: 0,
  problems: [],
  isRunning: true,
  leftOutCount: 0,
}

export function useRecords(view: TopicView, input: SearchInput, isLive: boolean): Records {
  const topic = view.name
  const reading = useSignal(initialState)
  const reloadCount = useSignal(0)
  const reload = (): void => {
    reloadCount.value += 1
  }
  const running = useRef(new AbortController())
  const stop = (): void => {
    running.current.abort()
    reading.value = { ...reading.value, isRunning: false }
  }
  const run = (work: typeof search): void => {
    running.current.abort()
    const { signal } = (running.current = new AbortController())
    reading.value = { ...reading.value, isRunning: true, error: undefined }
    const end = (error?: string): void => {
      if (!signal.aborted) reading.value = { ...reading.value, isRunning: false, error }
    }
    work(reading, { topic, input, signal }).then(
      () => {
        end()
      },
      (cause: unknown) => {
        end(apiErrorOf(cause).message)
      },
    )
  }
  useEffect(() => {
    reading.value = initialState
    run(isLive ? follow : search)
    // A browser opens at most six connections per host, so hidden tabs must release their streams.
    let wasRunning = false
    const onVisibilityChange = (): void => {
      if (document.hidden) wasRunning = reading.value.isRunning
      if (wasRunning && document.hidden) stop()
      else if (wasRunning) run(follow)
    }
    if (isLive) document.addEventListener('visibilitychange', onVisibilityChange)
    return () => {
      document.removeEventListener('visibilitychange', onVisibilityChange)
      stop()
    }
  }, [view.id, JSON.stringify(input), isLive, isLive || changeCount.value, reloadCount.value])
  const { records, isRunning } = reading.value
  const isEmpty = !isLive && !isRunning && records.length === 0 && input.where === undefined
  useReloadWhileEmpty(endsOf(view, input), isEmpty, reload)
  return {
    reading: reading.value,
    more: () => {
      run(isLive ? follow : search)
    },
    stop,
    reload,
  }
}

function endsOf({ partitions }: TopicView, input: SearchInput): string {
  return partitions
    .filter(({ partition }) => partition === (input.partition ?? partition))
    .map(({ highWatermark, lastStableOffset }) => `${highWatermark} ${lastStableOffset}`)
    .join()
}

/** An empty list follows its topic. Other lists stay as they are while they are read, and a search is too costly. */
function useReloadWhileEmpty(ends: string, isEmpty: boolean, reload: () => void): void {
  const readEnds = useRef(ends)
  useEffect(() => {
    if (!isEmpty || readEnds.current === ends) return
    readEnds.current = ends
    reload()
  }, [ends, isEmpty])
}

interface ReadRequest {
  readonly topic: string
  readonly input: SearchInput
  readonly signal: AbortSignal
}

async function search(
  reading: Signal<ReadState>,
  { topic, input, signal }: ReadRequest,
): Promise<void> {
  const targetCount = reading.value.records.length + pageSize
  for (;;) {
    const before = reading.value
    const more = {
      max: targetCount - before.records.length,
      ...(before.cursor !== null && { cursor: before.cursor }),
    }
    const step = await callApi('POST /topics/{topic}/search', {
      name: topic,
      input: { ...input, ...more },
      signal,
    })
    signal.throwIfAborted()
    const records = [...before.records, ...step.records]
    const problems = new Map(
      [...before.problems, ...step.problems].map((problem) => [JSON.stringify(problem), problem]),
    )
    reading.value = {
      ...before,
      ...step,
      atMs: before.atMs ?? Date.now(),
      records,
      passedCount: before.passedCount + step.passedCount,
      problems: [...problems.values()],
      // A hint holds only if it holds for every step.
      hints: (step.hints ?? []).filter(
        ({ term }) =>
          before.cursor === null || before.hints?.some((hint) => hint.term === term) === true,
      ),
    }
    const isFull =
      records.length >= targetCount || (input.where === undefined && step.records.length > 0)
    if (step.cursor === null || step.passedCount === 0 || isFull) return
  }
}

/**
 * Tails until it is stopped or rejected. After a transient error, as when a laptop switches networks or the node
 * restarts, it resumes at its cursor.
 */
async function follow(reading: Signal<ReadState>, work: ReadRequest): Promise<void> {
  for (;;) {
    try {
      await followOnce(reading, work)
    } catch (cause) {
      const error = apiErrorOf(cause)
      if (!error.isTransient || work.signal.aborted) throw cause
      reading.value = { ...reading.value, error: error.message }
    }
    await new Promise((resolve) => setTimeout(resolve, reconnectMs))
    work.signal.throwIfAborted()
  }
}

async function followOnce(
  reading: Signal<ReadState>,
  { topic, input, signal }: ReadRequest,
): Promise<void> {
  const { where, partition, isolation } = input
  const kept = {
    ...(where !== undefined && { where }),
    ...(partition !== undefined && { partition }),
    ...(isolation !== undefined && { isolation }),
  }
  // Resume at the cursor after a pause, so that the records in between are counted.
  const { cursor, leftOutCount: countBefore } = reading.value
  let fresh: RecordView[] = []
  await streamEvents(
    'GET /topics/{topic}/records',
    {
      name: topic,
      input: {
        ...kept,
        ...(cursor !== null && { cursor }),
        follow: true,
        max: liveRate,
        logicalTypes: true,
      },
      signal,
      timeoutMs: silenceMsMax,
    },
    (event, json, id = '') => {
      if (event === 'record') fresh.unshift(json as RecordView)
      if (event !== 'progress' || signal.aborted) return
      const records = [...fresh, ...reading.value.records].slice(0, liveCountMax)
      const {
        leftOutCount,
        problems,
        hints = [],
      } = json as Pick<ReadState, 'leftOutCount' | 'problems' | 'hints'>
      reading.value = {
        ...reading.value,
        records,
        problems,
        hints,
        leftOutCount: countBefore + leftOutCount,
        cursor: id === '' ? null : id,
        error: undefined,
      }
      fresh = []
    },
  )
}
