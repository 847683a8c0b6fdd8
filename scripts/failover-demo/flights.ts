/**
 * The input of the failover demo: 200,000 real flights from the npm package vega-datasets. The file is sorted by time
 * of day, so in file order each second's records would go to one partition. A fixed stride mixes the hours, and gives
 * every run the same order.
 */
import { readFile } from 'node:fs/promises'

/** One record of the demo. `index` is its position in the send order. */
export interface Flight {
  readonly index: number
  /** Hour of departure, 0 to 23. */
  readonly key: string
  readonly value: string
}

interface Row {
  readonly delay: number
  readonly distance: number
  readonly time: number
}

const source = new URL('../../node_modules/vega-datasets/data/flights-200k.json', import.meta.url)
/** A prime that does not divide the row count, so that every row is visited exactly once. */
const stride = 7919

/** Returns all flights in send order. */
export async function readFlights(): Promise<readonly Flight[]> {
  // The cast is safe because the package version is pinned.
  const rows = JSON.parse(await readFile(source, 'utf8')) as readonly Row[]
  return rows.map((_, index) => {
    const { delay, distance, time } = rows[(index * stride) % rows.length] ?? {
      delay: 0,
      distance: 0,
      time: 0,
    }
    const key = String(Math.floor(time) % 24)
    return { index, key, value: JSON.stringify({ index, delay, distance, time }) }
  })
}
