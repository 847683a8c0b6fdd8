/**
 * Counts a node's requests, ACL denials, throttling and selected log events, for `/metrics`. Every label value comes
 * from a fixed list, so clients cannot add series. Counters start at 0, because Prometheus misses the first increase of
 * a series that does not exist yet.
 */
import { resourceTypeOfDenial } from '../cluster/access/core/authorizer.ts'
import { type ApiName, apiNames } from '../protocol/core/api/apis.ts'
import { type ItemError, type Outcome } from '../protocol/core/api/error-code.ts'
import { type FetchResponse } from '../protocol/core/api/fetch.ts'
import { type ClientQuotaKey, clientQuotaKeys } from '../config/client-quotas.ts'
import { resourceTypes } from '../protocol/core/security/acl.ts'
import { type Clock } from '../ports/clock.ts'
import { type RequestHandler } from '../ports/request-handler.ts'
import { type Metric, metric, type Telemetry } from '../ports/telemetry.ts'
import { type RequestProtocol } from '../ports/transport.ts'
import { Histogram, Counter } from '../runtime/metrics.ts'

interface RequestCounts {
  readonly latency: Readonly<Record<RequestProtocol, Histogram>>
  errorCount: number
}

export class NodeCounters {
  readonly #clock: Clock
  readonly #requests = new Map<ApiName, RequestCounts>()
  readonly #received = new Set<string>()
  readonly #denials = new Counter('resource_type', resourceTypes)
  readonly #throttled = new Counter('quota', clientQuotaKeys)
  readonly #throttleSeconds = new Counter('quota', clientQuotaKeys)
  #leaderElections = 0
  #uncleanElections = 0
  #fetchedBytes = 0
  #outOfRangeCount = 0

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

  /** Returns a handler that forwards each request synchronously, and records its API for `hasReceived`. */
  trackingArrivals(handler: RequestHandler): RequestHandler {
    return {
      handle: (api, request, context) => {
        this.#received.add(api)
        return handler.handle(api, request, context)
      },
    }
  }

  /** Whether a request for this API has arrived since startup, even if it is still in flight. */
  hasReceived(api: string): boolean {
    return this.#received.has(api)
  }

  /** Runs for every request. Only the first request of an API allocates. */
  readonly recordResponse = (
    protocol: RequestProtocol,
    api: ApiName,
    startMs: number,
    outcome: Outcome<unknown>,
  ): void => {
    const counts = this.#requests.get(api) ?? this.#addApi(api)
    counts.latency[protocol].record(this.#clock.nowMs() - startMs)
    if (!outcome.ok) counts.errorCount += 1
    else if (api === 'fetch') this.#recordFetch(outcome.value as FetchResponse)
  }

  /** Ignores an error that is not an authorization error. */
  readonly recordDenial = ({ code }: ItemError): void => {
    const type = resourceTypeOfDenial(code)
    if (type !== undefined) this.#denials.add(type)
  }

  readonly recordThrottle = (quota: ClientQuotaKey, ms: number): void => {
    this.#throttled.add(quota)
    this.#throttleSeconds.add(quota, ms / 1000)
  }

  metrics(): readonly Metric[] {
    return [
      ...this.#requestMetrics(),
      metric('sluice_acl_denials_total', this.#denials.samples()),
      metric('sluice_quota_throttled_requests_total', this.#throttled.samples()),
      metric('sluice_quota_throttle_seconds_total', this.#throttleSeconds.samples()),
      metric('kafka_controller_controllerstats_leaderelections_total', this.#leaderElections),
      metric(
        'kafka_controller_controllerstats_uncleanleaderelections_total',
        this.#uncleanElections,
      ),
      metric('kafka_server_brokertopicmetrics_bytesout_total', this.#fetchedBytes),
      metric('sluice_fetch_out_of_range_total', this.#outOfRangeCount),
    ]
  }

  #requestMetrics(): readonly Metric[] {
    const totals = [...this.#requests].flatMap(([request, { latency }]) => {
      const total = new Histogram()
      for (const histogram of Object.values(latency)) total.add(histogram)
      return total.samples('ms', { request })
    })
    const byProtocol = [...this.#requests].flatMap(([request, { latency }]) =>
      Object.entries(latency).flatMap(([protocol, histogram]) =>
        histogram.isEmpty() ? [] : histogram.samples('seconds', { protocol, request }),
      ),
    )
    const errors = apiNames.map((request) => ({
      labels: { request },
      value: this.#requests.get(request)?.errorCount ?? 0,
    }))
    return [
      metric('kafka_network_requestmetrics_totaltimems', totals),
      metric('sluice_request_duration_seconds', byProtocol),
      metric('kafka_network_requestmetrics_errors_total', errors),
    ]
  }

  #addApi(api: ApiName): RequestCounts {
    const latency = { kafka: new Histogram(), grpc: new Histogram(), local: new Histogram() }
    const counts = { latency, errorCount: 0 }
    this.#requests.set(api, counts)
    return counts
  }

  #recordFetch({ partitions }: FetchResponse): void {
    for (const { records, error } of partitions) {
      for (const slice of records) this.#fetchedBytes += slice.length
      if (error?.code === 'OFFSET_OUT_OF_RANGE') this.#outOfRangeCount += 1
    }
  }
}
