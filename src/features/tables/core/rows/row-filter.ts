/** Decides which rows an erasure or the table's retention removes. It reads only the built-in columns. */
import { equalBytes, utf8 } from '../../../../base/bytes.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { builtInColumns } from '../schema.ts'
import { type RowFilter } from './requests.ts'
import { type Row } from '../../../schemas/core/index.ts'

const rawKeyAt = builtInColumns.indexOf('_kafka_raw_key')

/** Each key is compared with every row. */
const erasedKeysMax = 1000

export function rejectFilter({ keys = [], offsets }: RowFilter): Rejection | undefined {
  if (keys.length > erasedKeysMax)
    return reject(
      'INVALID_REQUEST',
      `One erasure takes at most ${erasedKeysMax} keys, not ${keys.length}. Split it.`,
    )
  if (offsets === undefined ? keys.length > 0 : offsets.first <= offsets.last) return undefined
  return reject(
    'INVALID_REQUEST',
    'An erasure needs a key, or an offset range whose first offset is not above its last.',
  )
}

export function matchesFilter(
  { keys = [], offsets, beforeMs, isUntimed = false }: RowFilter,
  row: Row,
): boolean {
  const [partition, offset, micros, stored] = row
  const isExpired =
    typeof micros === 'bigint' ? beforeMs !== undefined && micros < beforeMs * 1000 : isUntimed
  if (isExpired) return true
  if (
    offsets !== undefined &&
    offsets.partition === partition &&
    Number(offset) >= offsets.first &&
    Number(offset) <= offsets.last
  )
    return true
  if (keys.length === 0) return false
  const key = typeof stored === 'string' ? utf8(stored) : (stored ?? row[rawKeyAt])
  return key instanceof Uint8Array && keys.some((one) => equalBytes(one, key))
}
