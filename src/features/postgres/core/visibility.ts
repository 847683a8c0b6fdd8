/**
 * Which transactions a PostgreSQL snapshot sees. A commit is in the WAL, and may be streamed, before new snapshots see
 * it, for as long as a synchronous standby takes. An LSN therefore does not show what a query has seen.
 */

/** Takes the 32-bit ID of a committed top-level transaction. */
export type Visibility = (transactionId: number) => boolean

/** `text` is a `pg_snapshot`: `xmin:xmax:xip,…`, with 64-bit IDs. */
export function visibilityOf(text: string): Visibility {
  const [, end = '0', list = ''] = text.split(':')
  const low = (id: string): number => Number(BigInt(id) & 0xffffffffn)
  const running = new Set(list === '' ? [] : list.split(',').map(low))
  const endId = low(end)
  return (id) => ((id - endId) | 0) < 0 && !running.has(id)
}
