/**
 * The permits that the share coordinator has granted to one share-partition, and the demand of the fetches that wait for
 * more. The leader reports both with each save.
 *
 * Invariant: the permits here, and those used since the last stored save, are at most the coordinator's reservation.
 */

export interface PermitRequest {
  readonly keptPermitCount: number
  readonly wantedPermitCount: number
}

/** Permits that no fetch has used for this long go back, since another partition may need them. */
const lingerMs = 200
/** Further members are served too, but add nothing to the request. */
const demandCountMax = 1000

export class PermitAllowance {
  #count = 0
  #usedAtMs = 0
  /**
   * By member. A demand outlasts its fetch, so that the partition keeps its turn while all workers are busy. Otherwise
   * the nearest leader would always win.
   */
  readonly #demands = new Map<string, number>()
  /** Whether the coordinator has the demand, so that another request is pointless until it has permits. */
  #isAsked = false
  #mayBeKnown = false
  /** Whether the last save has left the partition in the coordinator's line. */
  #isInLine = false

  get count(): number {
    return this.#count
  }

  get isWanting(): boolean {
    return this.#demands.size > 0 || this.#isInLine
  }

  /** Whether the coordinator may have a reservation or a demand of this partition. */
  get mayBeKnown(): boolean {
    return this.#mayBeKnown
  }

  /** When the unused permits go back, or Infinity if there are none. */
  get expiresAtMs(): number {
    return this.#count > 0 ? this.#usedAtMs + lingerMs : Infinity
  }

  isSaveDue(nowMs: number): boolean {
    return (this.isWanting && !this.#isAsked) || nowMs >= this.expiresAtMs
  }

  want(memberId: string, count: number): void {
    if (this.#demands.size < demandCountMax) this.#demands.set(memberId, count)
  }

  /** A worker with priorities may not fetch this level again for long, so its demand ends with its fetch. */
  withdraw(memberId: string): void {
    this.#demands.delete(memberId)
  }

  use(count: number, nowMs: number): void {
    this.#count -= count
    if (count > 0) this.#usedAtMs = nowMs
  }

  /** Keeps the permits for a read in progress, which may take longer than they linger. */
  extend(nowMs: number): void {
    this.#usedAtMs = nowMs
  }

  askAgain(): void {
    this.#isAsked = false
  }

  /** Returns what a save reports, or undefined if there is nothing to report. `availableCount` records could be acquired. */
  beginSave(availableCount: number, nowMs: number): PermitRequest | undefined {
    this.#count = nowMs >= this.expiresAtMs ? 0 : Math.min(this.#count, availableCount)
    let demand = 0
    for (const count of this.#demands.values()) demand += count
    const wantedPermitCount = Math.max(0, Math.min(demand, availableCount) - this.#count)
    if (wantedPermitCount === 0) this.#demands.clear()
    this.#isAsked = this.#isInLine = wantedPermitCount > 0
    this.#mayBeKnown ||= this.#count + wantedPermitCount > 0
    return this.#mayBeKnown ? { keptPermitCount: this.#count, wantedPermitCount } : undefined
  }

  /** Called once the coordinator has stored the save. */
  completeSave(request: PermitRequest, grantedCount: number, nowMs: number): void {
    this.#mayBeKnown = request.keptPermitCount + request.wantedPermitCount > 0
    if (grantedCount === 0) return
    this.#count += grantedCount
    this.#usedAtMs = nowMs
    this.#demands.clear()
    this.#isAsked = this.#isInLine = false
  }
}
