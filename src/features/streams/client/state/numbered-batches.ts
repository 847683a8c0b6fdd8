/**
 * Detects a task database that has lost batches from the middle of its history. LevelDB opens one without an error if a
 * log file is missing or cut short, as after a failed write-back or a file-by-file copy. Its checkpoint then covers rows that
 * it does not have.
 *
 * Each batch writes a key with its number and deletes that of the previous batch. The first also writes the number 0,
 * which stays. An intact database therefore has two such keys, or none. Releases up to 0.4.0 ignore them.
 */
import { int64At, setInt64 } from '../../../../base/big-endian.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type KeyValueStore } from '../../../../ports/key-value-store.ts'

const prefix = 2
const value = new Uint8Array(0)

/** Returns the database with numbered batches, which must not overlap. If it has a gap, closes it and throws `corrupt`. */
export async function withNumberedBatches(database: KeyValueStore): Promise<KeyValueStore> {
  let last = await lastNumberOf(database).catch(async (cause: unknown) => {
    await database.close()
    throw cause
  })
  return {
    get: async (key) => database.get(key),
    getNow: (key) => database.getNow(key),
    scan: async (range, countMax) => database.scan(range, countMax),
    cursor: (range) => database.cursor(range),
    close: async () => database.close(),
    batch: async (operations, options) => {
      const key = keyOf(last)
      const previous =
        last === 0 ? ({ type: 'put', key, value } as const) : ({ type: 'delete', key } as const)
      await database.batch(
        [...operations, previous, { type: 'put', key: keyOf(++last), value }],
        options,
      )
    },
  }
}

async function lastNumberOf(database: KeyValueStore): Promise<number> {
  const entries = await database.scan(
    { from: Uint8Array.of(prefix), to: Uint8Array.of(prefix + 1) },
    3,
  )
  const [first, last = 0] = entries.map(({ key }) => int64At(key, 1))
  if (first === undefined || (first === 0 && entries.length === 2)) return last
  throw new StorageFault('corrupt', 'some of their writes are missing')
}

function keyOf(number: number): Uint8Array {
  const key = new Uint8Array(9)
  key[0] = prefix
  setInt64(key, 1, number)
  return key
}
