/**
 * Standard names for the log events whose released name is misleading. Programs match the released name, so the source
 * logs it and it stays the line's message. The log sinks add the standard name in the field `event`.
 */

type Fields = Readonly<Record<string, unknown>>

/** The standard name of each deprecated one. Both are public, so an entry is never changed or removed. */
export const standardEventNames: ReadonlyMap<string, string> = new Map([
  ['argument-passed-over', 'unknown-option-ignored'],
  ['audit-lines-lost', 'audit-records-lost'],
  ['broker-registration-refused', 'broker-registration-rejected'],
  ['broker-starts-again', 'broker-start-resumed'],
  ['broker-waits-for-room', 'log-directory-full-at-startup'],
  ['client-refused', 'connection-rejected'],
  ['defect', 'uncaught-exception'],
  ['directory-takes-no-writes', 'log-directory-write-failed'],
  ['extent-damaged', 'extent-corrupt'],
  ['follower-gone', 'follower-crash-detected'],
  ['further-broker-ended', 'broker-process-exited'],
  ['further-brokers-wait', 'broker-processes-not-started'],
  ['group-topics-not-made', 'internal-topics-not-created'],
  ['isr-asked', 'isr-change-requested'],
  ['isrs-asked', 'isr-changes-requested'],
  ['leader-hands-over', 'leader-resigned'],
  ['leaders-returned', 'preferred-leaders-elected'],
  ['log-damaged-in-journal', 'log-corrupt-in-journal'],
  ['log-directory-damaged', 'log-directory-corrupt'],
  ['mirror-leaves-out', 'mirror-partial'],
  ['node-asks-again', 'node-request-retrying'],
  ['node-waits-for-room', 'metadata-directory-full-at-startup'],
  ['object-damaged', 'object-corrupt'],
  ['old-records-given-up', 'remote-data-discarded'],
  ['old-records-not-read', 'remote-read-failed'],
  ['partitions-moved', 'reassignments-completed'],
  ['queue-end-not-told', 'queue-final-acknowledgement-failed'],
  ['quorum-fetch-damaged', 'quorum-fetch-corrupt'],
  ['quorum-short-of-mark', 'metadata-log-incomplete'],
  ['replica-fetch-refused', 'replica-fetch-rejected'],
  ['schemas-are-damaged', 'schemas-inconsistent'],
  ['settings-remark', 'configuration-warning'],
  ['share-records-given-up', 'share-records-discarded'],
  ['snapshot-damaged', 'snapshot-corrupt'],
  ['snapshot-not-taken', 'snapshot-install-failed'],
  ['streams-records-kept', 'streams-repartition-purge-failed'],
  ['streams-records-left-out', 'streams-records-dropped'],
  ['streams-stores-damaged', 'streams-stores-corrupt'],
  ['streams-tasks-begin-anew', 'streams-tasks-restarted'],
  ['streams-tasks-hindered', 'streams-tasks-blocked'],
  ['streams-transaction-left', 'streams-transaction-not-aborted'],
  ['super-user-is-nobody', 'super-user-invalid'],
  ['survey-failed', 'status-poll-failed'],
])

/** Returns the fields of a log line, with `event` added if `name` is deprecated. */
export function withStandardName(name: string, fields: Fields): Fields {
  const event = standardEventNames.get(name)
  return event === undefined ? fields : { ...fields, event }
}
