/**
 * Keeps a recent history of the groups on a broker, for `sluice why group`. `log/coordinators/core/group/history.ts`
 * produces the text of the events.
 */
import { RecentMap } from '../../base/recent-map.ts'
import { type PastEvent } from '../../protocol/core/api/explain.ts'
import { type Group } from './core/group/group-state-machine.ts'
import { changesBetween, type RedactedEvent } from './core/group/history.ts'
import { type SubscriptionResolver } from './core/group/subscription-resolver.ts'
import { type Clock } from '../../ports/clock.ts'
import { PastEvents } from './past-events.ts'
import { type GroupsView } from './core/group/view.ts'

const keyCountMax = 1000

interface ObservedGroup {
  readonly group: Group | undefined
  /** The most recent event that can cause a rebalance. It is given as the reason for subsequent partition moves. */
  readonly cause: string | undefined
}

/** Shared by all shards on a broker. */
export class GroupHistory {
  readonly #clock: Clock
  readonly #topics: () => SubscriptionResolver
  readonly #rulesOf: GroupsView['rulesOf']
  readonly #events = new PastEvents<PastEvent & { readonly redacted: RedactedEvent | undefined }>()
  readonly #seen = new RecentMap<string, ObservedGroup>(keyCountMax)
  /** The reasons for upcoming member removals, by group and member. */
  readonly #reasons = new RecentMap<string, string>(keyCountMax)

  constructor(deps: {
    readonly clock: Clock
    readonly topics: () => SubscriptionResolver
    readonly rulesOf: GroupsView['rulesOf']
  }) {
    this.#clock = deps.clock
    this.#topics = deps.topics
    this.#rulesOf = deps.rulesOf
  }

  /** Records the reason that a member is about to be removed. */
  recordRemovalReason(groupId: string, memberId: string, why: string): void {
    this.#reasons.set(`${groupId}/${memberId}`, why)
  }

  /**
   * Records the changes that a request made to a group. Several requests may share a batch, so the baseline is the last
   * observed state, and `before` is used only if there is none.
   */
  recordChange(groupId: string, before: Group | undefined, after: Group | undefined): void {
    if (before === after) return
    const seen = this.#seen.get(groupId)
    const changes = changesBetween(seen === undefined ? before : seen.group, after, {
      topics: this.#topics(),
      rulesOf: this.#rulesOf,
      removalReason: (memberId) => this.#reasons.get(`${groupId}/${memberId}`),
    })
    let cause = seen?.cause
    for (const { type, what, why, redacted } of changes) {
      if (type === 'cause') {
        // Later events quote the cause, so it must not name a topic.
        cause = redacted?.what ?? what
        this.recordEvent(groupId, what, why, redacted)
      } else
        this.recordEvent(
          groupId,
          what,
          cause,
          redacted && { ...redacted, ...(cause !== undefined && { why: cause }) },
        )
    }
    this.#seen.set(groupId, { group: after, cause })
  }

  /** Records an event other than a membership change. Pass `redacted` if the text names topics. */
  recordEvent(groupId: string, what: string, why?: string, redacted?: RedactedEvent): void {
    const event = { atMs: this.#clock.wallMs(), what, ...(why !== undefined && { why }) }
    this.#events.add(groupId, { ...event, redacted })
  }

  /** Returns a group's events, oldest first, without the names of topics that the caller may not describe. */
  of(groupId: string, mayDescribe: (topic: string) => boolean): readonly PastEvent[] {
    return this.#events.of(groupId).map(({ redacted, ...event }) => {
      if (redacted === undefined) return event
      const { topics, ...text } = redacted
      return topics.every(mayDescribe) ? event : { atMs: event.atMs, ...text }
    })
  }
}
