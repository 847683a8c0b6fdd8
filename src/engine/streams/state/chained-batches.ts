/**
 * Detects a lost batch in a database whose batches are not synced. After a failed write-back or a power loss, LevelDB skips
 * the unreadable part of its log and applies the rest, so a checkpoint could survive the rows that it covers. Each batch
 * deletes the link row of the previous one and adds its own. A gap therefore leaves two links.
 */
import { int64At, setInt64 } from '../../../base/big-endian.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type KeyValueStore } from '../../ports/key-value-store.ts'

const linkPrefix = 2
const value = new Uint8Array(0)

/** Returns the database with chained batches, which must not overlap. Rejects with `corrupt` if one was lost. */
export async function chainBatches(database: KeyValueStore): Promise<KeyValueStore> {
  let number = await lastLink(database).catch(async (cause: unknown) => {
    await database.close()
    throw cause
  })
  return {
    get: database.get.bind(database),
    getNow: database.getNow.bind(database),
    scan: database.scan.bind(database),
    cursor: database.cursor.bind(database),
    close: database.close.bind(database),
    batch: async (operations, { sync }) => {
      number += 1
      const links = [
        { type: 'delete', key: linkKey(number - 1) },
        { type: 'put', key: linkKey(number), value },
      ] as const
      // The loss of the first batch would leave no trace.
      await database.batch([...operations, ...links], { sync: sync || number === 1 })
    },
  }
}

async function lastLink(database: KeyValueStore): Promise<number> {
  const range = { from: Uint8Array.of(linkPrefix), to: Uint8Array.of(linkPrefix + 1) }
  const [link, other] = await database.scan(range, 2)
  if (other !== undefined) throw new StorageFault('corrupt', 'a write did not reach the disk')
  return link === undefined ? 0 : int64At(link.key, 1)
}

function linkKey(number: number): Uint8Array {
  const key = new Uint8Array(9)
  key[0] = linkPrefix
  setInt64(key, 1, number)
  return key
}
