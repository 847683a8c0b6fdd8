/**
 * Counts the requests at a node's listeners and selected log events, for `/metrics`. The handlers and the telemetry
 * port are wrapped once, so the components do not count anything themselves.
 */
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { type FetchResponse } from '../../core/api/fetch.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import { type Clock } from '../ports/clock.ts'
import { type RequestHandler } from '../ports/request-handler.ts'
import { type Metric, metric, type Sample, type Telemetry } from '../ports/telemetry.ts'

/** Upper bounds of the request latency histogram's buckets, in ms. */
const bucketBoundsMs = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000] as const

interface RequestCounts {
  /** The number of requests in each bucket, not cumulative. The last element counts those above the highest bound. */
  readonly byBucket: number[]
  totalMs: number
  count: number
  errorCount: number
}

export class NodeCounters {
  readonly #clock: Clock
  readonly #requests = new Map<ApiName, RequestCounts>()
  readonly #received = new Set<string>()
  #leaderElections = 0
  #uncleanElections = 0
  #fetchedBytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns a telemetry port that forwards every event and counts leader elections. */
  countingEvents(telemetry: Telemetry): Telemetry {
    return {
      log: (level, event, fields) => {
        if (event === 'leaders-changed') this.#leaderElections += Number(fields?.['leaderCount'])
        if (event === 'unclean-election') this.#uncleanElections += 1
        telemetry.log(level, event, fields)
      },
    }
  }

  /** Returns a handler that forwards each request synchronously and records its latency. */
  countingRequests(handler: RequestHandler): RequestHandler {
    return {
      // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add a turn before each response
      handle: <A extends ApiName>(
        api: A,
        request: Apis[A]['request'],
        context: RequestContext,
      ): Promise<Outcome<Apis[A]['response']>> => {
        const startMs = this.#clock.nowMs()
        this.#received.add(api)
        const response = handler.handle(api, request, context)
        response.then(
          (outcome) => {
            this.#recordResponse(api, startMs, outcome.ok)
            if (api === 'fetch' && outcome.ok) this.#recordFetch(outcome.value as FetchResponse)
          },
          () => {
            this.#recordResponse(api, startMs, false)
          },
        )
        return response
      },
    }
  }

  /** Whether a request for this API has arrived since startup, even if it is still in flight. */
  hasReceived(api: string): boolean {
    return this.#received.has(api)
  }

  metrics(): readonly Metric[] {
    const all = [...this.#requests]
    return [
      metric(
        'kafka_network_requestmetrics_totaltimems',
        all.flatMap(([api, counts]) => histogram(api, counts)),
      ),
      metric(
        'kafka_network_requestmetrics_errors_total',
        all.map(([request, { errorCount }]) => ({ labels: { request }, value: errorCount })),
      ),
      metric('kafka_controller_controllerstats_leaderelections_total', this.#leaderElections),
      metric(
        'kafka_controller_controllerstats_uncleanleaderelections_total',
        this.#uncleanElections,
      ),
      metric('kafka_server_brokertopicmetrics_bytesout_total', this.#fetchedBytes),
    ]
  }

  #recordResponse(api: ApiName, startMs: number, isOk: boolean): void {
    const ms = this.#clock.nowMs() - startMs
    let counts = this.#requests.get(api)
    if (counts === undefined) {
      const byBucket = Array.from({ length: bucketBoundsMs.length + 1 }, () => 0)
      counts = { byBucket, totalMs: 0, count: 0, errorCount: 0 }
      this.#requests.set(api, counts)
    }
    const found = bucketBoundsMs.findIndex((bound) => ms <= bound)
    const index = found < 0 ? bucketBoundsMs.length : found
    counts.byBucket[index] = (counts.byBucket[index] ?? 0) + 1
    counts.totalMs += ms
    counts.count += 1
    if (!isOk) counts.errorCount += 1
  }

  #recordFetch({ partitions }: FetchResponse): void {
    for (const { records } of partitions)
      for (const slice of records) this.#fetchedBytes += slice.length
  }
}

function histogram(request: string, counts: RequestCounts): readonly Sample[] {
  let cumulative = 0
  const buckets = counts.byBucket.map((count, index): Sample => {
    cumulative += count
    const le = String(bucketBoundsMs[index] ?? '+Inf')
    return { suffix: '_bucket', labels: { request, le }, value: cumulative }
  })
  return [
    ...buckets,
    { suffix: '_sum', labels: { request }, value: counts.totalMs },
    { suffix: '_count', labels: { request }, value: counts.count },
  ]
}
