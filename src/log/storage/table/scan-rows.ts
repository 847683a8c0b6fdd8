/** Reads key ranges of the segment table in pages, from a snapshot. */
import {
  type KeyRange,
  type KeyValueEntry,
  type KeyValueStore,
} from '../../../ports/key-value-store.ts'

const pageRowCount = 1024

export async function* pagesOf(
  store: KeyValueStore,
  range: KeyRange,
): AsyncGenerator<readonly KeyValueEntry[], void> {
  const cursor = store.cursor(range)
  try {
    for (let page; (page = await cursor.next(pageRowCount)).length > 0;) yield page
  } finally {
    await cursor.close()
  }
}

/** Reads all rows in a key range. */
export async function allRows(
  store: KeyValueStore,
  range: KeyRange,
): Promise<readonly KeyValueEntry[]> {
  const rows: KeyValueEntry[] = []
  await forEachRow(store, range, (row) => rows.push(row))
  return rows
}

/** Visits all rows in a key range. Unlike `allRows`, it lets each page of native buffers be freed while it is young. */
export async function forEachRow(
  store: KeyValueStore,
  range: KeyRange,
  visit: (row: KeyValueEntry) => void,
): Promise<void> {
  for await (const page of pagesOf(store, range)) for (const row of page) visit(row)
}
