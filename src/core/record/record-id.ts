/** The ID that a queue gives a record: `TOPIC-ID:PARTITION:OFFSET` of the place where it was first written. */

export function recordIdOf(originId: string, partition: number, offset: number): string {
  return `${originId}:${partition}:${offset}`
}

export function topicIdOf(recordId: string): string {
  return recordId.slice(0, recordId.indexOf(':'))
}
