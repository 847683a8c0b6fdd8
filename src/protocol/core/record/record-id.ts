/** The ID that a queue gives a record: `TOPIC-ID:PARTITION:OFFSET` of the place where it was first written. */

export function recordIdOf(originId: string, partition: number, offset: number): string {
  return `${originId}:${partition}:${offset}`
}

export function topicIdOf(recordId: string): string {
  return recordId.slice(0, recordId.indexOf(':'))
}

/** Returns undefined unless `id` has the form of a record ID. */
export function parseRecordId(
  id: string,
): { readonly originId: string; readonly partition: number; readonly offset: number } | undefined {
  const [, originId, partition, offset] = /^([\w-]{22}):(\d{1,9}):(\d{1,15})$/.exec(id) ?? []
  if (originId === undefined) return undefined
  return { originId, partition: Number(partition), offset: Number(offset) }
}
