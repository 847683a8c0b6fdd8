/**
 * Names of the internal topics that store coordinator state. Only coordinators write this state, and the topics cannot
 * be deleted.
 */

/** Stores groups and their committed offsets. */
export const offsetsTopic = '__consumer_offsets'

/** Stores the delivery state of share groups. */
export const shareStateTopic = '__share_group_state'

/** Stores transaction state. */
export const transactionsTopic = '__transaction_state'

/** Stores scheduled records. Producers write to it too, but the broker converts their records to its own format. */
export const scheduledTopic = '__scheduled'

const internalTopics: ReadonlySet<string> = new Set([
  offsetsTopic,
  transactionsTopic,
  scheduledTopic,
  shareStateTopic,
])

/** Returns true for the topics above, whose contents only brokers control. */
export function isInternalTopic(name: string): boolean {
  return internalTopics.has(name)
}

/** Stores the schemas. It is an ordinary topic until the built-in registry takes it over. */
export const schemasTopic = '_schemas'

/** Whether the name is kept for the internal topics of any release, which patterns and auto-creation skip. */
export function hasInternalPrefix(name: string): boolean {
  return name.startsWith('__')
}
