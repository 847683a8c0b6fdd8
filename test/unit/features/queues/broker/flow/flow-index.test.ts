import { expect, test } from 'vitest'
import { compareBytes } from '../../../../../../src/base/bytes.ts'
import { FlowIndex } from '../../../../../../src/features/queues/broker/flow/flow-index.ts'
import {
  encodeRow,
  rowKey,
  rowNameOf,
} from '../../../../../../src/features/queues/core/flow/flow-rows.ts'

/** The rows in `deleted` are gone by the time that a scan has returned their keys. */
function indexOf(names: string, deleted: string): FlowIndex {
  const keys = names.split('').map((name) => rowKey('t', name))
  const keysIn = async ({ from }: { readonly from: Uint8Array }, countMax: number) =>
    Promise.resolve(keys.filter((key) => compareBytes(key, from) >= 0).slice(0, countMax))
  const row = (key: Uint8Array) => (deleted.includes(rowNameOf(key)) ? undefined : encodeRow({}))
  return new FlowIndex({ keysIn, row } as never)
}

test.each([
  ['', 'ab'],
  ['b', 'ac'],
  ['ab', 'cd'],
  ['abcd', 'e'],
  ['abcde', ''],
])(
  'a page is short only at the end, also if the rows "%s" are deleted during its scan',
  async (deleted, expected) => {
    const page = await indexOf('abcde', deleted).page('t', {}, 2)
    expect(page.map(({ name }) => name).join('')).toBe(expected)
  },
)
