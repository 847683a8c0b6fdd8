/**
 * Enforces client quotas on bytes, request time and topic mutations (Kafka's `ClientQuotaManager`). A client over its
 * quota is throttled until the excess is paid off: the Kafka protocol tells it to pause, and the other protocols delay
 * the response. A delay cannot slow down parallel requests, so a client whose debt exceeds `debtMsMax` gets no records
 * and has its writes rejected. Replica fetches have no quota.
 */
import { RateLimiter } from '../../base/rate-limiter.ts'
import { RecentMap } from '../../base/recent-map.ts'
import {
  isMutation,
  type MutationName,
  mutationsIn,
  withoutThrottled,
} from '../../cluster/access/core/mutations.ts'
import { type ApiName, type Apis, operationOf } from '../../protocol/core/api/apis.ts'
import { type Outcome, reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type FetchResponse } from '../../protocol/core/api/fetch.ts'
import { localNodePrincipal, type RequestContext } from '../../protocol/core/api/request-context.ts'
import {
  clientQuotaKeys,
  type ClientQuotaKey,
  connectionQuota,
  effectiveQuota,
} from '../../config/client-quotas.ts'
import { type NodeConfigContext, dynamicSetting } from '../../config/effective-config.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { normalizeAddress } from '../../protocol/core/security/address.ts'
import { type Clock } from '../../ports/clock.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'
import { sleep } from '../../runtime/sleep.ts'

/** A caller's budgets, one for each quota that applies to it. Callers that share a quota share its budget. */
type Budgets = Readonly<Partial<Record<ClientQuotaKey, RateLimiter>>>

const callerCountMax = 10_000

/**
 * Burst and throttle limits of the budgets. A muted connection holds on to the memory of a client that has
 * disconnected, and a client throttled for request time must not miss its heartbeats.
 */
const budgetLimits: Readonly<Record<ClientQuotaKey, ConstructorParameters<typeof RateLimiter>[0]>> =
  {
    producer_byte_rate: { burstMs: 1000, waitMsMax: 600_000 },
    consumer_byte_rate: { burstMs: 1000, waitMsMax: 600_000 },
    request_percentage: { burstMs: 1000, waitMsMax: 1000 },
    offset_commits_rate: { burstMs: 1000, waitMsMax: 600_000 },
    producer_ids_rate: { burstMs: 10_000, waitMsMax: 600_000 },
    controller_mutation_rate: { burstMs: 10_000, waitMsMax: 600_000 },
  }

/**
 * A response is delayed by at most half the usual timeout, and a client that is told to pause for longer may simply
 * reconnect.
 */
const debtMsMax = 15_000

const connectionBudgetLimits = { burstMs: 10_000, waitMsMax: 600_000 }

/**
 * The amount per second that a quota of 1 allows, in the unit in which it is charged. Request time is charged in ms.
 */
const unitsPerSecond: Readonly<Record<ClientQuotaKey, number>> = {
  producer_byte_rate: 1,
  consumer_byte_rate: 1,
  request_percentage: 10,
  controller_mutation_rate: 1,
  producer_ids_rate: 1,
  offset_commits_rate: 1,
}

export interface ClientQuotasOptions {
  readonly clock: Clock
  /** Called for each request, so that quotas can change. */
  readonly image: () => MetadataImage
  readonly nodeConfig: NodeConfigContext
  /** Whether to trust a caller that claims to be a broker. */
  readonly isTrusted: (context: RequestContext) => boolean
  /** Called for each request that is throttled, with the time until the quota allows the next one. */
  readonly onThrottled?: (quota: ClientQuotaKey, ms: number) => void
}

/** A request on its way to the handler. */
interface LimitedCall<A extends ApiName> {
  readonly api: A
  readonly request: Apis[A]['request']
  readonly context: RequestContext
}

export class ClientQuotas {
  readonly #options: ClientQuotasOptions
  readonly #shared = new RecentMap<string, RateLimiter>(callerCountMax * clientQuotaKeys.length)
  readonly #addresses = new RecentMap<string, RateLimiter>(callerCountMax)
  #callers = new RecentMap<string, Budgets>(callerCountMax)
  /** The quotas that the cached budgets were derived from. */
  #quotas: MetadataImage['quotas'] | undefined

  constructor(options: ClientQuotasOptions) {
    this.#options = options
  }

  /** Returns a handler that forwards each request synchronously and throttles clients that exceed their quota. */
  wrap(handler: RequestHandler): RequestHandler {
    return {
      handle: <A extends ApiName>(
        api: A,
        request: Apis[A]['request'],
        context: RequestContext,
      ): PromiseLike<Outcome<Apis[A]['response']>> => {
        const { image, isTrusted } = this.#options
        const { quotas } = image()
        if (quotas.size === 0 || (context.broker !== undefined && isTrusted(context)))
          return handler.handle(api, request, context)
        const budgets = this.#budgetsOf(quotas, context)
        return budgets === undefined
          ? handler.handle(api, request, context)
          : this.#handle(handler, { api, request, context }, budgets)
      },
    }
  }

