/**
 * Limits the memory of the groups, or the transactional IDs, on a broker. Evicting one would lose committed offsets or
 * unfence a producer, so new ones are rejected instead, starting with the client that has created the most.
 *
 * The logs do not record who created an entry. A client's share therefore starts at zero when the broker starts.
 * Groups with generated IDs outlast any number of restarts, so those with one pattern also have a share, from the log.
 */
import { hasShare } from '../../../base/fair-share.ts'
import { RecentMap } from '../../../base/recent-map.ts'
import { clientIdPattern } from '../../../cluster/access/core/client-usage.ts'
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { anonymous, type RequestContext } from '../../../protocol/core/api/request-context.ts'

/** Estimates of the heap for one entry, with its tracking in the coordinator but without its strings. */
export const entryBytes = {
  group: 1536,
  member: 2048,
  offset: 256,
  shareState: 1024,
  transactionalId: 512,
} as const

export interface StateGrowth {
  readonly bytes: number
  /** False if an existing group gains a member or an offset. Running applications are rejected last. */
  readonly isNew: boolean
  /** What the entries with IDs like the new one take. */
  readonly familyBytes?: number
}

const remedies = {
  groups:
    'Reuse existing groups, raise the setting, or delete unused groups with: sluice group delete GROUP',
  'transactional IDs':
    'Reuse existing transactional IDs, remove unused ones, or raise the setting.',
} as const

/** The first client is rejected at a half. */
const shortRatio = 0.4
const ownerCountMax = 10_000
/** A user's clients together, and the IDs of one pattern, may take three quarters of what is free. */
const userWeight = 1 / 3
/** Beyond the budget, existing groups grow only for clients with less than this fraction, up to this multiple. */
const overdraft = { ownFraction: 1 / 8, multiple: 3 }

export class StateBudget {
  #usedBytes: () => number
  readonly #bytesMax: number
  readonly #what: keyof typeof remedies
  readonly #createdBytes = new RecentMap<string, number>(ownerCountMax)

  constructor(what: 'groups' | 'transactional IDs', bytesMax: number, usedBytes: () => number) {
    this.#what = what
    this.#bytesMax = bytesMax
    this.#usedBytes = usedBytes
  }

  /** Counts the state of another coordinator too. */
  include(bytes: () => number): void {
    const others = this.#usedBytes
    this.#usedBytes = () => others() + bytes()
  }

  usedRatio(): number {
    return this.#usedBytes() / this.#bytesMax
  }

  /** Whether a client may soon be rejected. */
  isShort(): boolean {
    return this.usedRatio() >= shortRatio
  }

  /** Charges the growth to the caller, or rejects it. */
  admit(
    { principal, clientId }: Pick<RequestContext, 'principal' | 'clientId'>,
    { bytes, isNew, familyBytes = 0 }: StateGrowth,
  ): Rejection | undefined {
    const [used, max] = [this.#usedBytes(), this.#bytesMax]
    const client = JSON.stringify([principal, clientIdPattern(clientId)])
    const [ofClient = 0, ofUser = 0] = [client, principal].map((key) => this.#createdBytes.get(key))
    // Entries that were deleted since cannot be told apart, but no client holds more than all together.
    const fits = isNew
      ? hasShare(
          Math.min(used, Math.max(ofClient, Math.max(ofUser, familyBytes) * userWeight)),
          used,
          max,
        )
      : used < max * (ofClient < max * overdraft.ownFraction ? overdraft.multiple : 1)
    if (!fits) {
      const message = `This broker's ${this.#what} take ${used} of ${max} bytes (coordinator.state.max.bytes), and this client has no share left. ${remedies[this.#what]}`
      return reject('THROTTLED', message)
    }
    this.#createdBytes.set(client, Math.min(max, ofClient + bytes))
    if (principal !== anonymous) this.#createdBytes.set(principal, Math.min(max, ofUser + bytes))
    return undefined
  }
}
