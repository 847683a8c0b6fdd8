/** The topics that keep the state of coordinators: only those write them, and nobody deletes them. */

/** Keeps groups and their offsets. */
export const offsetsTopic = '__consumer_offsets'

/** Keeps what share groups have handed out and done. */
export const shareStateTopic = '__share_group_state'

/** Keeps transactions. */
export const transactionsTopic = '__transaction_state'

/** Keeps records for later. Producers write to it too, but the broker makes its own records of theirs. */
export const scheduledTopic = '__scheduled'

const internalTopics: ReadonlySet<string> = new Set([
  offsetsTopic,
  transactionsTopic,
  scheduledTopic,
  shareStateTopic,
])

/** Whether clients may only read a topic of this name. */
export function isInternalTopic(name: string): boolean {
  return internalTopics.has(name)
}