  #handle<A extends ApiName>(
    handler: RequestHandler,
    call: LimitedCall<A>,
    budgets: Budgets,
  ): PromiseLike<Outcome<Apis[A]['response']>> {
    const { clock } = this.#options
    const { api, context } = call
    const startMs = clock.nowMs()
    const pending = this.#dispatch(handler, call, budgets) as ReturnType<typeof handler.handle<A>>
    const time = budgets.request_percentage
    time?.spend(clock.nowMs() - startMs, clock.nowMs())
    const bytes = bytesBudget(api, budgets)
    if (bytes === undefined && time === undefined) return pending
    return pending.then(async (outcome) => {
      const { readBytes } = operationOf(api)
      if (outcome.ok && readBytes !== undefined)
        bytes?.spend(readBytes(outcome.value), clock.nowMs())
      const bytesQuota = readBytes === undefined ? 'producer_byte_rate' : 'consumer_byte_rate'
      const bytesMs = this.#throttleMs(bytesQuota, bytes)
      await this.#pause(context, Math.max(bytesMs, this.#throttleMs('request_percentage', time)))
      return outcome
    })
  }

  #dispatch(
    handler: RequestHandler,
    call: LimitedCall<ApiName>,
    budgets: Budgets,
  ): PromiseLike<Outcome<unknown>> {
    const { api, request, context } = call
    const [changes, bytes] = [budgets.controller_mutation_rate, bytesBudget(api, budgets)]
    if (changes !== undefined && isMutation(api))
      return this.#mutate(handler, call as LimitedCall<MutationName>, changes)
    const counted = operationOf(api).requestQuota
    if (counted !== undefined && budgets[counted] !== undefined)
      return this.#count(handler, call, counted, budgets[counted])
    if (bytes === undefined) return handler.handle(api, request, context)
    if (api === 'fetch') return this.#fetch(handler, call as LimitedCall<'fetch'>, bytes)
    const { writtenBytes, withinQuota } = operationOf(api)
    if (withinQuota !== undefined) {
      const bytesMax = Math.ceil(bytes.perSecond())
      const isExceeded = bytes.waitMs(this.#options.clock.nowMs()) > debtMsMax
      return handler.handle(api, withinQuota(request, { bytesMax, isExceeded }), context)
    }
    const rejection = writtenBytes && this.#chargeWrite(writtenBytes(request), context, bytes)
    return rejection === undefined
      ? handler.handle(api, request, context)
      : Promise.resolve(rejection)
  }

  /**
   * Charges a write before it is handled, so that parallel requests see each other's usage. Kafka clients are
   * throttled, never rejected.
   */
  #chargeWrite(bytes: number, context: RequestContext, budget: RateLimiter): Rejection | undefined {
    const nowMs = this.#options.clock.nowMs()
    const debtMs = budget.waitMs(nowMs)
    if (debtMs > debtMsMax && context.throttle === undefined) {
      const message = `The produce quota (producer_byte_rate) is exceeded, and nothing was appended: retry in ${debtMs - debtMsMax} ms.`
      return reject('THROTTLED', message)
    }
    budget.spend(bytes, nowMs)
    return undefined
  }

  /**
   * Counts a request, and delays its response on every protocol. A pause would not slow down a client that pipelines its
   * requests or connects again for each. A rejection is delayed too, or the client would repeat it in a tight loop.
   */
  async #count(
    handler: RequestHandler,
    { api, request, context }: LimitedCall<ApiName>,
    quota: ClientQuotaKey,
    budget: RateLimiter,
  ): Promise<Outcome<unknown>> {
    const { clock } = this.#options
    const ms = this.#throttleMs(quota, budget)
    const delayMs = Math.max(0, Math.min(ms, debtMsMax, (context.deadlineAtMs - clock.nowMs()) / 2))
    if (ms === delayMs) budget.spend(1, clock.nowMs())
    const outcome =
      ms === delayMs
        ? await handler.handle(api, request, context)
        : reject(
            'THROTTLED',
            `The quota ${quota} is exceeded: retry in ${Math.ceil(ms - delayMs)} ms.`,
          )
    if (delayMs > 0) await sleep(clock, delayMs, context.signal)
    return outcome
  }

  /**
   * Returns at most one second of quota. A client over the debt limit gets no records: as in Kafka, its response is
   * empty.
   */
  async #fetch(
    handler: RequestHandler,
    { request, context }: LimitedCall<'fetch'>,
    budget: RateLimiter,
  ): Promise<Outcome<FetchResponse>> {
    const debtMs = budget.waitMs(this.#options.clock.nowMs())
    if (debtMs <= debtMsMax) {
      const bytesMax = Math.min(request.bytesMax, Math.ceil(budget.perSecond()))
      return handler.handle('fetch', { ...request, bytesMax }, context)
    }
    if (context.throttle !== undefined) return { ok: true, value: { partitions: [] } }
    // The SDK would mistake an empty response for the end of its partitions.
    const message = `The fetch quota (consumer_byte_rate) is exceeded: throttled for ${debtMs} ms.`
    return reject('THROTTLED', message)
  }

  /**
   * Applies the topic mutations that fit in the quota (KIP-599). If the client cannot be told about a partial
   * rejection, the entire request is rejected.
   */
  async #mutate(
    handler: RequestHandler,
    { api, request, context }: LimitedCall<MutationName>,
    budget: RateLimiter,
  ): Promise<Outcome<Apis[MutationName]['response']>> {
    const { clock, image, nodeConfig, onThrottled } = this.#options
    const nowMs = clock.nowMs()
    const view = {
      image: image(),
      partitionCount: () => dynamicSetting(image(), nodeConfig, 'num.partitions'),
    }
    const rejections = new Map<string, Rejection>()
    for (const [name, count] of mutationsIn(view, request)) {
      const ms = budget.waitMs(nowMs)
      if (ms === 0 || request.pausesAfterwards === true) budget.spend(count, nowMs)
      else if (context.throttle === undefined) {
        onThrottled?.('controller_mutation_rate', ms)
        return reject('THROTTLED', mutationThrottleMessage(ms))
      } else rejections.set(name, reject('THROTTLING_QUOTA_EXCEEDED', mutationThrottleMessage(ms)))
    }
    if (rejections.size > 0 || request.pausesAfterwards === true)
      context.throttle?.(this.#throttleMs('controller_mutation_rate', budget))
    const part = withoutThrottled(request, rejections)
    if (part === undefined) return handler.handle(api, request, context)
    if (part.request === undefined) return { ok: true, value: part.complete(undefined) }
    const outcome = await handler.handle(api, part.request, context)
    return outcome.ok ? { ok: true, value: part.complete(outcome.value) } : outcome
  }

  /**
   * Charges a new connection to its address's quota and returns 0. If the quota is exhausted, returns the time to wait
   * in ms instead.
   */
  connectionDelayMs(address: string): number {
    const { image, clock } = this.#options
    const { quotas } = image()
    if (quotas.size === 0) return 0
    const plain = normalizeAddress(address) ?? address
    const rate = connectionQuota({ quotas }, plain)
    if (rate === undefined) return 0
    const budget = this.#addresses.get(plain) ?? new RateLimiter(connectionBudgetLimits)
    this.#addresses.set(plain, budget)
    budget.setRate(rate)
    const nowMs = clock.nowMs()
    const delayMs = budget.waitMs(nowMs)
    if (delayMs === 0) budget.spend(1, nowMs)
    return delayMs
  }

  /** Returns undefined for a caller without quotas. */
  #budgetsOf(
    quotas: MetadataImage['quotas'],
    { principal, clientId }: RequestContext,
  ): Budgets | undefined {
    // The default user quota must not throttle the node's internal clients, such as the audit log writer.
    if (principal === localNodePrincipal) return undefined
    if (quotas !== this.#quotas) {
      this.#quotas = quotas
      this.#callers = new RecentMap(callerCountMax)
    }
    const key = `${principal.length} ${principal} ${clientId}`
    const known = this.#callers.get(key)
    if (known !== undefined) return known === noBudgets ? undefined : known
    const caller = { user: principal.replace(/^User:/, ''), clientId }
    const found = clientQuotaKeys.flatMap((each) => {
      const quota = effectiveQuota({ quotas }, caller, each)
      if (quota === undefined) return []
      const name = `${each} ${quota.sharedBy}`
      const budget = this.#shared.get(name) ?? new RateLimiter(budgetLimits[each])
      budget.setRate(quota.value * unitsPerSecond[each])
      this.#shared.set(name, budget)
      return [[each, budget] as const]
    })
    const budgets: Budgets = found.length === 0 ? noBudgets : Object.fromEntries(found)
    this.#callers.set(key, budgets)
    return budgets === noBudgets ? undefined : budgets
  }

  /** Returns the time for which a budget throttles the current request, and reports it unless it is 0. */
  #throttleMs(quota: ClientQuotaKey, budget: RateLimiter | undefined): number {
    const ms = budget?.waitMs(this.#options.clock.nowMs()) ?? 0
    if (ms > 0) this.#options.onThrottled?.(quota, ms)
    return ms
  }

  async #pause({ throttle, deadlineAtMs, signal }: RequestContext, ms: number): Promise<void> {
    if (ms <= 0) return
    const { clock } = this.#options
    // A client that opens a connection per request never feels a pause, so its debt beyond the limit delays the
    // response instead.
    const heldMs = throttle === undefined ? ms : ms - debtMsMax
    const delayMs = Math.max(0, Math.min(heldMs, (deadlineAtMs - clock.nowMs()) / 2))
    if (heldMs > 0) await sleep(clock, delayMs, signal)
    throttle?.(Math.ceil(ms - delayMs))
  }
}

/** The budgets of callers without quotas. */
const noBudgets: Budgets = {}

function mutationThrottleMessage(waitMs: number): string {
  return `The quota for topic changes (controller_mutation_rate) is exceeded: retry in ${waitMs} ms.`
}

function bytesBudget(api: ApiName, budgets: Budgets): RateLimiter | undefined {
  const { writtenBytes, readBytes } = operationOf(api)
  if (writtenBytes !== undefined) return budgets.producer_byte_rate
  return readBytes === undefined ? undefined : budgets.consumer_byte_rate
}
