/**
 * Charges the occurrences of schedules to the `producer_byte_rate` of their owners, on one broker. An occurrence has no
 * client ID, so the quota is the one that the owner would have without one.
 */
import { RateLimiter } from '../../../../../base/rate-limiter.ts'
import { RecentMap } from '../../../../../base/recent-map.ts'
import { effectiveQuota, type QuotaLayer } from '../../../../../config/client-quotas.ts'

const budgetCountMax = 10_000
/** As for a producer, a quota that is far too low slows a schedule down but never stops it. */
const budgetLimits = { burstMs: 1000, waitMsMax: 600_000 }

export class OccurrenceQuotas {
  readonly #budgets = new RecentMap<string, RateLimiter>(budgetCountMax)

  /** Charges an occurrence, and returns how long it must wait for the earlier ones to be paid for, in ms. */
  charge(image: QuotaLayer, principal: string, bytes: number, nowMs: number): number {
    const caller = { user: principal.replace(/^User:/, ''), clientId: '' }
    const quota = effectiveQuota(image, caller, 'producer_byte_rate')
    if (quota === undefined) return 0
    const budget = this.#budgets.get(quota.sharedBy) ?? new RateLimiter(budgetLimits)
    this.#budgets.set(quota.sharedBy, budget)
    budget.setRate(quota.value)
    const waitMs = budget.waitMs(nowMs)
    budget.spend(bytes, nowMs)
    return waitMs
  }
}
